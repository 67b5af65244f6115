/**
 * Finds the last states that are all that is left of a name's edits, because no running node has
 * their successor (catalog/name-lineage.ts). A plain rollback reaches such a *stranded* state. It
 * does not reach a *detached* one, which a move has left or which may belong to a removed name.
 * Nothing rolls back by itself, since the absent holders may return.
 */
import type { LogIndex, Ms, PeerId } from '../../base/brand.ts';
import type { Succession } from '../../catalog/query-name-heads.ts';
import type { PinRecord } from '../../catalog/query-pins.ts';
import {
  lastStatesMax,
  type NameLag,
  type Summary,
  type Survivors,
  type SurvivorsAnswer,
} from '../../wire/node-message.ts';
import type { Procedure } from '../machine/runtime.ts';
import { copyStateOf, isChecking, isCredibleClaim, isVerified } from '../plan/copy-state.ts';
import { isStoring, type NodeView } from '../plan/observed.ts';
import type { Cluster } from '../plan/pin-copies.ts';
import type { LeaderContext } from './api.ts';
import { createNamePositions, crediblePeersOf, lineOf } from './name-positions.ts';

const pollMs: Ms = 200;

export interface ReportedState extends NameLag {
  readonly node: string;
}

export interface TracedState {
  readonly state: ReportedState;
  readonly succession: Succession;
}

/** Leaves out the states of removed names. */
export function* traceStates(
  { observed, query }: LeaderContext,
  nodes: readonly NodeView[],
  name?: string,
): Procedure<TracedState[]> {
  const traced: TracedState[] = [];
  for (const { peer, name: node } of nodes) {
    const all = observed.node(peer)?.lags ?? [];
    const states = all.filter((lag) => name === undefined || lag.name === name);
    const found = states.length === 0 ? [] : yield* query('names.successions', { states });
    for (const [at, lag] of states.entries()) {
      const succession = found[at];
      if (succession && succession.origin !== 'removed')
        traced.push({ state: { ...lag, node }, succession });
    }
  }
  return traced.sort((a, b) => b.state.index - a.state.index);
}

export const isDetached = ({ head, origin }: Succession): boolean =>
  head.isLeft === true || !head.isEdited || origin !== 'own';

/** Whether the node's reports list all its last states, as of this entry or a later one. */
export function hasListed({ observed }: LeaderContext, peer: PeerId, index: LogIndex): boolean {
  const { lags = [], lagsThrough = Infinity } = observed.node(peer) ?? {};
  return lagsThrough >= index && lags.length < lastStatesMax;
}

/** A node that has yet to report on the state may have it. */
const mayExist = (pin: PinRecord, nodes: readonly NodeView[], cluster: Cluster): boolean =>
  nodes.some((node) => {
    const state = copyStateOf(pin, node, cluster);
    return isVerified(state) || isChecking(state, '');
  });

const credibleOf = ({ nodes }: Cluster): NodeView[] =>
  [...nodes.values()].filter(({ claim }) => isCredibleClaim(claim));

/** For the status: the newest state that is left for each lost successor. */
export function* strandedNames(
  context: LeaderContext,
): Procedure<Pick<Summary, 'stranded' | 'detached'>> {
  const traced = yield* traceStates(context, credibleOf(context.cluster()));
  const cluster = context.cluster();
  const nodes = [...cluster.nodes.values()];
  const lost = traced.filter(({ succession }) => !mayExist(succession.head.pin, nodes, cluster));
  const newest = [...Map.groupBy(lost, ({ succession }) => lineOf(succession.head))]
    .flatMap(([, states]) => states.slice(0, 1))
    .slice(0, lastStatesMax);
  const stranded = newest.flatMap(({ state, succession }) => (isDetached(succession) ? [] : state));
  const detached = newest.flatMap(({ state, succession }) =>
    isDetached(succession) && !succession.isPinned ? state : [],
  );
  return { ...(stranded.length > 0 && { stranded }), ...(detached.length > 0 && { detached }) };
}

function* survivorsNow(
  context: LeaderContext,
  { name, version }: Survivors,
): Procedure<SurvivorsAnswer> {
  const [asked] = yield* context.query('names.successions', { states: [{ name, index: version }] });
  if (!asked) return { state: 'lost', states: [] };
  const { head } = asked;
  const positions = createNamePositions(context);
  yield* positions.refresh([head]);
  if (positions.of(head, crediblePeersOf(context)).length > 0) return { state: 'held', states: [] };
  const cluster = context.cluster();
  const disconnected = context.disconnected();
  const members = [...cluster.nodes.values()];
  const running = members.filter(
    ({ peer, claim }) =>
      !disconnected.includes(peer) && !(claim.type === 'none' && claim.cause === 'store-down'),
  );
  const hasTold = (node: NodeView): boolean =>
    running.includes(node) && isCredibleClaim(node.claim) && hasListed(context, node.peer, version);
  const untold = members.filter((node) => isStoring(node.role) && !hasTold(node));
  const isOpen =
    mayExist(head.pin, running, cluster) || untold.some((node) => running.includes(node));
  const credible = running.filter(({ claim }) => isCredibleClaim(claim));
  const states = (yield* traceStates(context, credible, name))
    .filter(({ succession }) => lineOf(succession.head) === lineOf(head))
    .map(({ state, succession: { origin, isPinned } }) => {
      return { ...state, isOwn: origin === 'own', isPinned };
    })
    .slice(0, lastStatesMax);
  if (isOpen) return { state: 'unknown', states };
  return { state: untold.length > 0 ? 'absent' : 'lost', states };
}

/** Asks the holders of a version, and so never answers from the reports of a node that has died. */
export function* survivorsOf(
  context: LeaderContext,
  question: Survivors,
): Procedure<SurvivorsAnswer> {
  const { runtime } = context;
  const endMs = runtime.nowMs() + question.waitMs;
  for (;;) {
    const answer = yield* survivorsNow(context, question);
    if (answer.state !== 'unknown' || runtime.nowMs() >= endMs) return answer;
    yield* runtime.sleep(pollMs);
  }
}
