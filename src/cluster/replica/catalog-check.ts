/**
 * Reads the whole catalog from time to time. A start does that only for a small one, and SQLite
 * answers from a damaged file without an error.
 */
import type { Ms } from '#base/brand.ts';
import type { CatalogStore } from '../log/api.ts';

/** The first check leaves the disk to the start. */
const firstAfterMs: Ms = 600_000;
/** The pause after a check is at least this multiple of its duration. */
const pauseFactor = 20;
/** The longest delay that a timer takes. */
const timerMsMax: Ms = 2 ** 31 - 1;

/** Returns the function that ends the checks. */
export function startCatalogChecks(
  catalog: Pick<CatalogStore, 'verify'>,
  { periodMs, onFailure }: { periodMs: Ms; onFailure: (text: string, error: unknown) => void },
): () => void {
  let timer: NodeJS.Timeout | null = setTimeout(check, Math.min(periodMs, firstAfterMs));

  async function check(): Promise<void> {
    const begunMs = performance.now();
    await catalog.verify().catch((error: unknown) => {
      if (timer !== null) onFailure('the catalog did not pass its check', error);
    });
    const pauseMs = Math.max(periodMs, pauseFactor * (performance.now() - begunMs));
    if (timer !== null) timer = setTimeout(check, Math.min(pauseMs, timerMsMax));
  }

  return () => {
    clearTimeout(timer ?? undefined);
    timer = null;
  };
}
