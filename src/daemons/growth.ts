/** Shows that a starting daemon works, on systems that don't tell a process's disk I/O. */
import type { Ms } from '#base/brand.ts';

/** Returns a value that changes with the size, or null. It never waits for a measurement. */
export function watchGrowth(
  measure: () => Promise<number>,
  everyMs: Ms,
): (nowMs: Ms) => string | null {
  let bytes: number | null = null;
  let dueMs: Ms = Number.NEGATIVE_INFINITY;

  async function update(nowMs: Ms): Promise<void> {
    dueMs = Number.POSITIVE_INFINITY;
    // The daemon may delete a folder that is being listed.
    bytes = await measure().catch(() => bytes);
    dueMs = nowMs + everyMs;
  }

  return (nowMs) => {
    if (nowMs >= dueMs) void update(nowMs);
    return bytes === null ? null : `stored ${bytes}`;
  };
}
