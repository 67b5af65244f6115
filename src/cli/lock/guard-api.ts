/** What the command `lock` and its guard process tell each other. */
import type { Ms } from '#base/brand.ts';
import type { Timetable } from '#fleet/locks/rules/timetable.ts';
import type { Instant } from './instant.ts';

/** Both look at their deadlines this often. One long timer would sleep through a suspend. */
export const deadlinePollMs: Ms = 50;

/** The guard's first argument, as JSON. The job's words follow it. */
export interface GuardOrder extends Pick<Timetable, 'termMs' | 'killMs'> {
  /** When the last confirmed request was first sent. Each renewal is a message with a new one. */
  readonly sent: Instant;
  /** How long the job's other processes may outlast its main process. */
  readonly lingerMs: Ms;
  /** The name of the variable that marks the job's processes. */
  readonly mark: string;
}

/** The command asks this before each renewal, and the guard answers with the same word. */
export const awake = 'awake';

/** The guard sends this when the job's processes have ended, or `lingerMs` is over. */
export interface GuardReport {
  /** That of the main process, as a shell reports it. */
  readonly code: number;
  /** Whether the job had been told to end, because the lock was not renewed. */
  readonly hasLapsed: boolean;
  /** Names the processes that had outlasted `lingerMs`; empty if none had. */
  readonly ended: string;
  /** Why the job could not be started. */
  readonly error?: string;
}
