/** Finds the version to which this node returns if the trial of its update fails. */
import { AgentError } from '#base/error.ts';
import { isTooOld, oldestRelease, supports, upgradeAdvice } from '#base/wire/releases.ts';
import { readState, trialVariable } from './state.ts';

/**
 * The returned function gives null once this process can no longer be rolled back. Throws if the
 * release of a rollback could not read what this one stores.
 */
export function createFallback(dataFolder: string): () => string | null {
  let isSettled = false;

  function read(): string | null {
    try {
      return readState(dataFolder)?.attempt?.from ?? null;
    } catch {
      // Without a readable state there are no further updates. The agent reports that elsewhere.
      return process.env[trialVariable] === 'tried' ? oldestRelease : null;
    }
  }

  const first = read();
  if (isTooOld(first))
    throw new AgentError(
      'cluster-mismatch',
      `an automatic update can't come from release ${first}; ${upgradeAdvice}`,
    );

  return () => {
    const fallback = isSettled ? null : read();
    isSettled = fallback === null;
    return fallback;
  };
}

/**
 * Whether this process is a trial whose rollback would adopt its daemons, and needs their APIs
 * open. The start after a passed trial closes them.
 */
export const keepsDaemonsOpen = (fallback: string | null): boolean =>
  process.env[trialVariable] === 'tried' &&
  fallback !== null &&
  !supports(fallback, 'closed-daemons');
