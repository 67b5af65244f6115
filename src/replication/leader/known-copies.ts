/**
 * Describes the copies of some pins for a listing. The leader keeps no details of resting copies,
 * so it asks their nodes. For a node that does not answer in time it relies on that node's reports.
 */
import type { CidText, LogIndex, Ms, PeerId } from '#base/brand.ts';
import type { CopiesAnswer, CopyStatus } from '#base/wire/cluster/node-message.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import type { Procedure } from '../machine/runtime.ts';
import {
  causeOf,
  copyStateOf,
  isChecking,
  isCredibleClaim,
  isVerified,
} from '../plan/copy-state.ts';
import { explainCopies } from '../plan/explain-copies.ts';
import { isStoring, type ListedCopy, type NodeView } from '../plan/observed.ts';
import { type Cluster, clusterOf, pinCopiesOf } from '../plan/pin-copies.ts';
import type { LeaderContext, LeaderServices } from './api.ts';

const holdingsTimeoutMs: Ms = 700;

type Described = CopiesAnswer['pins'][number];

/** The status of a complete copy, as far as the catalog can tell it. */
const completeStatus = (pin: PinRecord): CopyStatus => ({
  cid: pin.cid,
  state: 'pinned',
  sinceMs: pin.createdAtMs,
  attempts: 0,
  bytesDone: pin.bytes ?? 0,
  bytesTotal: pin.bytes,
  blocks: pin.blocks ?? 0,
  lastError: null,
});

const concerns = ({ cid, allocation }: PinRecord, node: NodeView): boolean =>
  allocation.peers.includes(node.peer) || node.listed.has(cid);

/** A node's own answer lists all its copies of the pins that were asked for. */
function withAnswer(node: NodeView, answer: readonly CopyStatus[], nowMs: Ms): NodeView {
  const listed = new Map<CidText, ListedCopy>();
  for (const status of answer) {
    const reported = node.listed.get(status.cid);
    // A report has the progress of a running fetch, which the node's table lacks.
    const isRunning = status.state !== 'pinned' && reported?.status.state === 'fetching';
    listed.set(status.cid, (isRunning && reported) || { status, sinceMs: nowMs });
  }
  return { ...node, listed, claim: isCredibleClaim(node.claim) ? { type: 'listing' } : node.claim };
}

/** A node whose list is newer than the pins that were read may have dropped one of them since. */
function withoutAnswer(context: LeaderContext, node: NodeView, readIndex: LogIndex): NodeView {
  const isAhead = (context.observed.node(node.peer)?.listedAtIndex ?? 0) > readIndex;
  if (node.claim.type !== 'vouching' || !isAhead) return node;
  return { ...node, claim: { type: 'none', cause: 'starting', sinceMs: context.runtime.nowMs() } };
}

function describe(context: LeaderContext, pin: PinRecord, cluster: Cluster): Described {
  const copies: Described['copies'] = [];
  const states: NonNullable<Described['states']> = [];
  for (const node of cluster.nodes.values()) {
    const listed = node.listed.get(pin.cid);
    if (listed === undefined && !pin.allocation.peers.includes(node.peer)) continue;
    const state = copyStateOf(pin, node, cluster);
    // A former holder keeps its copy until others have theirs, but the pin does not count on it.
    const verified = isVerified(state) && isStoring(node.role);
    const checking = isChecking(state, pin.allocation.reason);
    states.push({ peerId: node.peer, state: state.type, cause: causeOf(state), checking });
    const status = listed?.status ?? (isVerified(state) ? completeStatus(pin) : null);
    const reportedMs = context.observed.node(node.peer)?.reportedMs ?? cluster.nowMs;
    const ageMs = Math.max(0, cluster.nowMs - reportedMs);
    if (status !== null)
      copies.push({ peerId: node.peer, status, verified, unasked: checking, ageMs });
  }
  const why = explainCopies(pinCopiesOf(pin, cluster), cluster, context.paused());
  return { cid: pin.cid, copies, states, ...(why !== null && { why }) };
}

