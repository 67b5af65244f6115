/**
 * Checks the guarantees to clients:
 * - Every request ends exactly once.
 * - A node acknowledges a write only after its own catalog has applied it, and returns that result.
 * - A write takes effect between its start and its answer.
 * - A linearizable read sees every write that was acknowledged before it began.
 * - A replica does not claim to be newer than the first acknowledged write that it lacks.
 */
import type { LogIndex, Ms } from '#base/brand.ts';
import { decodeResult } from '#base/wire/cluster/command.ts';
import type { ProposeReply } from '#base/wire/cluster/consensus-message.ts';
import type { Event, Outcome, ReadOutcome } from '#cluster/consensus/api.ts';
import type { EventQueue } from './event-queue.ts';
import type { Fail } from './failure.ts';
import type { LogChecks } from './log-checks.ts';
import { oracleKeyOf } from './oracle.ts';
import type { SimNode } from './sim-node-api.ts';

export type Answered = Outcome | ReadOutcome | { readonly type: 'lost' };

/** An event that asks a node for something, without the fields that `send` fills in. */
type Asked<Each = Event> = Each extends { type: 'propose' | 'read' | 'reconfigure' | 'transfer' }
  ? Omit<Each, 'ref' | 'deadlineMs'>
  : never;

interface Request {
  readonly kind: Asked['type'];
  readonly node: SimNode;
  /** When this attempt was given to the node. */
  readonly sentMs: Ms;
  /** Highest acknowledged index when the operation began, which may be many attempts ago. */
  readonly floor: LogIndex;
  /** Row that a read asks for. */
  readonly row: { readonly type: string; readonly key: string } | null;
  readonly done: (answer: Answered) => void;
}

type SendOptions = Partial<Pick<Request, 'floor' | 'row' | 'done'>> & { readonly timeoutMs?: Ms };

export interface ClientChecks {
  /** Gives a request to a node, and checks how it ends. */
  send(node: SimNode, asked: Asked, options?: SendOptions): void;
  /** A leader answers requests that were forwarded to it. */
  onReply(node: SimNode, reply: ProposeReply): void;
  onOutcome(node: SimNode, ref: number, outcome: Outcome): void;
  onRead(node: SimNode, ref: number, outcome: ReadOutcome): void;
  afterStep(node: SimNode): void;
  /** The process ended: its callers see their connections close. */
  onEnd(node: SimNode): void;
  proposals(): number;
  /** How many of the proposals were acknowledged. A change of members is no proposal. */
  acknowledged(): number;
  reads(): number;
}

export interface ClientCheckDeps {
  readonly queue: EventQueue;
  readonly fail: Fail;
  readonly log: LogChecks;
}

/** Time that a request gets on its node's clock. */
export const requestMs: Ms = 2000;
/** The true time that such a limit may take at most. */
const outcomeMsMax = (limitMs: Ms): Ms => Math.max(requestMs, limitMs) * 1.06 + 500;

/** Clocks run at different rates, so a measured age may fall short by this share and time. */
const ageError = { share: 0.1, ms: 50 };

/** One read in this many is checked against a real catalog. */
const readsPerCheck = 31;

