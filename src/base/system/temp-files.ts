/**
 * Removes temporary files after some work, also on failure or on a signal. Backups and restores
 * handle keys and tokens, which must not be left behind.
 */
import { rmSync } from 'node:fs';

const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/** `path`, a file or a folder, is gone afterwards, unless the work gave it another name. */
export async function withTempFiles<T>(path: string, work: () => Promise<T>): Promise<T> {
  // A write that is still running may block the removal briefly.
  const remove = () => rmSync(path, { recursive: true, force: true, maxRetries: 5 });
  const unwatch = () => {
    for (const signal of signals) process.off(signal, end);
  };
  function end(signal: NodeJS.Signals): void {
    // Without a listener, a second signal would end the process during the removal.
    remove();
    unwatch();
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