type Question = Parameters<LeaderServices['copies']>[0];

/** The pin for each CID that has one. A passed state of a name stands for the current one. */
function* pinsFor(
  { query }: LeaderContext,
  { cids, names = {} }: Question,
): Procedure<Map<CidText, PinRecord>> {
  const { pins } = yield* query('pins.getMany', { cids });
  const passed = cids.flatMap((cid, at) => (pins[at] ? [] : (names[cid] ?? [])));
  const heads = passed.length === 0 ? [] : yield* query('names.heads', { names: passed });
  const found = new Map<CidText, PinRecord>();
  for (const [at, cid] of cids.entries()) {
    const pin = pins[at] ?? heads.find(({ name }) => name === names[cid])?.pin;
    if (pin !== undefined) found.set(cid, pin);
  }
  return found;
}

/** The states that the node had stored, and has released because edits passed them meanwhile. */
function* releasedOf(
  { query }: LeaderContext,
  peer: PeerId,
  lacking: readonly PinRecord[],
): Procedure<CopyStatus[]> {
  const stored = lacking.filter(({ positions }) => positions?.stored.includes(peer));
  if (stored.length === 0) return [];
  const { pins } = yield* query('pins.getMany', { cids: stored.map(({ cid }) => cid) });
  return stored.filter((_, at) => pins[at] === null).map(completeStatus);
}

/** Whether the nodes that have answered have `min` verified copies of each pin. */
function areEnough(
  pins: readonly PinRecord[],
  answers: ReadonlyMap<PeerId, readonly CopyStatus[]>,
  cluster: Cluster,
): boolean {
  const nodes = [...cluster.nodes.values()].flatMap((node) => {
    const answer = answers.get(node.peer);
    return answer === undefined ? [] : withAnswer(node, answer, cluster.nowMs);
  });
  return pins.every(
    (pin) => nodes.filter((node) => isVerified(copyStateOf(pin, node, cluster))).length >= pin.min,
  );
}

export function* knownCopies(context: LeaderContext, question: Question): Procedure<CopiesAnswer> {
  const { runtime } = context;
  const readIndex = context.appliedIndex();
  const { waitMs = 0 } = question;
  const found = yield* pinsFor(context, question);
  const pins = [...found.values()];
  const answers = new Map<PeerId, readonly CopyStatus[]>();
  const before = context.cluster();
  const ended = runtime.signal();
  // A write waits for `min` copies, and not for the slowest holder. A listing shows them all.
  const isOfWrite = question.awaited !== undefined;
  function* ask(node: NodeView): Procedure {
    const own = pins.filter((pin) => concerns(pin, node)).map(({ cid }) => cid);
    if (own.length === 0 || node.state !== 'alive' || node.claim.type === 'listing') return;
    const asked = { to: node.peer, cids: own, timeoutMs: holdingsTimeoutMs + waitMs, waitMs };
    const held = yield* runtime.call('holdings', asked);
    const lacking = pins.filter((pin) => pin.positions && !held.some(({ cid }) => cid === pin.cid));
    answers.set(node.peer, [...held, ...(yield* releasedOf(context, node.peer, lacking))]);
    if (isOfWrite && areEnough(pins, answers, before)) ended.raise();
  }
  function* askAll(): Procedure {
    yield* runtime.all([...before.nodes.values()].map(ask));
    ended.raise();
  }
  runtime.spawn('the holders were not asked for their copies', askAll());
  yield* ended.wait(Infinity);
  const cluster = context.cluster();
  const views = [...cluster.nodes.values()];
  const nodes = views.map((node) => {
    const answer = answers.get(node.peer);
    if (answer === undefined) return withoutAnswer(context, node, readIndex);
    return withAnswer(node, answer, cluster.nowMs);
  });
  const answered = clusterOf(nodes, cluster);
  return {
    leads: true,
    gathering: views.some(({ role, state }) => isStoring(role) && state === 'suspect'),
    pins: [...found].map(([cid, pin]) => ({ ...describe(context, pin, answered), cid })),
  };
}
