import { expect, onTestFinished, test, vi } from 'vitest';
import { AgentError } from '#base/error.ts';
import { createStoredFacts, type StoredFactsDeps } from '#fleet/status/stored-facts.ts';

function setUp() {
  const readMaintenance = vi.fn(async () => undefined);
  const facts = createStoredFacts({
    catalog: { appliedIndex: () => 1, query: async () => ({ value: { entries: [] } }) },
    monoMs: () => 0,
    indexing: async () => ({ indexed: 7 }),
    readMaintenance,
  } as unknown as StoredFactsDeps);
  return { facts, readMaintenance };
}

test('an agent that is starting does not blame its catalog', async () => {
  const { facts, readMaintenance } = setUp();
  readMaintenance.mockRejectedValueOnce(new AgentError('unavailable', 'not joined'));
  await expect(facts()).rejects.toThrow('not joined');
});

test('while the catalog hangs, the last facts stand with a warning, and only one read waits', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const { facts, readMaintenance } = setUp();
  const well = { indexing: { indexed: 7 }, warnings: [] };
  const outdated = { ...well, warnings: [{ code: 'catalog-unreadable' }] };
  expect(await facts()).toMatchObject(well);

  const hanging = Promise.withResolvers<undefined>();
  readMaintenance.mockReturnValueOnce(hanging.promise);
  const late = facts();
  await vi.advanceTimersByTimeAsync(3000);
  expect(await late).toMatchObject(outdated);
  expect(await facts()).toMatchObject(outdated);
  expect(readMaintenance).toHaveBeenCalledTimes(2);

  hanging.resolve(undefined);
  await vi.advanceTimersByTimeAsync(0);
  expect(await facts()).toMatchObject(well);
});
