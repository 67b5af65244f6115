/** Decides which holders of a pin to hurry. Hints change no allocation. */
import type { Action } from './action.ts';
import type { Copy, PinCopies } from './pin-copies.ts';

export type Hint = Extract<Action, { type: 'hurry' }>;

function codeOf({ state }: Copy): Hint['reason']['code'] | null {
  if (state.type === 'absent' && state.cause === null) return 'not-reported';
  return state.type === 'incomplete' && state.status.state === 'failed' ? 'copy-failed' : null;
}

export const hintsOf = ({ pin, copies }: PinCopies): Hint[] =>
  copies.flatMap((copy) => {
    const code = copy.node?.state === 'alive' ? codeOf(copy) : null;
    return code === null ? [] : { type: 'hurry', peer: copy.peer, cid: pin.cid, reason: { code } };
  });
