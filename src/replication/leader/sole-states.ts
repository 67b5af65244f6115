/**
 * Finds, for one question on stopping a node, its last states that nothing would replace: no
 * staying node has their successor. They have no pin, so the rules for pins don't see them.
 */
import type { Ms, PeerId } from '../../base/brand.ts';
import type { SoleState } from '../../prediction/objections.ts';
import type { Procedure } from '../machine/runtime.ts';
import { copyStateOf, isVerified } from '../plan/copy-state.ts';
import type { NodeView } from '../plan/observed.ts';
import type { LeaderContext } from './api.ts';
import { createNamePositions } from './name-positions.ts';
import { hasListed, isDetached, traceStates } from './stranded-names.ts';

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

export function* locateSuccessors(context: LeaderContext, own: NodeView): Procedure<SoleStates> {
  const traced = (yield* traceStates(context, [own])).filter((one) => !one.succession.isPinned);
  const positions = createNamePositions(context);
  yield* positions.refresh(traced.map(({ succession }) => succession.head));
  return (staying) => {
    const cluster = context.cluster();
    const peers: ReadonlySet<PeerId> = new Set(staying.map(({ peer }) => peer));
    return traced.flatMap(({ state: { name, cid }, succession }) => {
      const { head } = succession;
      const isReplaced =
        positions.of(head, peers).length > 0 ||
        staying.some((node) => isVerified(copyStateOf(head.pin, node, cluster)));
      return isReplaced ? [] : { name, cid, isDetached: isDetached(succession) };
    });
  };
}
