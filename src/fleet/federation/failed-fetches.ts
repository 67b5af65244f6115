/**
 * Reads from a managed peer's output whether it fails to fetch the changes that others announce.
 * Its API does not tell, and its own writes keep its pin count moving meanwhile.
 */
import type { Ms } from '#base/brand.ts';
import type { DaemonType } from '#base/wire/enums.ts';
import type { DaemonView } from '#daemons/api.ts';
import type { OutputLog } from '#daemons/output-log.ts';

const linesMax = 4000;
const failurePattern = /error processing new head: error getting root delta priority/;
/** A fetch times out after two minutes, and the next one begins at once. */
const repeatedMsMax: Ms = 150_000;

type Peer = Pick<DaemonView, 'type' | 'pid'>;

interface Reading {
  readonly pid: number | null;
  readonly cursor: string;
  readonly failedAtMs: Ms;
}

export interface FailedFetches {
  /** Reads the new lines. Those from before the first read of a process don't count. */
  read(peer: Peer, output: OutputLog): Promise<void>;
  isFailing(peer: Peer): boolean;
}

export function createFailedFetches(nowMs: () => Ms): FailedFetches {
  const readings = new Map<DaemonType, Reading>();

  return {
    read: async ({ type, pid }, output) => {
      const last = readings.get(type);
      if (last?.pid !== pid) {
        const { cursor } = await output.tail(1);
        readings.set(type, { pid, cursor, failedAtMs: Number.NEGATIVE_INFINITY });
        return;
      }
      const { lines, cursor } = await output.after(last.cursor, linesMax);
      const hasFailed = lines.some((line) => failurePattern.test(line));
      readings.set(type, { pid, cursor, failedAtMs: hasFailed ? nowMs() : last.failedAtMs });
    },
    isFailing: ({ type, pid }) => {
      const last = readings.get(type);
      return last?.pid === pid && nowMs() - last.failedAtMs < repeatedMsMax;
    },
  };
}
