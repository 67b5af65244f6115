/**
 * What keeps a node from joining. It asks again several times a second, and when a whole cluster
 * starts everybody is early: trouble is told when it lasts, and whoever asks hears the newest.
 */
import type { Ms } from '../../base/brand.ts';
import type { Clock } from '../../base/clock.ts';
import { AgentError, type ErrorCode } from '../../base/error.ts';

const quietMs: Ms = 3000;

/** Answers that waiting doesn't change. */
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
  /** `why` a try came to nothing. */
  met(what: string, why: string): void;
  over(): void;
  /** Why the newest try came to nothing; null: there was none, or it is over. */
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
