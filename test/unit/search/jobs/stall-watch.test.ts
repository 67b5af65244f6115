import { expect, test } from 'vitest';
import { createStallWatch, stallMs } from '#search/jobs/stall-watch.ts';

test('only a wait without a break is a stall, which names its latest cause', async () => {
  const world: { nowMs: number; cause: string | null } = { nowMs: 0, cause: null };
  const watch = createStallWatch(
    () => world.nowMs,
    async () => world.cause,
  );
  async function after(ms: number, cause: string | null) {
    world.nowMs += ms;
    world.cause = cause;
    await watch.check();
    return watch.findings();
  }
  expect(await after(0, 'down')).toEqual([]);
  expect(await after(stallMs - 1, null)).toEqual([]);
  expect(await after(1, 'down')).toEqual([]);
  expect(await after(stallMs, 'full')).toEqual([
    { code: 'indexing-stalled', detail: 'indexing waits: full' },
  ]);
  expect(await after(1, null)).toEqual([]);
});
