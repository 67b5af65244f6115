/**
 * Timeouts per daemon type. Most daemons need only seconds. A Filecoin node can take minutes to
 * start, to answer while busy and to close its store.
 */
import type { Ms } from '#base/brand.ts';

export interface DaemonTimeouts {
  /** A running daemon may be silent for at least this long before it counts as hung. */
  readonly silentMs: Ms;
  /** A start that neither gets ready nor makes progress for so long has failed. */
  readonly readyMs: Ms;
  /** Time from SIGTERM to SIGKILL. An unresponsive daemon gets a quarter of it. */
  readonly stopMs: Ms;
  /** Interval at which SIGTERM is repeated, for a daemon that can miss one; null: sent once. */
  readonly signalEveryMs: Ms | null;
}

const usual: DaemonTimeouts = { silentMs: 0, readyMs: 90_000, stopMs: 6000, signalEveryMs: null };

/** The longest `stopMs` of any daemon. The agent and its service manager wait that long, too. */
export const filecoinStopMs: Ms = 300_000;

/** A process that never answered has no work to finish, so it gets no more than the usual time. */
export const unansweredStopMs: Ms = usual.stopMs;

export const timeoutsOf = ({
  timeouts,
}: {
  readonly timeouts?: Partial<DaemonTimeouts>;
}): DaemonTimeouts => ({
  ...usual,
  ...timeouts,
});
