import { expect, test } from 'vitest';
import { createStatusCache } from '#fleet/status/node-view.ts';
import type { StatusPage } from '#fleet/status/status-document.ts';

function setUp() {
  const now = { ms: 0, index: 1, acting: true, leaseMsRemaining: 300, builds: 0 };
  const status = createStatusCache({
    monoMs: () => now.ms,
    appliedIndex: () => now.index,
    election: () => ({ ...now, term: 1, state: 'leader', leader: 'a', cannotLeadReason: null }),
    build: async () => {
      now.builds += 1;
      return { election: { acting: now.acting } } as StatusPage;
    },
  });
  return { now, status };
}

test('requests share a document for 100 ms, with the current lease', async () => {
  const { now, status } = setUp();
  await Promise.all([status(), status()]);
  Object.assign(now, { ms: 99, leaseMsRemaining: 201 });
  expect((await status()).election).toEqual({ acting: true, leaseMsRemaining: 201 });
  expect(now.builds).toBe(1);
  now.ms = 100;
  await status();
  expect(now.builds).toBe(2);
});

test('a write and the end of the lease show at once', async () => {
  const { now, status } = setUp();
  await status();
  now.index = 2;
  await status();
  expect(now.builds).toBe(2);
  now.acting = false;
  expect((await status()).election.acting).toBe(false);
});
