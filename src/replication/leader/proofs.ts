/**
 * Challenges many copies with one order per node. All holders of a pin hash a nonce with the same
 * random block, and two equal answers prove both copies. Any other outcome is left to
 * challenges.ts.
 *
 * Proofs are taken before a copy may be deleted, and as random samples that keep the nodes honest.
 * The samples have a fixed rate per node, however many pins there are.
 */
import { randomBytes, randomInt } from 'node:crypto';
import type { CidText, Ms, PeerId, Term } from '../../base/brand.ts';
import { asAgentError } from '../../base/error.ts';
import type { PinRecord } from '../../catalog/query-pins.ts';
import type { AgentMetrics } from '../../node/telemetry/metrics.ts';
import { challengesMax, type OrderAnswer } from '../../wire/node-message.ts';
import { type Orders, proofMsMax } from '../orders.ts';
import type { Challenges } from './challenges.ts';
import { isFreshlyProved } from './copy-views.ts';
import { doubt, type Observed } from './observed.ts';

/** A hung node occupies up to five of these with its samples. */
const parallelMax = 8;
const queueMax = 5000;

export interface ProofRequest {
  readonly pin: PinRecord;
  /** The nodes that are believed to hold a complete copy. */
  readonly peers: readonly PeerId[];
  /** Nothing relies on a sample, so a passed one is not recorded. */
  readonly isSample: boolean;
}

export interface ProofsDeps {
  readonly observed: Observed;
  readonly challenges: Pick<Challenges, 'ask'>;
  readonly give: Orders['give'];
  readonly metrics: AgentMetrics;
  readonly nowMs: () => Ms;
  readonly actingTerm: () => Term | null;
  /** Copies of these pins were proved or put in doubt. */
  readonly onCopies: (cids: readonly CidText[]) => void;
}

export interface Proofs {
  /** Queues the request, once per pin. Returns false if the queue is full. */
  ask(request: ProofRequest): boolean;
  clear(): void;
  idle(): Promise<void>;
}

type Answer = NonNullable<OrderAnswer['proofs']>[number];
type BlockPick = { readonly cid: CidText; readonly pick: number };

export function createProofs(deps: ProofsDeps): Proofs {
  const { observed, challenges } = deps;
  const queue = new Map<CidText, ProofRequest>();
  const asking = new Set<CidText>();
  const running = new Set<Promise<void>>();

  /** The node's answers by CID; none if it did not answer. */
  async function answersOf(peer: PeerId, picks: BlockPick[], nonce: string) {
    const answers = new Map<CidText, Answer>();
    const node = observed.node(peer);
    if (!node?.byException) return answers;
    try {
      const { proofs = [] } = await deps.give(
        peer,
        { type: 'challenges', picks, nonce },
        proofMsMax,
      );
      for (const [i, { cid }] of picks.entries()) answers.set(cid, proofs[i] ?? null);
      node.muteSinceMs = null;
    } catch (thrown) {
      // A node that has also stopped reporting is silent already, and for longer.
      if (asAgentError(thrown).code === 'timeout') node.muteSinceMs ??= node.reportedMs;
    }
    return answers;
  }

  /** Records the answers for one pin. Returns whether the planner must look at it again. */
  function judge(request: ProofRequest, answers: ReadonlyMap<PeerId, Answer>, term: Term): boolean {
    const { pin, peers, isSample } = request;
    const nowMs = deps.nowMs();
    const wasProved = (peer: PeerId) => isFreshlyProved(pin, peer, { observed, term, nowMs });
    const proofs = [...answers.values()].flatMap((answer) => answer?.proof ?? []);
    // Nodes of release 0.1.0 take only single challenges.
    const undecided = isSample ? [] : peers.filter((peer) => !observed.node(peer)?.byException);
    let hasChanged = false;
    for (const [peer, answer] of answers) {
      // A node that vouches for nothing may well lack the copy.
      if (answer === null && observed.node(peer)?.through === null) continue;
      const equal = proofs.filter((proof) => proof === answer?.proof).length;
      const isAlone = equal === 1 && proofs.length === 1;
      if (equal > 1) deps.metrics.count('challenges_passed');
      if (isSample && (equal > 1 || isAlone)) continue;
      const copy = observed.adopt(peer, { cid: pin.cid, blocks: pin.blocks ?? 1 }, nowMs);
      if (copy?.status.state !== 'pinned') continue;
      if (isAlone) undecided.push(peer);
      else if (equal > 1 && copy.doubtedSinceMs === null) {
        hasChanged ||= !wasProved(peer);
        copy.verifiedTerm = term;
        copy.verifiedMs = nowMs;
      } else {
        // The planner has it read again, unless the node was allowed to drop it meanwhile.
        doubt(copy, nowMs);
        hasChanged = true;
      }
    }
    for (const peer of undecided) if (!wasProved(peer)) challenges.ask(pin.cid, peer);
    return hasChanged;
  }

  async function prove(requests: readonly ProofRequest[]): Promise<CidText[]> {
    const term = deps.actingTerm();
    const nonce = randomBytes(16).toString('hex');
    const picks = new Map<PeerId, BlockPick[]>();
    for (const { pin, peers } of requests) {
      const pick = { cid: pin.cid, pick: randomInt(2 ** 40) };
      for (const peer of peers) picks.set(peer, [...(picks.get(peer) ?? []), pick]);
    }
    const answered = await Promise.all(
      [...picks].map(async ([peer, own]) => [peer, await answersOf(peer, own, nonce)] as const),
    );
    if (term === null || deps.actingTerm() !== term) return [];
    return requests.flatMap((request) => {
      const { cid } = request.pin;
      const answers = new Map<PeerId, Answer>();
      for (const [peer, own] of answered) if (own.has(cid)) answers.set(peer, own.get(cid) ?? null);
      return judge(request, answers, term) ? [cid] : [];
    });
  }

  function pump(): void {
    while (running.size < parallelMax && queue.size > 0) {
      const requests = [...queue.values()].slice(0, challengesMax);
      for (const { pin } of requests) {
        queue.delete(pin.cid);
        asking.add(pin.cid);
      }
      const work: Promise<void> = prove(requests).then((changed) => {
        for (const { pin } of requests) asking.delete(pin.cid);
        running.delete(work);
        if (changed.length > 0) deps.onCopies(changed);
        pump();
      });
      running.add(work);
    }
  }

  return {
    ask: (request) => {
      const { cid } = request.pin;
      const queued = queue.get(cid);
      if (queued?.isSample === false || (asking.has(cid) && !request.isSample)) return true;
      if (queue.size >= queueMax && !request.isSample) return false;
      // Requests that come together share an order.
      if (queue.size === 0) queueMicrotask(pump);
      const peers = [...new Set([...request.peers, ...(queued?.peers ?? [])])];
      queue.set(cid, { ...request, peers });
      return true;
    },
    clear: () => queue.clear(),
    idle: async () => {
      await Promise.resolve();
      while (running.size > 0) await Promise.all(running);
    },
  };
}
