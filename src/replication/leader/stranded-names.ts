/**
 * Says what is left of a name's edits if no running node has their last version: the states that
 * nodes report, and those that the leader has pinned since (stranded-pins.ts). A plain rollback
 * reaches the newest one. It does not reach a *detached* state, which a move has left or which may
 * belong to a removed name. Nothing rolls back by itself, since the absent holders may return.
 */
import type { LogIndex, Ms, PeerId } from '#base/brand.ts';
import {
  lastStatesMax,
  type NameLag,
  type Summary,
  type Survivors,
  type SurvivorsAnswer,
} from '#base/wire/cluster/node-message.ts';
import type { StateOrigin } from '#cluster/catalog/names/name-lineage.ts';
import type { NameHead, Succession } from '#cluster/catalog/names/query-name-heads.ts';
import type { StrandedPin } from '#cluster/catalog/names/query-stranded.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import type { Procedure } from '../machine/runtime.ts';
import { copyStateOf, isChecking, isCredibleClaim, isVerified } from '../plan/copy-state.ts';
import { isStoring, type NodeView } from '../plan/observed.ts';
import type { Cluster } from '../plan/pin-copies.ts';
import type { LeaderContext } from './api.ts';
import { createNamePositions, crediblePeersOf, lineOf } from './name-positions.ts';

const pollMs: Ms = 200;

interface ReportedState extends NameLag {
  readonly node: string;
}

export interface TracedState {
  readonly peer: PeerId;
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
        traced.push({ peer, state: { ...lag, node }, succession });
    }
  }
  return traced.sort((a, b) => b.state.index - a.state.index);
}

const isDetached = (head: NameHead | null, origin: StateOrigin): boolean =>
  head === null || head.isLeft === true || !head.isEdited || origin !== 'own';

/** Whether the node's reports list all its last states, as of this entry or a later one. */
export function hasListed({ observed }: LeaderContext, peer: PeerId, index: LogIndex): boolean {
  const { lags = [], lagsThrough = Infinity } = observed.node(peer) ?? {};
  return lagsThrough >= index && lags.length < lastStatesMax;
}

/** A node that has yet to report on the state may have it. */
export const mayExist = (pin: PinRecord, nodes: readonly NodeView[], cluster: Cluster): boolean =>
  nodes.some((node) => {
    const state = copyStateOf(pin, node, cluster);
    return isVerified(state) || isChecking(state, '');
  });

/** Whether the node's reports show if it has a copy. */
export function hasReportedOn({ version, allocation }: PinRecord, { claim }: NodeView): boolean {
  if (claim.type === 'vouching') return claim.through >= Math.max(version, allocation.version);
  return claim.type === 'listing';
}

/** The state with one of the nodes that has it; null if none does. */
function located(
  { state: { name, cid, index }, holds: { pin } }: StrandedPin,
  nodes: readonly NodeView[],
  cluster: Cluster,
): ReportedState | null {
  const holder = nodes.find((node) => pin && isVerified(copyStateOf(pin, node, cluster)));
  return holder === undefined ? null : { name, cid, index, node: holder.name };
}

export type StrandedLists = Pick<Summary, 'stranded' | 'detached'>;

/** Of the states that a plain rollback reaches, only the newest of each name is listed. */
export function listStranded(all: readonly StrandedPin[], cluster: Cluster): StrandedLists {
  const nodes = [...cluster.nodes.values()];
  const newest = new Map<string, ReportedState>();
  const detached: ReportedState[] = [];
  for (const one of all) {
    const { origin, isRestored, runEnd, successors } = one;
    const isSucceeded = isRestored || successors.some(({ pin }) => mayExist(pin, nodes, cluster));
    const state = isSucceeded || origin === 'removed' ? null : located(one, nodes, cluster);
    if (state === null) continue;
    if (isDetached(runEnd, origin)) detached.push(state);
    else if (!newest.has(state.name)) newest.set(state.name, state);
  }
  return {
    ...(newest.size > 0 && { stranded: [...newest.values()].slice(0, lastStatesMax) }),
    ...(detached.length > 0 && { detached: detached.slice(0, lastStatesMax) }),
  };
}

/**
 * The states that `head` succeeds, newest first. `isComplete` is false while these nodes have yet
 * to report on the pin of one.
 */
function* statesBefore(
  context: LeaderContext,
  head: NameHead,
  nodes: readonly NodeView[],
): Procedure<{ states: SurvivorsAnswer['states']; isComplete: boolean }> {
  const { name } = head;
  // A state leaves its node's report only after its pin is made, so the pins are read second.
  const leased = (yield* traceStates(context, nodes, name))
    .filter(({ succession }) => lineOf(succession.head) === lineOf(head))
    .map(({ state, succession: { origin, isStranded } }) => {
      return { ...state, isOwn: origin === 'own', isPinned: isStranded };
    });
  const stranded = yield* context.query('names.stranded', { name });
  const cluster = context.cluster();
  const now = nodes.flatMap(({ peer }) => cluster.nodes.get(peer) ?? []);
  const states = [...leased];
  let isComplete = true;
  for (const one of stranded) {
    const { holds, runEnd, origin } = one;
    const { cid, pin } = holds;
    if (pin === null || runEnd === null || lineOf(runEnd) !== lineOf(head)) continue;
    if (leased.some((state) => state.cid === cid)) continue;
    const state = located(one, now, cluster);
    if (state === null) isComplete &&= now.every((node) => hasReportedOn(pin, node));
    else states.push({ ...state, isOwn: origin === 'own', isPinned: true });
  }
  return { states: states.sort((a, b) => b.index - a.index).slice(0, lastStatesMax), isComplete };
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
  const { states, isComplete } = yield* statesBefore(context, head, credible);
  if (isOpen || !isComplete) return { state: 'unknown', states };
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
