/**
 * Protects complete copies from kubo's garbage collection with recursive pins that carry the
 * cluster's name. kubo has one pin per CID, and a second `pin add` replaces the first. So a pin
 * under another name is never replaced or removed. If the CID is taken, ours goes on its other
 * version, or on a wrapper: an inline dag-cbor list with one link to the root.
 */

import { decode } from '@ipld/dag-pb';
import type { CID } from 'multiformats/cid';
import { AgentError } from '#base/error.ts';
import { formsOf, hasVersion0, rootOfKuboPin, wrapperOf } from '#daemons/kubo/agent-pins.ts';
import type { KuboApi, Pinning } from './kubo-api.ts';

export interface PinKeeper {
  /** Whether this recursive pin in kubo protects one of our copies. */
  counts(pinned: CID, name: string): boolean;
  /** Whether it is the pin that `keep` makes, which nobody else removes. */
  isOwn(pinned: CID, name: string): boolean;
  /** Whether any pin of the root protects the copy at this moment. */
  isKept(root: CID): Promise<boolean>;
  /** The CID to put our pin on; null if we have one. */
  target(root: CID): Promise<CID | null>;
  /**
   * Pins the root, whose blocks must be in kubo, unless we have our pin. If we have a pin of
   * `base`, kubo walks only the difference.
   */
  keep(root: CID, how: Pinning, base?: CID | null): Promise<void>;
  /** Removes our pins of the root. */
  unpin(root: CID): Promise<void>;
}

/** The UnixFS data of a dag-pb node starts with its type: field 1, and 2 for a file. */
const isFile = (data: Uint8Array | undefined): boolean => data?.[0] === 0x08 && data[1] === 0x02;

/** Whether this dag-pb block links with CIDv0, or is a file that CIDv1 would store raw. */
function isVersion0Block(bytes: Uint8Array): boolean {
  const { Data, Links } = decode(bytes);
  return Links.length === 0 ? isFile(Data) : Links.every(({ Hash }) => Hash.version === 0);
}

const isWrapper = (cid: CID): boolean => !rootOfKuboPin(cid).equals(cid.toV1());

/** Pins `target`. kubo gives an updated pin the name of the old one, so that must be ours. */
async function pinAfter(
  { kubo, pinName }: { readonly kubo: KuboApi; readonly pinName: string },
  { target, base }: { readonly target: CID; readonly base: CID | null },
  how: Pinning,
): Promise<void> {
  for (const old of base === null ? [] : formsOf(base))
    if (isWrapper(old) === isWrapper(target) && (await kubo.findPin(old))?.name === pinName) {
      // The old pin may go at any moment. `pin add` meets any other cause again.
      const [updated] = await Promise.allSettled([kubo.updatePin(old, target, how)]);
      if (updated.status === 'fulfilled') return;
    }
  await kubo.addPin(target, pinName, how);
}

export function createPinKeeper(kubo: KuboApi, pinName: string): PinKeeper {
  const pinsOf = (root: CID) =>
    Promise.all(formsOf(root).map(async (cid) => ({ cid, pin: await kubo.findPin(cid) })));

  /** Content from a plain `ipfs add` is listed as `Qm…`, the CID that its user knows. */
  async function prefersVersion0(root: CID): Promise<boolean> {
    const bytes = hasVersion0(root) ? await kubo.block(root) : null;
    return bytes !== null && isVersion0Block(bytes);
  }

  async function target(root: CID): Promise<CID | null> {
    const pins = await pinsOf(root);
    if (pins.some(({ pin }) => pin?.name === pinName)) return null;
    const free = pins.filter(({ pin }) => pin === null).map(({ cid }) => cid);
    const version0 = (await prefersVersion0(root)) ? free.find((cid) => cid.version === 0) : null;
    const chosen = version0 ?? free[0];
    if (chosen !== undefined) return chosen;
    throw new AgentError('conflict', `others hold every pin that kubo can have for ${root}`);
  }

  return {
    counts: (_pinned, name) => name === pinName,
    isOwn: (_pinned, name) => name === pinName,
    isKept: async (root) => (await pinsOf(root)).some(({ pin }) => pin?.name === pinName),
    target,
    keep: async (root, how, base = null) => {
      const cid = await target(root);
      if (cid !== null) await pinAfter({ kubo, pinName }, { target: cid, base }, how);
    },
    unpin: async (root) => {
      for (const { cid, pin } of await pinsOf(root))
        if (pin?.name === pinName) await kubo.removePin(cid);
    },
  };
}

/**
 * With the engine ipfs-cluster, the machine's peer pins the root, and unpins it whenever a user of
 * ipfs-cluster says so, whoever has pinned it. So our pin is always on the wrapper. Release 0.7 and
 * the engine kubo leave copies with only a pin of the root, which keeps them until they have ours.
 */
export function createClusterKeeper(kubo: KuboApi, pinName: string): PinKeeper {
  const named = createPinKeeper(kubo, pinName);
  const isPinned = async (cid: CID): Promise<boolean> =>
    (await kubo.findPin(cid))?.direct === false;
  // A pin that a user made in ipfs-cluster keeps the version of its CID.
  const isRootPinned = async (root: CID): Promise<boolean> =>
    (await isPinned(root)) || (hasVersion0(root) && isPinned(root.toV0()));
  const target = async (root: CID): Promise<CID | null> =>
    (await kubo.findPin(wrapperOf(root)))?.name === pinName ? null : wrapperOf(root);

  return {
    // A repair removes the pins that count. An unnamed `Qm…` pin is too likely a user's.
    counts: (pinned, name) => name === pinName || (pinned.version === 1 && !isWrapper(pinned)),
    isOwn: (pinned, name) => name === pinName && isWrapper(pinned),
    isKept: async (root) => (await target(root)) === null || isRootPinned(root),
    target,
    keep: async (root, how, base = null) => {
      const cid = await target(root);
      if (cid !== null) await pinAfter({ kubo, pinName }, { target: cid, base }, how);
    },
    unpin: named.unpin,
  };
}
