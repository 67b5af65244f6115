/**
 * Challenges one copy at a time, where a batch of proofs (proofs.ts) cannot decide. The holder must
 * hash a nonce with a random block, and the result must equal that of another copy (the leader's
 * own, if it has one). If they differ, if the copy is in doubt already, or if there is no other
 * copy, the holder re-hashes every block and fetches what it lacks.
 */
import { randomBytes, randomInt } from 'node:crypto';
import type { CidText, PeerId, Term } from '../../base/brand.ts';
import { AgentError, asAgentError, type ErrorCode } from '../../base/error.ts';
import type { AgentMetrics } from '../../node/telemetry/metrics.ts';
import { type Challenge, type Orders, proofMsMax, rereadMsMax } from '../orders.ts';
import { doubt, type Observed } from './observed.ts';

const parallelMax = 4;
const queueMax = 10_000;

/** These errors reveal nothing about the challenged block. */
const inconclusive = new Set<ErrorCode>([
  'timeout',
  'unavailable',
  'overloaded',
  'not-leader',
  'stopped',
]);

export interface ChallengesDeps {
  readonly self: PeerId;
  readonly observed: Observed;
  readonly orders: Orders;
  readonly metrics: AgentMetrics;
  readonly nowMs: () => number;
  /** Nodes whose copies can be counted on now. */
  readonly alive: () => ReadonlySet<PeerId>;
  /** The term in which this node acts, or null. */
  readonly actingTerm: () => Term | null;
  readonly onVerified: (cid: CidText, peer: PeerId) => void;
  /** The copy gave no proof when challenged, so its earlier proof no longer counts. */
  readonly onUnproved: (cid: CidText, peer: PeerId) => void;
  readonly onFailed: (cid: CidText, peer: PeerId, detail: string) => void;
}

export interface Challenges {
  /** Queues a challenge, once. If the queue is full, the planner's next round asks again. */
  ask(cid: CidText, peer: PeerId): void;
  clear(): void;
  idle(): Promise<void>;
}

export function createChallenges(deps: ChallengesDeps): Challenges {
  const { observed, orders } = deps;
  const queue = new Map<string, { cid: CidText; peer: PeerId }>();
  const running = new Map<string, Promise<void>>();

  const prove = async (peer: PeerId, challenge: Challenge): Promise<string | null> =>
    (await orders.give(peer, { type: 'challenge', ...challenge }, proofMsMax)).proof;

  /** Another pinned copy to compare with: the leader's own before anybody else's. */
  function reference(cid: CidText, peer: PeerId): PeerId | null {
    const others = observed
      .copiesOf(cid)
      .filter((held) => held.peer !== peer && held.copy.status.state === 'pinned')
      .map((held) => held.peer);
    if (others.includes(deps.self)) return deps.self;
    const alive = deps.alive();
    const living = others.filter((other) => alive.has(other));
    // A new leader has no full reports yet. Then any peer that may answer is good enough.
    const asked = living.length > 0 ? living : others;
    const verified = asked.find((other) => observed.copy(cid, other)?.verifiedTerm !== null);
    return verified ?? asked[0] ?? null;
  }

  async function reread(cid: CidText, peer: PeerId): Promise<void> {
    await orders.give(peer, { type: 'verify', cid }, rereadMsMax);
  }

  function passed(cid: CidText, peer: PeerId, term: Term): void {
    const copy = observed.copy(cid, peer);
    if (copy === null || copy.status.state !== 'pinned' || deps.actingTerm() !== term) return;
    copy.verifiedTerm = term;
    copy.verifiedMs = deps.nowMs();
    copy.doubtedSinceMs = null;
    deps.metrics.count('challenges_passed');
    deps.onVerified(cid, peer);
  }

  async function check(cid: CidText, peer: PeerId): Promise<void> {
    const term = deps.actingTerm();
    const copy = observed.copy(cid, peer);
    if (term === null || copy?.status.state !== 'pinned') return;
    const other = reference(cid, peer);
    if (other === null || copy.doubtedSinceMs !== null) {
      await reread(cid, peer);
      passed(cid, peer, term);
      return;
    }
    const challenge: Challenge = {
      cid,
      blockIndex: randomInt(Math.max(1, copy.status.blocks)),
      nonce: randomBytes(16).toString('hex'),
    };
    const [own, its] = await Promise.all([
      prove(peer, challenge).catch(asAgentError),
      prove(other, challenge).catch(asAgentError),
    ]);
    if (own instanceof AgentError && inconclusive.has(own.code)) throw own;
    if (typeof its !== 'string' || own !== its) await reread(cid, peer);
    passed(cid, peer, term);
  }

  function pump(): void {
    for (const [key, { cid, peer }] of queue) {
      if (running.size >= parallelMax) return;
      queue.delete(key);
      const work = check(cid, peer)
        .catch((thrown: unknown) => failed(cid, peer, asAgentError(thrown)))
        .finally(() => {
          running.delete(key);
          pump();
        });
      running.set(key, work);
    }
  }

  function failed(cid: CidText, peer: PeerId, error: AgentError): void {
    const copy = observed.copy(cid, peer);
    if (copy !== null) copy.verifiedTerm = null;
    // Losing leadership or stopping reveals nothing about the copy. The next round asks again.
    if (error.code === 'not-leader' || error.code === 'stopped') return;
    // A timeout is not a failed proof, but a hung disk is silent for ever, so the copy is doubted.
    if (copy !== null) doubt(copy, deps.nowMs());
    deps.onUnproved(cid, peer);
    if (error.code === 'timeout') return;
    deps.metrics.count('challenges_failed');
    deps.onFailed(cid, peer, `${error.code}: ${error.message}`);
  }

  return {
    ask: (cid, peer) => {
      const key = `${cid} ${peer}`;
      if (running.has(key) || queue.size >= queueMax) return;
      queue.set(key, { cid, peer });
      pump();
    },
    clear: () => queue.clear(),
    idle: async () => {
      await Promise.all(running.values());
    },
  };
}
