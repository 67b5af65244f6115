/** Single nodes whose data the releases 0.2.0 to 0.4.0 have left in a state that needs work. */
import { readFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { startEmbedder } from '../e2e/embedder.ts';
import { fetchAsOwner } from '../e2e/owner.ts';
import { blocksOf, storedBlocks } from '../e2e/stored-blocks.ts';
import { first, openRecording, patience } from './recorded-clusters.ts';

test.each([
  ['that went back from 0.4.0 to 0.3.0 keeps every block', 'listed-again-1', true],
  ['gets back the empty block that 0.4.0 has lost in its upgrade', 'lost-leaf-1', false],
])('a node %s', async (_, recording, wasWhole) => {
  const { cluster, facts, run } = await openRecording(recording);
  onTestFinished(cluster.stop);
  const { data, logFile } = cluster.node(first);
  const isWhole = () => facts.versions.every((cid) => blocksOf(cid, [storedBlocks(data)]) !== null);
  expect(isWhole()).toBe(wasWhole);
  cluster.start(first);
  await cluster.leader();
  await run('gc');
  for (const cid of facts.versions)
    await expect.poll(() => run('pin', 'status', cid), patience).toMatchObject({ verified: 1 });
  await run('gc');
  expect(isWhole()).toBe(true);
  for (const cid of facts.versions) await run('pin', 'verify', cid);
  expect(readFileSync(logFile, 'utf8')).not.toContain('is rebuilt from');
});

test('search results of 0.2.0 are found throughout, gain formats and leave the log', async () => {
  const { env, texts } = await startEmbedder();
  const { cluster, facts } = await openRecording('results-in-log-1', { env, isLean: false });
  onTestFinished(cluster.stop);
  cluster.start(first);
  await cluster.leader();
  type Answer = Record<'hits' | 'pins', { name: string }[]> & {
    pending: number;
    entries: { key: string; value: { path?: string; isPacked?: boolean } }[];
  };
  const get = async (path: string) =>
    (await (await fetchAsOwner(`${cluster.node(first).url}${path}`)).json()) as Answer;
  // The node builds its index anew, and a query waits for that for half of its timeout.
  const found = async (word: string) =>
    (await get(`/v1/search?q=${word}&mode=text&timeoutMs=60000`)).hits.map(({ name }) => name);
  const rows = async (type: string, kind: string) =>
    (await get(`/v1/index/${type}?limit=1000&prefix=$bw/${kind}/`)).entries;

  const answers = new Set<string>();
  async function isPacked(): Promise<boolean> {
    answers.add((await found('walrus')).join());
    const [marker] = await rows('content_metadata', 'pin');
    return (await get('/v1/indexing')).pending === 0 && marker?.value.isPacked === true;
  }
  await expect.poll(isPacked, patience).toBe(true);
  expect([...answers, ...(await found('walrus'))]).toEqual(['a.pdf', 'a.pdf']);
  expect([await found('flamingo'), await found('osprey')]).toEqual([['a.docx'], ['ja.pdf']]);
  const now = [
    ...(await rows('content_metadata', 'text')),
    ...(await rows('embeddings', 'vector')),
  ];
  const kept = now.filter(({ value }) => value.path === 'a.pdf' || value.path === 'long.txt');
  expect(kept.map(({ key, value }) => ({ key, value }))).toEqual(facts.rows);
  expect(texts.filter((text) => /narwhal/i.test(text))).toEqual([]);
  expect(await rows('content_metadata', 'pack')).toHaveLength(2);
  expect((await get('/v1/pins')).pins).toHaveLength(1);
});
