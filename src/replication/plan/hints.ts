/** Decides which holders of a pin to hurry or challenge. Hints change no allocation. */
import type { CidText, PeerId } from '../../base/brand.ts';
import type { Action } from './action.ts';
import type { CopyStates } from './copy-state.ts';
import type { PlanRules } from './observed.ts';

export type Hint = Extract<Action, { type: 'hurry' | 'challenge' }>;

export function hintsOf(states: CopyStates, rules: PlanRules): Hint[] {
  const { cid } = states.pin;
  const hints: Hint[] = [];
  const dueMs = states.verified.length > 1 ? rules.challengeAgeMs : rules.rereadAgeMs;
  for (const { peer, node, report } of states.copies) {
    if (node?.state !== 'alive' || report?.isAssumed) continue;
    if (report === null) hints.push(hurry(peer, cid, 'not-reported'));
    else if (report.state === 'failed') hints.push(hurry(peer, cid, 'copy-failed'));
    else if (report.state !== 'pinned') continue;
    else if (report.verifiedForMs === null) hints.push(challenge(peer, cid, 'unverified'));
    else if (report.verifiedForMs >= dueMs) hints.push(challenge(peer, cid, 'due-again'));
  }
  return hints;
}

const hurry = (peer: PeerId, cid: CidText, code: 'not-reported' | 'copy-failed'): Hint => ({
  type: 'hurry',
  peer,
  cid,
  reason: { code },
});

const challenge = (peer: PeerId, cid: CidText, code: 'unverified' | 'due-again'): Hint => ({
  type: 'challenge',
  peer,
  cid,
  reason: { code },
});
