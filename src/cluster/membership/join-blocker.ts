/**
 * Holds the latest reason why this node has not joined. A node retries several times a second, and
 * early failures are normal when a whole cluster starts. So a failure is reported only once it has
 * lasted.
 */
import type { Ms } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { AgentError, type ErrorCode } from '#base/error.ts';

const quietMs: Ms = 3000;

/** Errors that waiting doesn't fix. */
export const hopeless = new Set<ErrorCode>([
  'conflict',
  'cluster-mismatch',
  'epoch-mismatch',
  'forbidden',
  'network-key-mismatch',
  'certificate-invalid',
  'certificate-revoked',
  'certificate-expired',
  'authority-retired',
  'role-not-certified',
]);

export interface JoinBlockerDeps {
  readonly clock: Clock;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface JoinBlocker {
  /** Records why an attempt failed. */
  met(what: string, why: string): void;
  over(): void;
  /** Why the latest attempt failed; null if there was none, or after `over`. */
  why(): string | null;
}

export function createJoinBlocker({ clock, onFailure }: JoinBlockerDeps): JoinBlocker {
  let newest: string | null = null;
  let quietSinceMs: Ms = 0;
  return {
    met: (what, why) => {
      const nowMs = clock.now().monoMs;
      if (newest === null) quietSinceMs = nowMs;
      newest = why;
      if (nowMs - quietSinceMs < quietMs) return;
      quietSinceMs = nowMs;
      onFailure(what, new AgentError('unavailable', why));
    },
    over: () => {
      newest = null;
    },
    why: () => newest,
  };
}
