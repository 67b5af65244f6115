/** The codes of elections in words, for commands and the dashboard. An unknown code is quoted. */

const phrases = (table: Record<string, string>): ((code: string) => string) => {
  const known = new Map(Object.entries(table));
  return (code) => known.get(code) ?? `it reported "${code}"`;
};

/** Why a member did not win an election, or cannot lead now. */
export const whyNotText = phrases({
  lost: 'it did not get a majority',
  role: 'its role never leads',
  'not-a-voter': 'it has no vote',
  rank: 'the winner has a higher rank',
  'peer-id': "its rank is equal, and the winner's id sorts first",
  'asked-later': 'the winner asked for votes first',
  'handed-over': 'the previous leader chose the winner',
  log: 'it lacked log entries',
  behind: 'it had not applied the log',
  unreachable: 'it was not connected',
  silent: 'it did not answer in time',
  'veto-void': 'it objected to the winner, but did not campaign',
  'not-dialable': 'nobody can dial it',
  'another-leader': 'it follows another leader',
  'paused-after-resignation': 'it resigned moments ago',
  'store-not-writable': 'its disk refuses writes',
  'store-failed': 'its disk refuses writes',
  draining: 'it is draining',
  unhealthy: 'it is unhealthy',
  'disk-full': 'its disk is full',
  'content-gone': 'its content store does not run',
  'loop-stalls': 'its agent stalls',
  flapping: 'it keeps failing and returning',
  corrupt: "its log contradicts a leader's",
  'identity-clash': 'another machine runs with its key',
  version: 'its release is too old for the log',
});

/** Why a voter refused its vote. */
export const refusalText = phrases({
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

/** `state` is the member's state now: a ballot says nothing about a later failure. */
export function whyNotSentence(
  member: { readonly name: string; readonly state: string },
  { code, term, leader }: { readonly code: string; readonly term: number; readonly leader: string },
): string {
  if (code === 'won') return `${member.name} leads: it won term ${term}.`;
  const isDown = member.state === 'failed' || member.state === 'left';
  // It may have become a voter since.
  const then = code === 'not-a-voter' ? 'it had no vote in that election' : whyNotText(code);
  const why = isDown ? 'it is down' : then;
  return `${member.name} does not lead: ${why}. ${leader} leads in term ${term}.`;
}
