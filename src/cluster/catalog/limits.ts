/**
 * The limits on everything in the catalog that grows with use. They are part of the state machine:
 * replicas with different limits would evict differently, so they change only with the schema
 * version.
 */
export const catalogLimits = {
  /** K: sequences kept with their results per session, and the most that may be in flight. */
  sessionSequencesMax: 1024,
  sessionsMax: 4096,
  /** Evicted sessions that are remembered as such. */
  sessionsClosedMax: 16_384,
  /** A session unused for more than this many log entries is evicted. */
  sessionEntriesMax: 1_000_000,
  idempotencyKeysMax: 65_536,
  idempotencyEntriesMax: 1_000_000,
  tombstonesMax: 262_144,
  ballotsMax: 1000,
  takeoversMax: 1000,
  tokensMax: 1024,
  /** Larger than the member limit, so that former members keep their generation for a while. */
  certificatesMax: 4096,
  /** Revocations are never dropped: beyond this another one is refused. */
  revocationsMax: 16_384,
  /** Signed revocations; one key may have several. Never dropped. */
  revocationStatementsMax: 16_384,
  /** CA successions and retirements; never dropped. */
  authorityStatementsMax: 1024,
  /** Old rows are swept whenever the log index is a multiple of this. */
  sweepEntries: 64,
};
export type CatalogLimits = Readonly<typeof catalogLimits>;