export function createClientChecks(deps: ClientCheckDeps): ClientChecks {
  const { queue, fail, log } = deps;
  const requests = new Map<number, Request>();
  /** Entries that a leader answered for to a node that forwarded the request. */
  const vouched = new Set<LogIndex>();
  /** When the highest acknowledged index rose, oldest first. */
  const acks: { readonly index: LogIndex; readonly atMs: Ms }[] = [];
  let refs = 0;
  let proposals = 0;
  let acknowledged = 0;
  let reads = 0;

  function take(node: SimNode, ref: number): Request | null {
    const request = requests.get(ref);
    if (request === undefined || request.node !== node) {
      fail('outcome-twice', `${node.id} ends request ${ref}, which it does not have`);
      return null;
    }
    requests.delete(ref);
    return request;
  }

  /** Clients react later, never inside the step that answered them. */
  function answer(request: Request, answered: Answered): void {
    queue.in(0.05, () => request.done(answered));
  }

  function checkOwnApply(node: SimNode, index: LogIndex): void {
    const applied = node.catalog.appliedIndex();
    if (applied < index)
      fail(
        'acknowledged-before-apply',
        `${node.id} answers entry ${index}, has applied ${applied}`,
      );
  }

  function checkApplied(request: Request, outcome: Extract<Outcome, { type: 'applied' }>): void {
    const { node, floor, kind } = request;
    const { index, result } = outcome;
    if (kind === 'transfer') return;
    if (kind === 'propose' && !vouched.has(index)) checkOwnApply(node, index);
    const truth = log.resultAt(index);
    if (truth === null || log.entryAt(index)?.term !== outcome.term)
      fail('acknowledged-unknown', `${node.id} answers ${index} of term ${outcome.term}`);
    else if (Buffer.compare(truth, result) !== 0)
      fail('answer', `${node.id} answers entry ${index} otherwise than its catalog did`);
    if (kind === 'propose' && decodeResult(result).index <= floor)
      fail('real-time', `a write that began after ${floor} took effect at or before it`);
    // The requesting node may not know yet of the term in which the entry was committed.
    log.onAcknowledged(index, Math.max(node.term(), outcome.term));
    if (kind === 'propose') acknowledged += 1;
    if (index > (acks.at(-1)?.index ?? 0)) acks.push({ index, atMs: queue.nowMs() });
  }

  function checkStaleness(node: SimNode): void {
    const core = node.core();
    if (core === null) return;
    const applied = node.catalog.appliedIndex();
    const missing = acks[acks.findLastIndex(({ index }) => index <= applied) + 1];
    if (missing === undefined) return;
    const ageMs = queue.nowMs() - missing.atMs;
    if (ageMs <= ageError.ms) return;
    const claimedMs = core.staleMs(node.now()) ?? Number.POSITIVE_INFINITY;
    if (claimedMs < ageMs * (1 - ageError.share) - ageError.ms)
      fail(
        'staleness',
        `${node.id} claims an age of ${Math.round(claimedMs)} ms, but lacks entry ` +
          `${missing.index}, acknowledged ${Math.round(ageMs)} ms ago`,
      );
  }

  return {
    afterStep: checkStaleness,
    send: (node, asked, options = {}) => {
      const { floor = 0, row = null, done = () => undefined, timeoutMs = requestMs } = options;
      const request: Request = { kind: asked.type, node, sentMs: queue.nowMs(), floor, row, done };
      refs += 1;
      const ref = refs;
      requests.set(ref, request);
      if (request.kind === 'propose') proposals += 1;
      queue.in(outcomeMsMax(timeoutMs), () => {
        const waiting = requests.get(ref) === request && node.state() === 'running';
        if (waiting && node.awakeSinceMs() <= request.sentMs)
          fail('no-outcome', `${node.id} left request ${ref} (${request.kind}) without an end`);
      });
      node.post({ ...asked, ref, deadlineMs: node.now().monoMs + timeoutMs });
    },
    onReply: (node, reply) => {
      for (const { status, index, term, result } of reply.answers) {
        // An empty answer is to a change or a transfer.
        if (status !== 'applied' || result.length === 0) continue;
        checkOwnApply(node, index);
        if (log.entryAt(index)?.term !== term)
          fail('acknowledged-unknown', `${node.id} answers ${index} of term ${term}`);
        vouched.add(index);
      }
    },
    onOutcome: (node, ref, outcome) => {
      const request = take(node, ref);
      if (request === null) return;
      if (outcome.type === 'applied') checkApplied(request, outcome);
      answer(request, outcome);
    },
    onRead: (node, ref, outcome) => {
      const request = take(node, ref);
      if (request === null) return;
      if (outcome.type === 'ready') {
        reads += 1;
        const applied = node.catalog.appliedIndex();
        if (applied < request.floor || applied < outcome.index)
          fail('stale-read', `${node.id} reads at ${applied}, ${request.floor} was acknowledged`);
        if (request.row !== null && reads % readsPerCheck === 0) {
          const { type, key } = request.row;
          const found = log.catalogs.versionAt(type, key, applied);
          const truth = log.oracle.versionAt(oracleKeyOf(type, key), applied);
          if (found !== truth) fail('read-value', `${key} at ${applied}: ${found}, not ${truth}`);
        }
      }
      answer(request, outcome);
    },
    onEnd: (node) => {
      for (const [ref, request] of requests) {
        if (request.node !== node) continue;
        requests.delete(ref);
        answer(request, { type: 'lost' });
      }
    },
    proposals: () => proposals,
    acknowledged: () => acknowledged,
    reads: () => reads,
  };
}
