/**
 * Finds, for one question on stopping a node, its last states that nothing would replace: no
 * staying node has them or their successor. The rules for pins miss such a state until the leader
 * has pinned it (stranded-pins.ts), and also if that happens during the question.
 */
import type { Ms, PeerId } from '#base/brand.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import type { SoleState } from '#cluster/prediction/objections.ts';
import type { Procedure } from '../machine/runtime.ts';
import { copyStateOf, isVerified } from '../plan/copy-state.ts';
import type { NodeView } from '../plan/observed.ts';
import type { Cluster } from '../plan/pin-copies.ts';
import type { LeaderContext } from './api.ts';
import { createNamePositions } from './name-positions.ts';
import { hasListed, hasReportedOn, traceStates } from './stranded-names.ts';

/** The leader's counts show the death of a node after at most this time. */
const countedMs: Ms = 30_000;

/**
 * Whether the node may have last states that it has not reported, as it does just after its return.
 * One that can't apply the log never reports them. It may go for repair if no pin lacks copies.
 */
export function mayHideStates(context: LeaderContext, own: NodeView, isAnyShort: boolean): boolean {
  if (own.claim.type !== 'vouching') return false;
  if (hasListed(context, own.peer, own.steadySinceIndex ?? 0)) return false;
  return isAnyShort || own.steadyForMs < countedMs;
}

/** Judges by the members' states at the time of the call. */
export type SoleStates = (staying: readonly NodeView[]) => SoleState[];

function mayHold(pin: PinRecord, own: NodeView, cluster: Cluster): boolean {
  const { type } = copyStateOf(pin, own, cluster);
  return type === 'absent' ? !hasReportedOn(pin, own) : type !== 'incomplete';
}

export function* locateSuccessors(context: LeaderContext, own: NodeView): Procedure<SoleStates> {
  // A state leaves the node's report only after its pin is made, so the pins are read second.
  const traced = (yield* traceStates(context, [own])).filter((one) => !one.succession.isPinned);
  const stranded = yield* context.query('names.stranded', {});
  const positions = createNamePositions(context);
  yield* positions.refresh(traced.map(({ succession }) => succession.head));
  return (staying) => {
    const cluster = context.cluster();
    const peers: ReadonlySet<PeerId> = new Set(staying.map(({ peer }) => peer));
    const stays = (pin: PinRecord): boolean =>
      staying.some((node) => isVerified(copyStateOf(pin, node, cluster)));
    const leased = traced.flatMap(({ state: { name, cid }, succession: { head } }) => {
      const isReplaced = positions.of(head, peers).length > 0 || stays(head.pin);
      return isReplaced ? [] : { name, cid };
    });
    const pinned = stranded.flatMap(({ state: { name, cid }, holds: { pin }, origin }) => {
      const isSole =
        pin !== null && origin !== 'removed' && mayHold(pin, own, cluster) && !stays(pin);
      const isListed = leased.some((one) => one.cid === cid);
      return isSole && !isListed ? { name, cid } : [];
    });
    return [...leased, ...pinned];
  };
}
