/** Ranking with the real embedding model, on a model-labelled set of queries for one known file. */
import { readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { indexSchema } from '#cluster/config/search-schema.ts';
import { createEmbedder } from '#search/embed/embedder.ts';
import { collectionOf, idOf, putRow } from '#search/plan/rows.ts';
import { bytesOfVector } from '#search/plan/vectors.ts';
import { cidOf, pin } from '../../cluster/catalog/log-writer.ts';
import { setUp } from './index-fixture.ts';

const rows = readFileSync(
  join(import.meta.dirname, '../../../fixtures/search/known-files.txt'),
  'utf8',
)
  .split('\n')
  .filter((line) => line !== '' && !line.startsWith('#'))
  .map((line) => line.split(' | '));
const nonsense = [
  'xqzvb',
  'asdfghjkl',
  'flurp wibbet',
  'zzkqj vvrpt mmxo',
  'blorptastic',
  'ERR-99999',
];

test('the default mode finds a known file first 95 times in 100, and nothing for nonsense', async () => {
  const embedder = createEmbedder(indexSchema.parse({}), tmpdir());
  onTestFinished(embedder.stop);
  const model = embedder.model ?? '';
  const embed = async (text: string) => (await embedder.embed([text]))[0] as Float32Array;
  const { write, files } = setUp();
  const cid = cidOf(1);
  await write(pin(cid));
  for (const [number, [path = '', body = '']] of rows.entries()) {
    const file = { path, mediaType: 'text/plain' };
    const vectorBase64 = bytesOfVector(await embed(body)).toString('base64');
    await write(
      putRow('file', idOf(cid, number), { ...file, bytes: body.length }),
      putRow('text', idOf(cid, number, 0), { ...file, body }),
      putRow('vector', idOf(cid, number, 0, 0), {
        ...file,
        collection: collectionOf(model),
        start: 0,
        vectorBase64,
      }),
    );
  }
  const first = async (words: string) => {
    const meaning = { model, vector: await embed(words), similarityMin: embedder.similarityMin };
    return (await files(words, {}, meaning)).hits[0]?.path;
  };
  const queries = rows.flatMap(([path, , ...all]) => all.map((words) => ({ path, words })));
  const missed: string[] = [];
  for (const { path, words } of queries) if ((await first(words)) !== path) missed.push(words);
  console.info(`${queries.length - missed.length} of ${queries.length} first; missed:`, missed);
  expect(queries).toHaveLength(100);
  expect(missed.length).toBeLessThanOrEqual(5);
  for (const words of nonsense) expect(await first(words), words).toBeUndefined();
});
