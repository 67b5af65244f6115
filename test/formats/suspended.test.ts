/** What a recorded restore has suspended stays closed. */
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { queries } from '#cluster/catalog/queries.ts';
import { createTestAgent } from '../unit/api/http/test-agent.ts';
import { createBench } from '../unit/cluster/catalog/log-writer.ts';
import { readJson } from './readers.ts';

test('suspended-1 opens nothing, and lists one of each kind', async () => {
  const file = join(import.meta.dirname, '../fixtures/formats/suspended-1/suspended.json');
  const { cid, token, chunks } = readJson(file) as { cid: string; token: string; chunks: string[] };
  const bench = createBench();
  bench.catalog.restore(chunks.map((chunk) => Buffer.from(chunk, 'base64')));
  const kinds = queries['suspended.list'](bench.db, { wallMs: 0 }).map(({ kind }) => kind);
  expect(kinds).toEqual(['name', 'pin', 'share', 'token']);
  expect(queries['public.list'](bench.db, {})).toMatchObject({ names: [], pins: [] });
  expect(queries['names.get'](bench.db, { name: 'site' })?.settings).toMatchObject({
    suspendedCid: cid,
    noIndex: true,
  });
  const { tokens } = createTestAgent({ bench }).access;
  await expect(tokens.verify(token, false)).rejects.toThrow('is suspended');
});
