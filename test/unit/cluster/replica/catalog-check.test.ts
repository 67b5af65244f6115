/** Damage that a periodic check finds in the catalog becomes a lasting finding with its file. */
import { afterEach, expect, test, vi } from 'vitest';
import { AgentError } from '#base/error.ts';
import { startCatalogChecks } from '#cluster/replica/catalog-check.ts';
import { createFileFindings } from '#fleet/status/file-findings.ts';

afterEach(() => vi.useRealTimers());

test('the catalog is checked soon after the start, then once per period', async () => {
  vi.useFakeTimers();
  const day = 86_400_000;
  const damage = new AgentError('damaged', '/data/catalog/catalog-1.sqlite: row 3 is missing');
  const verify = vi.fn().mockResolvedValueOnce(undefined).mockRejectedValueOnce(damage);
  const files = createFileFindings('/data', Date.now);
  const found = () =>
    files.of({ content: null, lacksCaKey: false, isCutOff: false, lastRefusal: null });
  const onFailure = (_: string, error: unknown) => files.note(error);
  const stop = startCatalogChecks({ verify }, { periodMs: day, onFailure });
  await vi.advanceTimersByTimeAsync(day);
  expect([verify.mock.calls.length, found()]).toEqual([1, []]);
  await vi.advanceTimersByTimeAsync(day);
  stop();
  await vi.advanceTimersByTimeAsync(7 * day);
  expect(verify).toHaveBeenCalledTimes(2);
  expect(found()).toEqual([
    { code: 'file-unusable', detail: 'catalog/catalog-1.sqlite: row 3 is missing' },
  ]);
});
