/**
 * Notes the pins that users made in this node's kubo, and restores those that ipfs-cluster removes.
 * ipfs-cluster unpins a CID on every peer that it is not allocated to, and on all peers when it
 * leaves the pinset, whoever pinned it in kubo. In doubt a pin counts as a user's.
 */

import { LRUCache } from 'lru-cache';
import type { Ms } from '#base/brand.ts';
import type { KuboChange } from '#daemons/cluster/kubo-changes.ts';
import type { KuboPin } from '#daemons/kubo/kubo-pins.ts';
import type { PinNote, UserPinFile } from '#daemons/kubo/user-pin-file.ts';
import { createLeftPins, type LeftPinSources } from './left-pins.ts';

/** The local catalog and pinset may lag this long after a start, so no note is dropped. */
const catchUpMs: Ms = 60_000;
/** A pin that appears within this time after the leader announced it is ipfs-cluster's. */
const announcedMsMax: Ms = 60_000;
const announcedMax = 10_000;
/** The number of users' pins that are looked up at a time, between two listings. */
const sampledMax = 50;

export interface PinSources {
  readonly kubo: {
    list(): Promise<ReadonlyMap<string, KuboPin>>;
    find(cid: string): Promise<KuboPin | null>;
    add(cid: string, pin: KuboPin): Promise<void>;
    remove(cid: string): Promise<void>;
    shield(cid: string): Promise<void>;
    unshield(cid: string): Promise<void>;
  };
  /** The state of a CID on this node's ipfs-cluster peer. */
  stateOf(cid: string): Promise<string>;
  /** The CIDs that the peer has failed to unpin from kubo. */
  failedUnpins(): Promise<readonly string[]>;
  /** What that peer has lately done to a CID in kubo, if that is known. */
  lastChangeOf(cid: string): Promise<KuboChange | null>;
  readonly catalog: Pick<LeftPinSources, 'removals' | 'isRemovedHere'> & {
    all(): Promise<ReadonlySet<string>>;
    /** How long the catalog has had its pin of this CID; null if it has none. */
    ageMs(cid: string): Promise<Ms | null>;
    /** Whether the catalog's pin of this CID is for this node's peer. */
    isForThisPeer(cid: string): Promise<boolean>;
    /** Text that identifies the last removal of this CID, or null. */
    tombstone(cid: string): Promise<string | null>;
  };
}

export interface UserPinsDeps {
  readonly file: UserPinFile;
  readonly nowMs: () => Ms;
  readonly onRestored: (cid: string) => void;
  /** A pin that the peer had left behind was removed. */
  readonly onUnpinned: (cid: string) => void;
  readonly onFailure: (text: string, error: unknown) => void;
}

/** The federation's pins in kubo are recursive and have no name. */
const isMarked = ({ name, direct }: KuboPin): boolean => name !== '' || direct;
/** In these states the peer neither holds the pin nor is about to remove it. */
const isIdle = (state: string): boolean => state === 'unpinned' || state === 'remote';
const isSame = (a: KuboPin, b: KuboPin): boolean => a.name === b.name && a.direct === b.direct;

const isLive = async (from: PinSources, cid: string): Promise<boolean> =>
  (await from.stateOf(cid)) !== 'unpinned' || (await from.catalog.ageMs(cid)) !== null;

export type UserPins = ReturnType<typeof createUserPins>;

