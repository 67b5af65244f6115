import { expect, test } from 'vitest';
import { syncViewOf } from '#daemons/lotus/sync-status.ts';

test.each([
  [30, 'synced'],
  [-30, 'synced'],
  [3600, 'syncing'],
  [-3600, 'syncing'],
])('a head that is %i s old by this clock counts as %s', (ageS, status) => {
  const unknown = { activeSyncs: null, forestStatus: null, download: null, behind: null };
  const head = { height: 10, timestampS: 100_000 - ageS };
  expect(syncViewOf({ ...unknown, head, blockDelayS: 30, nowS: 100_000 }).status).toBe(status);
});

test.each([1, 5])(
  '%i syncs that a migration blocks near the head are work, but no progress',
  (count) => {
    const unknown = { forestStatus: null, download: null, behind: null };
    const activeSyncs = Array.from({ length: count }, (_, at) => ({
      stage: 3,
      height: 11 + at,
      targetHeight: 11 + at,
    }));
    const head = { height: 10, timestampS: 0 };
    const view = syncViewOf({ ...unknown, activeSyncs, head, blockDelayS: 30, nowS: 900 });
    expect(view).toMatchObject({ status: 'syncing', phase: 'downloading', progress: '10' });
  },
);
