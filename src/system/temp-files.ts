/**
 * Files for the time of some work. What backups hold and restores make are keys and tokens, so
 * nothing of it stays behind: not when the work fails, nor when a signal ends the process.
 */
import { rmSync } from 'node:fs';

const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/** `path`, a file or a folder, is gone afterwards, unless the work gave it another name. */
export async function withTempFiles<T>(path: string, work: () => Promise<T>): Promise<T> {
  // What still writes there may hinder the removal for a moment.
  const remove = () => rmSync(path, { recursive: true, force: true, maxRetries: 5 });
  const unwatch = () => {
    for (const signal of signals) process.off(signal, end);
  };
  function end(signal: NodeJS.Signals): void {
    unwatch();
    remove();
    process.kill(process.pid, signal);
  }
  for (const signal of signals) process.on(signal, end);
  try {
    return await work();
  } finally {
    unwatch();
    remove();
  }
}