export function createUserPins({ file, nowMs, onRestored, onUnpinned, onFailure }: UserPinsDeps) {
  const left = createLeftPins(nowMs);
  const announced = new LRUCache<string, Ms>({ max: announcedMax });
  /** When each recently restored pin was restored. */
  const restored = new Map<string, Ms>();
  /** Pins whose failed restore has been reported. */
  const reported = new Set<string>();
  /** The peer's last unpin of each user's pin that has been undone, or is older than that pin. */
  const pastUnpins = new LRUCache<string, string>({ max: announcedMax });
  /** Pins that were gone at the peer's start. It may have removed them just before a crash. */
  const doubted = new Set<string>();
  let startedMs = nowMs();
  let sampledTo = 0;
  /** Pins that are noted as ipfs-cluster's, and have not been seen yet. */
  const expected = new Set<string>();

  const isAnnounced = (cid: string): boolean =>
    nowMs() - (announced.get(cid) ?? Number.NEGATIVE_INFINITY) < announcedMsMax;

  /**
   * The peer may pin the CID, be killed and forget it before the next comparison. So the note comes
   * first. It only prevents a leftover, and the leader does not wait for the disk.
   */
  async function expectPin(from: Pick<PinSources, 'catalog'>, cid: string): Promise<void> {
    announced.set(cid, nowMs());
    if (file.users.has(cid) || !(await from.catalog.isForThisPeer(cid))) return;
    expected.add(cid);
    file.set(cid, 'cluster');
    file
      .saveSoon()
      .catch((error: unknown) => onFailure("ipfs-cluster's pins were not noted", error));
  }

  /** Whether kubo's pin is one that the peer made before its start, and has forgotten since. */
  async function isForgotten(from: PinSources, cid: string): Promise<boolean> {
    if (!file.cluster.has(cid)) return false;
    const ageMs = await from.catalog.ageMs(cid);
    return ageMs === null ? left.isInherited(cid) : ageMs > nowMs() - startedMs;
  }

  /** Whether kubo's pin is noted as the peer's, and the peer's output shows no unpin since. */
  async function isPeersByOutput(from: PinSources, cid: string): Promise<boolean> {
    return file.cluster.has(cid) && (await from.lastChangeOf(cid))?.isUnpin === false;
  }

  /** The peer's output does not show this unpin, so the note must go with it. */
  async function unpinForPeer(from: PinSources, cid: string): Promise<void> {
    await from.kubo.remove(cid);
    file.set(cid, null);
    onUnpinned(cid);
  }

  const removeLeftPins = (from: PinSources): Promise<void> =>
    left.removeAll({
      ...from.catalog,
      stateOf: from.stateOf,
      isClusters: async (cid) => {
        const pin = await from.kubo.find(cid);
        return pin !== null && !isMarked(pin) && file.cluster.has(cid);
      },
      unpin: (cid) => unpinForPeer(from, cid),
    });

  /** ipfs-cluster retries only what is in its pinset, so it never repeats a failed unpin. */
  async function finishUnpins(from: PinSources): Promise<void> {
    for (const cid of await from.failedUnpins()) {
      const pin = file.cluster.has(cid) ? await from.kubo.find(cid) : null;
      if (pin === null || isMarked(pin) || (await from.stateOf(cid)) !== 'unpin_error') continue;
      await unpinForPeer(from, cid);
    }
  }

  /**
   * A killed peer forgets its latest unpins. It then hears of them again, or the leader repeats
   * them. So after a start or an announced change, a past removal may hit a user's pin once more.
   */
  function unsettle(cid: string): void {
    restored.delete(cid);
    const note = file.users.get(cid);
    if (note?.settled) file.set(cid, { ...note, settled: null });
  }

  /** If the pin is a user's, it will be restored after the change that is about to come. */
  async function protect(from: PinSources, cid: string): Promise<void> {
    if (!file.users.has(cid)) return;
    unsettle(cid);
    await from.kubo.shield(cid);
    await file.save();
  }

  async function notePastUnpin(from: PinSources, cid: string): Promise<void> {
    const change = await from.lastChangeOf(cid);
    if (change?.isUnpin) pastUnpins.set(cid, change.line);
  }

  /** A pin that came and went in ipfs-cluster between two comparisons leaves no other trace. */
  async function wasUnpinnedByPeer(from: PinSources, cid: string): Promise<boolean> {
    const change = await from.lastChangeOf(cid);
    return change?.isUnpin === true && change.line !== pastUnpins.get(cid);
  }

  async function unsettleAll(from: PinSources): Promise<void> {
    for (const [cid, { settled }] of [...file.users]) {
      unsettle(cid);
      if (settled !== null) await from.kubo.shield(cid);
    }
  }

  /**
   * Records who made a pin. The state is read before and after it, as it may change meanwhile.
   * A peer that lags also says `unpinned`, and still has the removal ahead. So a removal counts as
   * past only for a new pin of a CID that the leader is not changing.
   */
  async function classify(from: PinSources, cid: string, isChanging = false): Promise<void> {
    const before = await from.stateOf(cid);
    if (before !== 'unpinned') left.release(cid);
    const pin = await from.kubo.find(cid);
    if (pin === null) return;
    if (!isMarked(pin) && before === 'unpinned' && (await isForgotten(from, cid))) return;
    if (!isMarked(pin) && isIdle(before) && (await isPeersByOutput(from, cid))) return;
    if (isMarked(pin) || (isIdle(before) && isIdle(await from.stateOf(cid)))) {
      const isPast = before === 'unpinned' && !isChanging;
      const tombstone = isPast ? await from.catalog.tombstone(cid) : null;
      const note = file.users.get(cid);
      if (isPast && note === undefined) await notePastUnpin(from, cid);
      file.set(cid, { ...pin, settled: isPast && note ? note.settled : tombstone });
      if (before !== 'unpinned') await from.kubo.shield(cid);
    } else if (!file.users.has(cid) && !file.cluster.has(cid)) file.set(cid, 'cluster');
  }

  /** Restores a missing pin if ipfs-cluster may have removed it. Otherwise its user did. */
  async function recover(from: PinSources, cid: string, note: PinNote): Promise<void> {
    if ((await from.kubo.find(cid)) !== null) return;
    const wasLive = await isLive(from, cid);
    const tombstone = await from.catalog.tombstone(cid);
    const isUnexplained = !wasLive && (tombstone === null || tombstone === note.settled);
    // A doubted pin gets one attempt, because its user may have had its blocks collected.
    if (isUnexplained && !doubted.delete(cid) && !(await wasUnpinnedByPeer(from, cid))) {
      if (nowMs() - startedMs < catchUpMs) return;
      await from.kubo.unshield(cid);
      file.set(cid, null);
      return;
    }
    await from.kubo.add(cid, note);
    doubted.delete(cid);
    await notePastUnpin(from, cid);
    onRestored(cid);
    restored.set(cid, nowMs());
  }

  /** Once ipfs-cluster has finished removing a restored pin, only its user can remove it again. */
  async function settle(from: PinSources, cid: string, restoredMs: Ms): Promise<void> {
    if (nowMs() - restoredMs > catchUpMs) restored.delete(cid);
    const note = file.users.get(cid);
    const settled = await from.catalog.tombstone(cid);
    if (note === undefined || settled === null || (await isLive(from, cid))) return;
    // ipfs-cluster's last unpin may have come after the restore.
    if ((await from.kubo.find(cid)) === null) return;
    restored.delete(cid);
    file.set(cid, { ...note, settled });
    await from.kubo.unshield(cid);
  }

  async function recoverOrReport(from: PinSources, cid: string, note: PinNote): Promise<void> {
    try {
      await recover(from, cid, note);
      reported.delete(cid);
    } catch (thrown) {
      if (!reported.has(cid)) onFailure(`a user's kubo pin of ${cid} is not restored yet`, thrown);
      reported.add(cid);
    }
  }

  return {
    /**
     * Notes the pins that appeared while the peer was down; it catches up as soon as it starts.
     * `ranBefore` without a file means an upgrade, and the catalog's pins are then ipfs-cluster's.
     */
    beforeStart: async (from: PinSources, ranBefore: boolean): Promise<void> => {
      startedMs = nowMs();
      const mirrored = await from.catalog.all();
      await unsettleAll(from);
      const pins = await from.kubo.list();
      for (const cid of file.users.keys()) if (!pins.has(cid)) doubted.add(cid);
      const isClusters = async (cid: string): Promise<boolean> =>
        (await from.lastChangeOf(cid))?.isUnpin === false ||
        file.cluster.has(cid) ||
        isAnnounced(cid) ||
        (ranBefore && !file.exists() && mirrored.has(cid));
      for (const [cid, pin] of pins) {
        if (isMarked(pin) || (!file.users.has(cid) && !(await isClusters(cid))))
          file.set(cid, { ...pin, settled: null });
        else if (!file.users.has(cid)) file.set(cid, 'cluster');
        if (file.users.has(cid) && mirrored.has(cid)) await from.kubo.shield(cid);
      }
      left.inherit(file.cluster);
      await file.save();
    },
    /** For a peer that the operator runs, which may have restarted while it did not answer. */
    afterSilence: async (from: PinSources): Promise<void> => {
      startedMs = nowMs();
      await unsettleAll(from);
    },
    /** Notes a user's pin of a CID that the leader is about to change in ipfs-cluster. */
    beforeChange: async (from: PinSources, cid: string): Promise<void> => {
      if ((await from.kubo.find(cid)) !== null) await classify(from, cid, true);
      else await expectPin(from, cid);
      await protect(from, cid);
    },
    /** The same while the peer does not answer. It carries the change out as soon as it can. */
    beforeChangeWithoutPeer: async (from: PinSources, cid: string): Promise<void> => {
      const pin = await from.kubo.find(cid);
      if (pin === null) return;
      const isPeers = file.cluster.has(cid) || (await from.lastChangeOf(cid))?.isUnpin === false;
      if (isMarked(pin) || !isPeers) file.set(cid, { ...pin, settled: null });
      await protect(from, cid);
    },
    /** The same while kubo does not answer. The peer pins the CID as soon as kubo is back. */
    beforeChangeWithoutKubo: expectPin,
    /** Whether a comparison has nothing to do, as far as a few lookups show. */
    seemsSettled: async (from: PinSources): Promise<boolean> => {
      if (restored.size + expected.size > 0 || nowMs() - startedMs < catchUpMs) return false;
      const sample = [...file.users.keys()].slice(sampledTo, sampledTo + sampledMax);
      sampledTo = sample.length < sampledMax ? 0 : sampledTo + sampledMax;
      for (const cid of sample) if ((await from.kubo.find(cid)) === null) return false;
      return true;
    },
    /** Compares kubo's pins with the notes. */
    reconcile: async (from: PinSources): Promise<void> => {
      const pins = await from.kubo.list();
      for (const [cid, note] of [...file.users])
        if (!pins.has(cid)) await recoverOrReport(from, cid, note);
      for (const [cid, atMs] of [...restored]) await settle(from, cid, atMs);
      for (const cid of expected) if (!pins.has(cid) && !isAnnounced(cid)) expected.delete(cid);
      for (const cid of [...file.cluster])
        if (!pins.has(cid) && !expected.has(cid)) {
          file.set(cid, null);
          left.release(cid);
        }
      for (const [cid, pin] of pins) {
        const note = file.users.get(cid);
        const isKnown = note ? isSame(note, pin) : file.cluster.has(cid) && !isMarked(pin);
        if (!isKnown || expected.has(cid)) await classify(from, cid);
        expected.delete(cid);
      }
      await file.save();
      await removeLeftPins(from);
      await finishUnpins(from);
    },
  };
}
