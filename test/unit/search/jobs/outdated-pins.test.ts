import { expect, test } from 'vitest';
import { createOutdatedPins } from '#search/jobs/outdated-pins.ts';
import type { RowReader } from '#search/jobs/row-reader.ts';
import { indexerVersion } from '#search/plan/rows.ts';

test('pins of an earlier release are queued, and the rows that it left behind are removed', async () => {
  const rows = Object.entries({
    '$bw/pin/new': { indexer: indexerVersion, hasText: true, isPacked: true },
    '$bw/pin/old': { indexer: 1, hasText: true },
    '$bw/pin/queued': { indexer: 1, hasText: true },
    '$bw/queue/queued': { rebuild: true },
    '$bw/textless/gone/000000': {},
    '$bw/textless/new/000000': {},
  }).map(([key, value]) => ({ key, value, version: 1 }));
  const reader = {
    list: async (kind: string) => ({
      entries: rows.filter(({ key }) => key.startsWith(`$bw/${kind}/`)),
      next: null,
    }),
    rows: async (kind: string, ids: string[]) =>
      ids.map((id) => rows.find(({ key }) => key === `$bw/${kind}/${id}`) ?? null),
  };
  const outdated = createOutdatedPins(reader as unknown as RowReader);
  const proposed: unknown[] = [];
  // The first proposal is refused.
  while (!outdated.isDone())
    await outdated.next(async (commands) => proposed.push(...commands) > 1);
  const request = { type: 'index.put', key: '$bw/queue/old', expectedVersion: 0 };
  expect(proposed).toMatchObject([
    request,
    request,
    { type: 'index.rm', key: '$bw/textless/gone/000000' },
  ]);
});
