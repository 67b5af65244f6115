/** Reports `indexing-stalled` once indexing has been blocked for five minutes. */
import type { Ms } from '#base/brand.ts';
import type { Finding } from '#cluster/health/rules/score.ts';

export interface StallWatch {
  check(): Promise<void>;
  /** The latest cause, once there has been one for `stallMs` without a break. */
  findings(): Finding[];
}

export const stallMs: Ms = 300_000;

/** `causeOf` says what holds up the work that waits, or null if nothing does. */
export function createStallWatch(
  nowMs: () => Ms,
  causeOf: () => Promise<string | null>,
): StallWatch {
  let held: { readonly sinceMs: Ms; readonly cause: string } | null = null;
  return {
    check: async () => {
      const cause = await causeOf();
      held = cause === null ? null : { sinceMs: held?.sinceMs ?? nowMs(), cause };
    },
    findings: () =>
      held !== null && nowMs() - held.sinceMs >= stallMs
        ? [{ code: 'indexing-stalled', detail: `indexing waits: ${held.cause}` }]
        : [],
  };
}
