/**
 * A round of the mirror with the engine ipfs-cluster, where both sides have one pinset. What their
 * users changed is taken in first (pinset-intake.ts), and what still differs is written to them.
 * Our leader places the copies.
 *
 * A pin that is made or changed here gets a new entry there, even if an equal one is listed. That
 * one may have been unpinned on another peer, and a new entry outlasts the unpin of an old one.
 * missing-pins.ts decides about the pins that they had and now lack.
 */
import { isDeepStrictEqual } from 'node:util';
import { present } from '#base/assert.ts';
import type { CidText, Ms } from '#base/brand.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import type { EmitEvent } from '#base/wire/event.ts';
import { type SharedPin, writeRow } from '#cluster/catalog/fleet/cluster-pins.ts';
import type { FederationRecord } from '#cluster/catalog/fleet/query-federation.ts';
import type { Copies } from '#cluster/catalog/pins/pin-request.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { isMoving, isOurs, markName } from '#daemons/cluster/rest.ts';
import { batchCommandsOf, rowOf } from '#replication/adoption/intake.ts';
import {
  entryVersionAfter,
  hasLatestEntry,
  isRemovalRow,
  rowAfterRemoval,
  spellingsOf,
  wasShared,
} from '#replication/adoption/removal-rules.ts';
import {
  digestsOf,
  everywhere,
  isPart,
  isSharded,
  primaryOf,
  type TheirPin,
  withPolicy,
  writtenAtMsOf,
} from '#replication/adoption/their-pins.ts';
import type { CopyProofs } from './copy-proofs.ts';
import type { MirrorChanges, MirrorTarget } from './mirror-changes.ts';
import { isNowhere, narrows, type Wanted, wantedOf } from './mirrored-pin.ts';
import { createMissingPins, type MissingPinsDeps } from './missing-pins.ts';
import { createPinsetIntake, type PinsetIntakeDeps } from './pinset-intake.ts';
import type { ServicePinset } from './service-pinset.ts';

const pageSize = 1000;
const rowsPerRound = 100;
const proposeMsMax: Ms = 30_000;

export interface SharedPinsetDeps extends MissingPinsDeps, Omit<PinsetIntakeDeps, 'commit'> {
  readonly change: MirrorChanges;
  readonly proofs: Pick<CopyProofs, 'isDue'>;
  /** A difference between the two sides is being committed. */
  readonly onWork: () => void;
  readonly event: EmitEvent;
}

export interface Round {
  readonly to: MirrorTarget;
  readonly record: FederationRecord;
  readonly there: ServicePinset;
  readonly cids: readonly CidText[];
  /** The number of our pins. */
  readonly total: number;
  /** How many of them ipfs-cluster should have and lacks. */
  readonly absent: number;
  /** Whether this CID may be changed there now. A true answer uses up one change of the round. */
  readonly mayChange: (cid: CidText) => boolean;
  /** The same for a pin that ipfs-cluster lacks. These have a limit of their own. */
  readonly mayAdd: (cid: CidText) => boolean;
}

export interface Compared {
  /** The pins that they have never had, for the mirror to add. */
  readonly unknown: readonly PinRecord[];
  /** How many pins they had and still lack, apart from the held removals. */
  readonly lacking: number;
}

interface Goal {
  /** ipfs-cluster's pin as it is to be. */
  readonly shown: TheirPin;
  /** The allocation to give it; null to leave the one that it has. */
  readonly move: Wanted | null;
}

/** The service would reallocate a pin whose peers are outside its factors. */
function factorsOf(pin: PinRecord, wanted: Wanted): Copies {
  if (wanted.max === everywhere) return wanted;
  const { length } = wanted.peers;
  return { min: Math.min(pin.min, length), max: Math.max(pin.max, length) };
}

/** Of two lost entries, a user's is the one under the other version of the CID. */
function entryAgainOf(known: SharedPin, pin: PinRecord, factors: Copies): TheirPin {
  const spellings = spellingsOf(known);
  const cid = spellings.find((each) => each !== pin.cid) ?? pin.cid;
  const isDirect = known.row?.entries.some((each) => each.cid === cid && each.direct);
  const mode = isDirect ? 'direct' : 'recursive';
  const copies = { replication_factor_min: 0, replication_factor_max: 0, allocations: null };
  const entry = withPolicy({ cid, name: '', mode, ...copies }, pin, factors);
  const isMirrors = known.row?.isOwn === true && cid === pin.cid;
  return isMirrors ? { ...entry, metadata: { ...entry.metadata, [markName]: 'pin' } } : entry;
}

