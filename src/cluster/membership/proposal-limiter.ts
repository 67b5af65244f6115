/**
 * Limits how fast peers can fill the log. Even a peer without write access can report something new
 * about itself, which the cluster stores as an entry on every disk. So each peer has a token bucket
 * for each kind of entry: a burst, then one at a time. A peer that repeats its latest report gets
 * it in eventually.
 */
import { LRUCache } from 'lru-cache';
import type { Ms, PeerId } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { AgentError, asAgentError, type ErrorCode } from '#base/error.ts';

const atOnceMax = 10;
const periodMs: Ms = 10_000;
const accountsMax = 4096;

/** After these errors an entry may or may not exist. Any other refusal left none. */
const unsure = new Set<ErrorCode>(['outcome-unknown', 'session-expired', 'timeout', 'internal']);

export interface ProposalLimiterDeps {
  readonly clock: Pick<Clock, 'now'>;
  /** An entry was held back; `isNews` until the peer has been quiet for a while. */
  readonly onHeldBack: (peer: PeerId, what: string, isNews: boolean) => void;
}

export interface ProposalLimiter {
  /** Takes a token if this peer may cause an entry now. */
  take(peer: PeerId, what: string): boolean;
  /** Runs `propose` on this peer's behalf, or throws `overloaded`. */
  write<T>(peer: PeerId, what: string, propose: () => Promise<T>): Promise<T>;
}

interface Account {
  /** When the bucket is full again. */
  evenMs: Ms;
  reported: boolean;
}

export function createProposalLimiter({ clock, onHeldBack }: ProposalLimiterDeps): ProposalLimiter {
  const accounts = new LRUCache<string, Account>({ max: accountsMax });

  function accountOf(key: string, nowMs: Ms): Account {
    const known = accounts.get(key);
    const account =
      known !== undefined && known.evenMs > nowMs ? known : { evenMs: nowMs, reported: false };
    accounts.set(key, account);
    return account;
  }

  /** Takes a token and returns its account; null if the bucket is empty. */
  function charge(peer: PeerId, what: string): Account | null {
    const nowMs = clock.now().monoMs;
    const account = accountOf(`${what} ${peer}`, nowMs);
    if (account.evenMs - nowMs <= (atOnceMax - 1) * periodMs) {
      account.evenMs += periodMs;
      return account;
    }
    onHeldBack(peer, what, !account.reported);
    account.reported = true;
    return null;
  }

  return {
    take: (peer, what) => charge(peer, what) !== null,
    write: async (peer, what, propose) => {
      const account = charge(peer, what);
      if (account === null)
        throw new AgentError(
          'overloaded',
          `${what}: ${peer} is changing too often: it is limited to ${atOnceMax} log entries ` +
            `at once, then one every ${periodMs / 1000} s; try later`,
        );
      try {
        return await propose();
      } catch (thrown) {
        if (!unsure.has(asAgentError(thrown).code)) account.evenMs -= periodMs;
        throw thrown;
      }
    },
  };
}
