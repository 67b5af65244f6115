/** The limit on a decoder's time gives the same verdict on a fast and on a slow machine. */
import { afterEach, expect, test, vi } from 'vitest';

afterEach(() => vi.restoreAllMocks());

test.for([0.01, 100])('on a machine that takes %d times as long', async (slowness) => {
  vi.resetModules();
  const { excessOf, runReference } = await import('./cost.ts');
  // Time passes only in the reference's calls, so that the test itself is not timed.
  let user = 0;
  vi.spyOn(JSON, 'parse').mockImplementation(() => {
    user += 1000 * slowness;
    return null;
  });
  vi.spyOn(process, 'threadCpuUsage').mockImplementation((before) => ({
    user: user - (before?.user ?? 0),
    system: 0,
  }));
  const references = (count: number) => (): void => {
    for (let i = 0; i < count; i++) runReference();
  };
  expect(await excessOf(references(15), 30_000)).toBeNull();
  expect(await excessOf(references(17), 30_000)).toBe(
    '30000 bytes took as long as 17.0 references',
  );
});
