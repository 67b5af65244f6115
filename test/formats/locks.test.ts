/** The recording of locks and of a shared join token is read. */
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { lockEpochRow, lockRows } from '#base/wire/fleet/lock.ts';
import type { RowKind } from '#base/wire/row.ts';
import { sharedTokenRows } from '#base/wire/trust/shared-token.ts';
import { queries } from '#cluster/catalog/queries.ts';
import { shownLock } from '#fleet/locks/rows.ts';
import { createBench, epoch } from '../unit/cluster/catalog/log-writer.ts';
import { readJson } from './readers.ts';

test('locks-1 opens from its snapshot', () => {
  const file = join(import.meta.dirname, '../fixtures/formats/locks-1/locks.json');
  const { chunks } = readJson(file) as { chunks: string[] };
  const { catalog, db } = createBench();
  catalog.restore(chunks.map((chunk) => Buffer.from(chunk, 'base64')));
  const read = <T>(kind: RowKind<T>, id: string) =>
    kind.read(queries['index.get'](db, kind.at(id)));
  expect(
    ['running', 'ended'].flatMap((name) => read(lockRows, name) ?? []).map(shownLock),
  ).toMatchObject([
    { fence: 2e12 + 3, node: 'm1', ttlMs: 15_000, heldUntil: null },
    { fence: 2e12 + 4, heldUntil: '2033-05-18T03:33:20.000Z' },
  ]);
  expect(read(lockEpochRow, '')?.value).toEqual({ id: epoch });
  expect(read(sharedTokenRows, '0'.repeat(16))?.value).toEqual({
    usedBy: ['w1', 'w2'],
    isRevoked: true,
  });
});
