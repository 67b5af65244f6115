/**
 * Challenges copies at random: one pin per node and report period, however many pins there are. A
 * node with few copies gets fewer, so that a small cluster stays idle. All holders of the pin hash
 * a nonce with the same block. A copy whose answer matches no other is in doubt, and is re-hashed.
 * A passed challenge proves nothing, because it reads one block.
 */
import type { CidText, Ms, PeerId } from '#base/brand.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { reportLastsMs, reportPeriodMs } from '../machine/report-timing.ts';
import { attempt, type Procedure } from '../machine/runtime.ts';
import { copyStateOf, isVerified } from '../plan/copy-state.ts';
import { challengeMsMax, type LeaderContext } from './api.ts';

/** A node with this many copies gets a challenge in every period. */
const copiesForFullRate = 5;
const countEveryMs: Ms = 30_000;
const base32 = 'abcdefghijklmnopqrstuvwxyz234567';

/** A walk through a node's allocations, which advances by up to a page at a time. */
interface Walk {
  after: CidText;
  copies: number;
  countedMs: Ms;
}

/** Challenges the nodes for as long as the machine runs. */
export function* sampleCopies(
  context: LeaderContext,
  onCopies: (cids: readonly CidText[]) => void,
): Procedure {
  const { runtime, observed, prng, query, limits } = context;
  const walks = new Map<PeerId, Walk>();
  const busy = new Set<PeerId>();

  /** A random place among the CIDs of single blocks or of DAGs. */
  const anywhere = (): CidText =>
    `${prng.int(2) === 0 ? 'bafkrei' : 'bafybei'}${base32[prng.int(8)]}${base32[prng.int(32)]}`;

  function* pick(peer: PeerId, isUrgent: boolean): Procedure<PinRecord | null> {
    const walk = walks.get(peer) ?? { after: anywhere(), copies: 0, countedMs: 0 };
    walks.set(peer, walk);
    if (walk.copies < limits.page || runtime.nowMs() - walk.countedMs >= countEveryMs) {
      walk.copies = (yield* query('allocations.count', { peer })).count;
      walk.countedMs = runtime.nowMs();
    }
    if (walk.copies === 0 || (!isUrgent && prng.int(copiesForFullRate) >= walk.copies)) return null;
    const after = walk.copies <= limits.page ? '' : walk.after;
    const skip = prng.int(Math.min(walk.copies, limits.page));
    const pin = yield* query('allocations.pick', { peer, after, skip });
    walk.after = pin?.cid ?? '';
    return pin;
  }

  /** The node's proof, or null if it has none. Fails if it does not answer. */
  function* challenge(peer: PeerId, cid: CidText, nonce: string): Procedure<string | null> {
    const pick = Number.parseInt(nonce.slice(0, 10), 16);
    const order = { type: 'challenges' as const, picks: [{ cid, pick }], nonce, descends: true };
    const asked = { to: peer, order, timeoutMs: challengeMsMax };
    const outcome = yield* attempt(runtime.call('order', asked));
    const code = outcome.ok ? null : outcome.error.code;
    if (code === null || code === 'timeout') observed.setMute(peer, code !== null);
    if (outcome.ok) return outcome.value.proofs?.[0]?.proof ?? null;
    if (code === 'damaged' || code === 'not-found') return null;
    throw outcome.error;
  }

  function* sample(peer: PeerId, isMute: boolean): Procedure {
    const pin = yield* pick(peer, isMute);
    if (pin === null) return isMute ? observed.setMute(peer, false) : undefined;
    const cluster = context.cluster();
    const holders = pin.allocation.peers.filter((one) => {
      const node = cluster.nodes.get(one);
      return node !== undefined && isVerified(copyStateOf(pin, node, cluster));
    });
    const nonce = context.nonce();
    // A mute node is asked only to learn whether it answers again.
    if (isMute) yield* attempt(challenge(peer, pin.cid, nonce));
    if (!holders.includes(peer)) return;
    const outcomes = yield* runtime.all(holders.map((one) => challenge(one, pin.cid, nonce)));
    const proofs = outcomes.flatMap((outcome) => (outcome.ok && outcome.value) || []);
    for (const [i, holder] of holders.entries()) {
      const outcome = outcomes[i];
      if (!outcome?.ok) continue;
      const equal = proofs.filter((proof) => proof === outcome.value).length;
      if (equal > 1) runtime.count('challenges_passed');
      const isAlone = equal === 1 && proofs.length === 1;
      if (equal > 1 || isAlone) continue;
      // If the node was allowed to drop the copy meanwhile, the planner forgets the doubt.
      if (observed.doubt(holder, pin.cid, runtime.nowMs())) onCopies([pin.cid]);
    }
  }

  function* sampleOnce(peer: PeerId, isMute: boolean): Procedure {
    try {
      yield* sample(peer, isMute);
    } finally {
      busy.delete(peer);
    }
  }

  for (;;) {
    const members = context.members().length;
    yield* runtime.sleep(reportPeriodMs(members));
    if (!context.mayAct()) continue;
    const { nodes, nowMs } = context.cluster();
    for (const peer of walks.keys()) if (!nodes.has(peer)) walks.delete(peer);
    for (const { peer, state } of nodes.values()) {
      const node = observed.node(peer);
      if (node === null || busy.has(peer)) continue;
      const isMute = node.muteSinceMs !== null && nowMs - node.reportedMs < reportLastsMs(members);
      if (state !== 'alive' && !isMute) continue;
      busy.add(peer);
      runtime.spawn('no copy was picked for a challenge', sampleOnce(peer, isMute));
    }
  }
}
