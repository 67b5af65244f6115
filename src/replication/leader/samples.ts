/**
 * Picks the copies that the leader challenges at random: one per node and report period. A node
 * with few copies gets fewer, so that a small cluster stays idle.
 */
import type { CidText, Ms, PeerId } from '../../base/brand.ts';
import type { Prng } from '../../base/prng.ts';
import type { PinRecord } from '../../catalog/query-pins.ts';
import type { NodeView } from '../plan/observed.ts';
import { copyViewsOf } from './copy-views.ts';
import { alivePeers, reportLastsMs } from './node-views.ts';
import type { Observed, ObservedNode } from './observed.ts';
import type { Proofs } from './proofs.ts';

/** A node with this many copies gets a challenge in every period. */
const copiesForFullRate = 5;
/** The walk through a node's copies advances by up to this many. */
const strideMax = 1000;
const countEveryMs: Ms = 30_000;
const base32 = 'abcdefghijklmnopqrstuvwxyz234567';

export interface SamplesDeps {
  readonly observed: Observed;
  readonly proofs: Pick<Proofs, 'ask'>;
  readonly prng: Prng;
  readonly nowMs: () => Ms;
  readonly nodes: () => readonly NodeView[];
  readonly query: (name: string, args: unknown) => Promise<unknown>;
}

interface Walk {
  after: CidText;
  copies: number;
  countedMs: Ms;
}

/** Returns the function that takes one period's samples. */
export function createSamples(deps: SamplesDeps): () => Promise<void> {
  const { observed, prng, query } = deps;
  const walks = new Map<PeerId, Walk>();

  /** A random place among the CIDs of single blocks or of DAGs. */
  const anywhere = (): CidText =>
    `${prng.int(2) === 0 ? 'bafkrei' : 'bafybei'}${base32[prng.int(8)]}${base32[prng.int(32)]}`;

  async function pick(peer: PeerId, isUrgent: boolean): Promise<PinRecord | null> {
    const walk = walks.get(peer) ?? { after: anywhere(), copies: 0, countedMs: 0 };
    walks.set(peer, walk);
    if (walk.copies < strideMax || deps.nowMs() - walk.countedMs >= countEveryMs) {
      walk.copies = ((await query('allocations.count', { peer })) as { count: number }).count;
      walk.countedMs = deps.nowMs();
    }
    if (walk.copies === 0 || (!isUrgent && prng.int(copiesForFullRate) >= walk.copies)) return null;
    const after = walk.copies <= strideMax ? '' : walk.after;
    const skip = prng.int(Math.min(walk.copies, strideMax));
    const pin = (await query('allocations.pick', { peer, after, skip })) as PinRecord | null;
    walk.after = pin?.cid ?? '';
    return pin;
  }

  return async () => {
    const nodes = deps.nodes();
    const alive = alivePeers(nodes);
    const isHeard = ({ reportedMs }: ObservedNode): boolean =>
      deps.nowMs() - reportedMs < reportLastsMs(nodes.length);
    for (const peer of walks.keys()) if (observed.node(peer) === null) walks.delete(peer);
    for (const { peer } of nodes) {
      const node = observed.node(peer);
      const isMute = node !== null && node.muteSinceMs !== null && isHeard(node);
      if (!node?.byException || !(alive.has(peer) || isMute)) continue;
      const pin = await pick(peer, isMute);
      if (pin === null) {
        node.muteSinceMs = null;
        continue;
      }
      const peers = copyViewsOf(pin, { observed, term: null, nowMs: deps.nowMs() })
        .filter((copy) => copy.verifiedForMs !== null && copy.peer !== peer && alive.has(copy.peer))
        .map((copy) => copy.peer);
      const isDue = (node.through ?? 0) >= pin.allocation.version && !node.pins.has(pin.cid);
      if (isDue || isMute) deps.proofs.ask({ pin, peers: [peer, ...peers], isSample: true });
    }
  };
}
