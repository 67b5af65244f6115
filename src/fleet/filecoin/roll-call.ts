/** Which Filecoin nodes belong to the fleet, and whether a new agent has heard of them all. */
import type { Ms, PeerId } from '#base/brand.ts';
import type { ChainReport } from '#base/wire/fleet/chain-report.ts';
import type { MembersDeps } from './members.ts';

/** A member that is down never reports, and must not keep this node out of the balancer. */
const waitMsMax: Ms = 10_000;

export interface RollCall {
  /** Every other member's node has been reported, or the wait for that is over. */
  readonly isComplete: boolean;
  readonly nodeIds: ReadonlySet<string>;
}

const nodeIdOf = ({ peerId, addresses }: ChainReport): string | undefined =>
  peerId ?? addresses[0]?.split('/p2p/')[1];

export function createRollCall({
  node,
  health,
}: Pick<MembersDeps, 'node' | 'health'>): () => RollCall {
  const startedMs: Ms = performance.now();
  /** A node may run on while its agent is down or restarts, and is no outsider then. */
  const lastIds = new Map<PeerId, string>();
  let isComplete = false;

  function isAwaited(peer: PeerId): boolean {
    const { state, record } = health.of(peer);
    if (state === 'failed' || state === 'left') return false;
    if (record === null) return true;
    const runsLotus = record.daemons.some((one) => one.type === 'lotus' && one.state === 'running');
    return runsLotus && record.chain === undefined;
  }

  return () => {
    const { members } = node.directory.configuration();
    const others = members.map(({ peerId }) => peerId).filter((peer) => peer !== node.self);
    for (const peer of others) {
      const chain = health.of(peer).record?.chain;
      const id = chain && nodeIdOf(chain);
      if (id !== undefined) lastIds.set(peer, id);
    }
    for (const peer of lastIds.keys()) if (!others.includes(peer)) lastIds.delete(peer);
    isComplete ||= performance.now() - startedMs >= waitMsMax || !others.some(isAwaited);
    return { isComplete, nodeIds: new Set(lastIds.values()) };
  };
}
