/** The codes of elections in words, for commands, events and the dashboard. */
import type { VoteCode } from '../wire/cluster/consensus-message.ts';
import { type CodeOf, phrasesOf } from './phrases.ts';

/** What keeps a node from leading now. */
const obstacles = {
  role: 'its role never leads',
  'not-a-voter': 'it has no vote',
  behind: 'it has not applied the log yet',
  'not-dialable': 'nobody can dial it',
  'paused-after-resignation': 'it resigned moments ago',
  'store-not-writable': 'its disk refuses writes',
  'store-failed': 'its disk refuses writes',
  'disk-stalled': 'its disk completes no write',
  'packets-lost': 'its links lose full-sized packets',
  draining: 'it is draining',
  unhealthy: 'it is unhealthy',
  'disk-full': 'its disk is full',
  'content-gone': 'its content store does not run',
  'loop-stalls': 'its agent has stalled recently',
  flapping: 'it keeps failing and returning',
  corrupt: "its log contradicts a leader's",
  'identity-clash': 'another machine runs with its key',
  version: 'its release is too old for the log',
} as const;
export type Obstacle = keyof typeof obstacles;

export const obstacleText = phrasesOf(obstacles);

/** A ballot records the obstacles of its moment, which may be over by now. */
const pastObstacles: Readonly<Record<Obstacle, string>> = {
  role: obstacles.role,
  'not-a-voter': 'it had no vote in the election',
  behind: 'it had not applied the log',
  'not-dialable': 'nobody could dial it during the election',
  'paused-after-resignation': 'it had just resigned',
  'store-not-writable': 'its disk refused writes during the election',
  'store-failed': 'its disk refused writes during the election',
  'disk-stalled': 'its disk completed no write during the election',
  'packets-lost': 'its links lost full-sized packets during the election',
  draining: 'it was draining during the election',
  unhealthy: 'it was unhealthy during the election',
  'disk-full': 'its disk was full during the election',
  'content-gone': 'its content store was down during the election',
  'loop-stalls': 'its agent had stalled shortly before the election',
  flapping: 'it had failed and returned repeatedly before the election',
  corrupt: "its log contradicted a leader's",
  'identity-clash': 'another machine ran with its key during the election',
  version: 'its release was too old for the log',
};

/** Why a member did not win an election. */
export const whyNotText = phrasesOf({
  ...pastObstacles,
  won: 'it won',
  lost: 'it did not get a majority',
  rank: 'the winner has a higher rank',
  'peer-id': "its rank is equal, and the winner's id sorts first",
  'asked-later': 'the winner asked for votes first',
  'handed-over': 'the previous leader chose the winner',
  log: 'it lacked log entries',
  unreachable: 'it was not connected during the election',
  silent: 'it did not answer in time',
  'veto-void': 'it objected to the winner, but did not campaign',
});

/** Why a voter refused its vote. */
export const voteRefusalText = phrasesOf<Exclude<VoteCode, 'granted'>>({
  promise: 'its promise to a leader was still running',
  leader: 'it was the leader',
  veto: 'it had priority by rank or id',
  log: 'its log was more up to date',
  voted: 'it had voted for another node',
  'stale-term': 'the term was over or taken',
  'not-a-voter': 'it has no vote',
  'not-a-candidate': 'the candidate may not lead',
  corrupt: "its log contradicts a leader's",
});

/** Why a node became a leader, candidate, follower or learner. */
export const stateReasonText = phrasesOf({
  ...obstacles,
  elected: 'it won the election',
  transfer: 'the previous leader hands over to it',
  takeover: 'it outranks the leader',
  'pre-vote-won': 'a majority would vote for it',
  'election-timeout': 'it has not heard from a leader in time',
  'leader-link-gone': 'its connection to the leader has closed',
  retry: 'its last attempt found no majority',
  veto: 'it has priority over another candidate',
  'log-completed': 'it has fetched the log entries that it lacked',
  'snapshot-received': 'it has caught up from a snapshot',
  snapshot: 'it has received a snapshot of a later term',
  'higher-term': 'another node is in a later term',
  'vote-request': 'another node has asked for its vote',
  'leader-heard': 'the leader has contacted this node',
  learned: 'another member has named the leader',
  configuration: 'the voters have changed',
  'no-majority-answers': 'a majority of the voters no longer answers it',
  'transfer-failed': 'its hand-over did not finish in time',
  stalled: 'its agent had stalled',
});
export type StateReason = CodeOf<typeof stateReasonText>;

/** Why a leader began or ceased to act. */
export const actingReasonText = phrasesOf({
  ...obstacles,
  lease: 'a majority of the voters has confirmed it',
  'not-leader': 'it no longer leads',
  'lease-dropped': 'it is handing over',
  'no-lease': 'a majority of the voters has not confirmed it in time',
  'older-promise-runs': "the previous leader's lease has not ended yet",
  'not-caught-up': 'it has not applied the log yet',
});
export type ActingReason = CodeOf<typeof actingReasonText>;

/** Why a takeover by rank did not happen. */
export const takeoverFailureText = phrasesOf({
  'another-leader': 'a third node was elected',
  'not-caught-up': 'it was not ready in time',
  'not-steady': 'it stopped answering steadily',
  paused: 'the cluster was paused',
});

/** `state` is the member's state now: a ballot says nothing about a later failure. */
export function whyNotSentence(
  member: { readonly name: string; readonly state: string },
  { code, term, leader }: { readonly code: string; readonly term: number; readonly leader: string },
): string {
  if (code === 'won') return `${member.name} leads: it won term ${term}.`;
  const isDown = member.state === 'failed' || member.state === 'left';
  const why = isDown ? 'it is down' : whyNotText(code);
  return `${member.name} does not lead: ${why}. ${leader} leads in term ${term}.`;
}
