/** Finds the version to which this node returns if the trial of its update fails. */
import { readState, trialVariable } from './state.ts';

const firstVersion = '0.1.0';

/** The returned function gives null once this process can no longer be rolled back. */
export function createFallback(dataFolder: string): () => string | null {
  let isSettled = false;

  function read(): string | null {
    try {
      return readState(dataFolder)?.attempt?.from ?? null;
    } catch {
      // Without a readable state there are no further updates. The agent reports that elsewhere.
      return process.env[trialVariable] === 'tried' ? firstVersion : null;
    }
  }

  return () => {
    const fallback = isSettled ? null : read();
    isSettled = fallback === null;
    return fallback;
  };
}