function goalOf(pin: PinRecord, wanted: Wanted, theirs: TheirPin, hasStranger: boolean): Goal {
  const have = [...(theirs.allocations ?? [])].sort();
  if (wanted.max === everywhere) return { shown: withPolicy(theirs, pin, wanted), move: null };
  // A peer without an agent keeps its copy, since we can't verify what would replace it.
  if (hasStranger) return { shown: withPolicy(theirs, pin, pin), move: null };
  // A pin can't be allocated to no peer, so a user's own stays where it is.
  const kept = { min: theirs.replication_factor_min, max: theirs.replication_factor_max };
  if (isNowhere(wanted)) return { shown: withPolicy(theirs, pin, kept), move: null };
  const move = isDeepStrictEqual(have, wanted.peers) ? null : wanted;
  return { shown: withPolicy(theirs, pin, factorsOf(pin, wanted)), move };
}

export function createSharedPinset(deps: SharedPinsetDeps) {
  const { change } = deps;
  const missingPins = createMissingPins(deps);
  const intake = createPinsetIntake({ ...deps, commit });
  let rowsAfter: string | null = null;

  /** Returns whether all groups were committed. */
  async function commit({ node }: MirrorTarget, groups: readonly (readonly SimpleCommand[])[]) {
    let isDone = true;
    for (const batch of batchCommandsOf(groups)) {
      if (node.replica.mayAct() === null) return false;
      deps.onWork();
      const how = { idempotency: null, timeoutMs: proposeMsMax };
      // After a conflict, the next round compares these pins again.
      if (!(await node.replica.proposer.propose(batch, how)).ok) isDone = false;
    }
    return isDone;
  }

  /** The list may be old. Returns whether these entries are still as it has them. */
  async function isCurrent({ to, there }: Round, cid: CidText, spellings: readonly string[]) {
    const before = there.entries(cid);
    for (const spelling of new Set([...spellings, ...before.map((pin) => pin.cid)]))
      there.set(spelling, await change.readPin(to, spelling));
    return isDeepStrictEqual(there.entries(cid), before);
  }

  /**
   * Unpins our entry of a pin whose holders have no service. No leader may take that for a user's
   * removal, so an earlier round commits a row without digests. That row is dated after the entry,
   * and a lagging peer's copy of the entry therefore does not replace it.
   */
  async function withdraw(
    round: Round,
    known: SharedPin,
    theirs: TheirPin,
  ): Promise<SimpleCommand[]> {
    const { cid, row } = known;
    const writtenAtMs = writtenAtMsOf(theirs) + 1;
    if (row?.digests !== null || row.writtenAtMs < writtenAtMs)
      return [writeRow(known, { ...rowOf([theirs], known), digests: null, writtenAtMs })];
    if (!deps.proofs.isDue(cid) || !round.mayChange(cid)) return [];
    if ((await isCurrent(round, cid, [])) && (await change.withdraw(round.to, cid)))
      round.there.set(cid, null);
    return [];
  }

  /** Reading the entry back is a sighting, so its unpin is followed even before the next list. */
  async function noteWritten(round: Round, known: SharedPin, written: TheirPin) {
    round.there.set(written.cid, written);
    await change.readPin(round.to, written.cid);
    const { version } = present(known.pin, 'the pin that was written');
    const row = rowOf(round.there.entries(known.cid), known);
    const pinVersion = entryVersionAfter(known, row.writtenAtMs, version);
    return [writeRow(known, { ...row, pinVersion })];
  }

  async function push(round: Round, known: SharedPin, pin: PinRecord): Promise<SimpleCommand[]> {
    const { to, there, record } = round;
    const listed = there.entries(known.cid).filter((each) => !isPart(each));
    const theirs = primaryOf(listed);
    const wanted = wantedOf(pin, record, to.node.directory.isMember);
    if (theirs === undefined || wanted === null || isSharded(theirs)) return [];
    // In the agents' own federation, an unknown peer is a former member's.
    const isStranger = (peer: string): boolean =>
      deps.isForeign && !record.peers.some(({ peerId }) => peerId === peer);
    const hasStranger = (theirs.allocations ?? []).some(isStranger);
    if (isNowhere(wanted) && isOurs(theirs) && !hasStranger) return withdraw(round, known, theirs);
    const { shown, move } = goalOf(pin, wanted, theirs, hasStranger);
    if (move !== null && narrows(theirs, move.peers) && !deps.proofs.isDue(pin.cid)) return [];
    const isLatest = (known.isNeeded || hasLatestEntry(known)) && !isMoving(theirs);
    const isSame = isLatest && isDeepStrictEqual(digestsOf(shown), digestsOf(theirs));
    const twin = listed.find((each) => each !== theirs && isOurs(each));
    if ((isSame && move === null && twin === undefined) || !round.mayChange(known.cid)) return [];
    if (!(await isCurrent(round, known.cid, []))) return [];
    if (isSame && move === null) {
      const entry = present(twin, 'the twin');
      if (await change.removeTwin(to, entry, theirs)) there.set(entry.cid, null);
      return [];
    }
    const written = await change.rewrite(to, theirs, shown, move);
    return written === null ? [] : noteWritten(round, known, written);
  }

  async function unpin(round: Round, known: SharedPin): Promise<SimpleCommand[]> {
    const { to, there } = round;
    if (known.removedAtMs === null || !round.mayChange(known.cid)) return [];
    if (!(await isCurrent(round, known.cid, []))) return [];
    for (const entry of there.entries(known.cid).filter((each) => !isPart(each))) {
      if (!(await change.unpinShared(to, entry))) return [];
      there.set(entry.cid, null);
    }
    return rowAfterRemoval(known);
  }

  /** Gives the pin a new entry, under the CID and in the mode of the one that was lost. */
  async function pinAgain(round: Round, known: SharedPin): Promise<SimpleCommand[]> {
    const { to, record } = round;
    const pin = present(known.pin, 'the pin to make again');
    const wanted = wantedOf(pin, record, to.node.directory.isMember);
    if (wanted === null || isNowhere(wanted)) return [writeRow(known, null)];
    if (!round.mayAdd(known.cid)) return [];
    const entryOn = (peers: readonly string[]): TheirPin =>
      entryAgainOf(known, pin, factorsOf(pin, { ...wanted, peers }));
    const written = await change.pinAgain(to, wanted.peers, entryOn);
    if (written === null) return [];
    deps.event('cluster-pin-restored', { cid: known.cid });
    return noteWritten(round, known, written);
  }

  /** A pin that fails must not hold up the others. */
  const orNothing = (known: SharedPin, work: Promise<readonly SimpleCommand[]>) =>
    work.catch((thrown: unknown) => {
      deps.onFailure(`the pin ${known.cid} was not changed in ipfs-cluster`, thrown);
      return [];
    });

  /** Returns how many of these pins ipfs-cluster still lacks, apart from the held removals. */
  async function settle(round: Round, missing: readonly SharedPin[], absent: number) {
    const { forgotten, waiting } = await missingPins.settle(
      {
        total: round.total,
        absent,
        isAbsent: (known) => isCurrent(round, known.cid, spellingsOf(known)),
        commit: (groups) => commit(round.to, groups),
      },
      missing,
    );
    const writes: (readonly SimpleCommand[])[] = [];
    for (const known of forgotten) writes.push(await orNothing(known, pinAgain(round, known)));
    await commit(round.to, writes);
    return waiting + writes.filter(({ length }) => length === 0).length;
  }

  async function compare(round: Round): Promise<Compared> {
    const { to, there, record } = round;
    const { catalog } = to.node.stores;
    // A row may be all that is left of a pin.
    const rows = await catalog.query('clusterPins.list', { after: rowsAfter, limit: rowsPerRound });
    rowsAfter = rows.value.next;
    const cids = [...new Set([...round.cids, ...rows.value.cids])];
    const batch = intake.begin(round);
    const nowMs = deps.wallMs();
    const writes: (readonly SimpleCommand[])[] = [];
    const missing: SharedPin[] = [];
    const unknown: PinRecord[] = [];

    async function compareOne(known: SharedPin): Promise<readonly SimpleCommand[]> {
      const { cid, pin, row } = known;
      const listed = there.entries(cid);
      missingPins.uncount(cid);
      if (listed.length === 0) {
        const wanted = pin && wantedOf(pin, record, to.node.directory.isMember);
        if (wasShared(known, nowMs)) missing.push(known);
        else if (pin === null) return rowAfterRemoval(known);
        else if (wanted !== null && isNowhere(wanted) && !row?.digests) return [];
        else if (row !== null && !isRemovalRow(row)) return [writeRow(known, null)];
        else if ((pin.expiresAtMs ?? Infinity) > nowMs) unknown.push(pin);
        return [];
      }
      const { outcome, commands } = batch.intakeOf(listed, known);
      if (outcome === 'removed-here') return unpin(round, known);
      if (commands.length > 0 || pin === null) return commands;
      return push(round, known, pin);
    }

    try {
      for (let at = 0; at < cids.length; at += pageSize) {
        const page = await catalog.query('clusterPins.get', {
          cids: cids.slice(at, at + pageSize),
        });
        for (const known of page.value) writes.push(await orNothing(known, compareOne(known)));
      }
    } finally {
      await batch.commit(writes);
    }
    return { unknown, lacking: await settle(round, missing, round.absent - unknown.length) };
  }

  return {
    compare,
    takeIn: intake.takeIn,
    add: intake.add,
    recordAdded: intake.recordAdded,
    held: missingPins.held,
    forget: missingPins.forget,
  };
}
