/** What the leader needs to see of a voter to count on it. */

/** Entries that a peer may lack and still count as caught up. */
export const behindMax = 1024;

/** A voter that reports one of these reasons acknowledges no entries and grants no votes. */
const voteless: ReadonlySet<string> = new Set([
  'corrupt',
  'disk-stalled',
  'identity-clash',
  'store-failed',
  'store-not-writable',
]);

/** Whether this reported reason keeps a voter out of every quorum, though it answers heartbeats. */
export const isVoteless = (reason: string | null): boolean =>
  reason !== null && voteless.has(reason);
