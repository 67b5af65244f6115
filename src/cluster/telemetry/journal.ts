/** Gives the lines of the log their priorities in systemd's journal. */
import { fstatSync } from 'node:fs';

/** syslog's priorities, by pino's levels. */
const priorities: Readonly<Record<string, number>> = { 10: 7, 20: 7, 30: 6, 40: 4, 50: 3, 60: 2 };

/** The variable is inherited, so it counts only if it names this very stream. */
export function isJournal(fd: number, env: NodeJS.ProcessEnv): boolean {
  if (!env.JOURNAL_STREAM) return false;
  const { dev, ino } = fstatSync(fd, { bigint: true });
  return env.JOURNAL_STREAM === `${dev}:${ino}`;
}

/** The journal removes the prefix, so the message stays JSON. */
export function journalLine(json: string): string {
  const [, level = ''] = /^\{"level":(\d+)/.exec(json) ?? [];
  return `<${priorities[level] ?? 6}>${json}`;
}
