/** Which voters count, by what this node sees and by the leader's evidence. */
import { expect, test } from 'vitest';
import {
  type ConsensusFacts,
  electionFactsOf,
  type Sighting,
  type VoteEvidence,
} from '#cluster/prediction/votes.ts';

const nowMs = 100_000;
const well: Sighting = {
  isAlive: true,
  reported: [],
  alarms: [],
  isShutOut: false,
  refusal: null,
  seemsFit: true,
};
const inStep = {
  peer: 'b',
  match: 2000,
  lastAckMs: nowMs,
  rttMs: 1,
  cannotLead: null,
  steadySinceMs: 0,
  stuckSinceMs: null,
};
type Progress = Partial<ConsensusFacts['progress'][number]>;

/** How `a` judges `b`. It leads if it has progress. */
function voterB(
  sighting: Partial<Sighting>,
  progress?: Progress,
  more: Partial<VoteEvidence> = {},
) {
  const consensus = {
    id: 'a',
    state: progress ? 'leader' : 'follower',
    leader: progress ? 'a' : 'c',
    cannotLeadReason: null,
    commitIndex: 2000,
    configuration: {
      members: [
        { peerId: 'a', rank: 9, leads: true },
        { peerId: 'b', rank: 1, leads: false },
      ],
      voters: [...'abc'],
      outgoing: null,
    },
    progress: progress ? [{ ...inStep, ...progress }] : [],
  } as unknown as ConsensusFacts;
  const sightingOf = (peer: string) => (peer === 'b' ? { ...well, ...sighting } : well);
  const evidence = { consensus, nowMs, leaseMs: 1000, cuts: [], namedByLeader: [], sightingOf };
  return electionFactsOf({ ...evidence, ...more }).voters.find(({ peerId }) => peerId === 'b');
}

test.each<[Partial<Sighting>, string]>([
  [{}, 'counts'],
  [{ reported: ['draining', 'disk-low', 'packets-lost'] }, 'counts'],
  [{ refusal: 'certificate-missing' }, 'counts'],
  [{ isAlive: false }, 'none'],
  [{ alarms: ['identity-clash'] }, 'none'],
  [{ isShutOut: true }, 'none'],
  [{ refusal: 'certificate-revoked' }, 'none'],
  [{ refusal: 'certificate-expired' }, 'none'],
  [{ reported: ['corrupt'] }, 'none'],
  [{ reported: ['store-not-writable'] }, 'none'],
  [{ reported: ['disk-stalled'] }, 'none'],
  [{ reported: ['log-behind'] }, 'none'],
])('a voter that is seen with %j has the vote "%s"', (sighting, vote) => {
  expect(voterB(sighting)?.vote).toBe(vote);
  expect(voterB(sighting, {})?.vote).toBe(vote);
});

test.each<[Progress, string]>([
  [{ cannotLead: 'draining', steadySinceMs: null }, 'counts'],
  [{ stuckSinceMs: nowMs - 2999 }, 'counts'],
  [{ stuckSinceMs: nowMs - 3000 }, 'settles'],
  [{ stuckSinceMs: nowMs - 10_000 }, 'none'],
  [{ lastAckMs: nowMs - 1001 }, 'settles'],
  [{ lastAckMs: nowMs - 10_000 }, 'none'],
  [{ cannotLead: 'unheard' }, 'settles'],
  [{ steadySinceMs: nowMs - 10 }, 'settles'],
  [{ match: 900 }, 'settles'],
  [{ cannotLead: 'store-failed' }, 'none'],
  [{ cannotLead: 'disk-stalled' }, 'none'],
])('the leader gives a voter with %j the vote "%s"', (progress, vote) => {
  expect(voterB({}, progress)?.vote).toBe(vote);
});

test('a voter has the rank and the right to lead of its member record', () => {
  expect(voterB({})).toMatchObject({ rank: 1, leads: false });
});

test('a follower takes the word of the leader', () => {
  expect(voterB({}, undefined, { namedByLeader: ['b'] })?.vote).toBe('none');
});

test('a voter that is cut off from the leader keeps its vote for another leader', () => {
  const stuck = { stuckSinceMs: 0 };
  expect(voterB({}, stuck, { cuts: [['b', 'a']] })?.vote).toBe('settles');
  expect(voterB({}, stuck, { cuts: [['b', 'c']] })?.vote).toBe('none');
});

test("a voter's own word on its fitness overrides its health record", () => {
  expect(voterB({ seemsFit: false })?.isFit).toBe(false);
  expect(voterB({ seemsFit: false }, {})?.isFit).toBe(true);
  expect(voterB({}, { cannotLead: 'draining' })?.isFit).toBe(false);
});
