/** What the agent and its clients say to each other about reads that can't be confirmed. */

/** With this in its header `Prefer`, such a read is answered from the node's own copy. */
export const stalePreference = 'stale-if-error';

/** Ends the refusal of such a read. */
export const staleAdvice = '. To read that copy anyway, use --stale or consistency=local';
