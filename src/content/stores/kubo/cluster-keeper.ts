/**
 * The ipfs-cluster engine leaves the pin of a root in kubo to the machine's cluster peer, which
 * follows the allocations that the leader writes. The agent pins only a wrapper (agent-pins.ts),
 * and only while the peer has no pin: after an add, while the peer is down, or after it unpinned a
 * copy that the leader has not released.
 */
import type { CID } from 'multiformats/cid';
import { hasVersion0, rootOf, wrapperOf } from '../../../daemons/kubo/agent-pins.ts';
import type { KuboApi } from './kubo-api.ts';
import { createPinKeeper, type PinKeeper } from './pin-keeper.ts';

export function createClusterKeeper(kubo: KuboApi, pinName: string): PinKeeper {
  const own = createPinKeeper(kubo, pinName);
  const isPinned = async (cid: CID): Promise<boolean> =>
    (await kubo.findPin(cid))?.direct === false;
  // A pin that a user made in ipfs-cluster keeps the version of its CID.
  const peerHas = async (root: CID): Promise<boolean> =>
    (await isPinned(root)) || (hasVersion0(root) && isPinned(root.toV0()));
  const isKept = async (root: CID): Promise<boolean> => (await peerHas(root)) || own.isKept(root);

  return {
    // A repair removes the pins that count. An unnamed `Qm…` pin is too likely a user's.
    counts: (pinned, name) =>
      own.counts(pinned, name) || (pinned.version === 1 && rootOf(pinned).equals(pinned)),
    isKept,
    target: async (root) => ((await own.isKept(root)) ? null : wrapperOf(root)),
    keep: async (root, how) => {
      if (!(await isKept(root))) await kubo.addPin(wrapperOf(root), pinName, how);
    },
    unpin: own.unpin,
    tidy: async (pinned) => {
      const root = rootOf(pinned);
      if (!root.equals(pinned.toV1()) && (await peerHas(root))) await kubo.removePin(pinned);
    },
  };
}
