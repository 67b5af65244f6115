/** Real agents index a new version of a name by its difference, and delete what no version has. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createCluster } from './cluster.ts';
import { runCommand } from './command.ts';
import { startEmbedder } from './embedder.ts';
import { fetchAsOwner } from './owner.ts';

const deadline = { timeout: 60_000, interval: 100 };

interface Answer {
  readonly cid: string;
  readonly hits: { cid: string; path: string }[];
  readonly entries: { value: { body: string } }[];
  readonly pending: number;
}

test('a version costs what changed, and a deleted file leaves the stored results', async () => {
  const embedder = await startEmbedder();
  const cluster = await createCluster({
    names: ['master-1', 'worker-1'],
    env: embedder.env,
    isLean: false,
  });
  onTestFinished(cluster.stop);
  cluster.startAll();
  await cluster.leader();
  const folder = join(cluster.dir, 'notes');
  async function cli(...words: string[]): Promise<void> {
    const env = { XDG_CACHE_HOME: join(cluster.dir, 'cache') };
    const data = ['--data', cluster.node('master-1').data];
    expect(await runCommand(cluster.program, [...words, ...data], { env })).toMatchObject({
      exit: 0,
    });
  }
  const get = async (path: string): Promise<Answer> =>
    (await fetchAsOwner(`${cluster.node('worker-1').url}/v1/${path}`)).json() as Promise<Answer>;
  const found = async (word: string) => (await get(`search?q=${word}&mode=text`)).hits;
  const stored = async (): Promise<string[]> =>
    (await get('index/content_metadata?limit=1000&prefix=$bw/text/')).entries.map(
      ({ value }) => value.body,
    );
  async function indexed(): Promise<void> {
    await expect.poll(async () => (await get('indexing')).pending, deadline).toBe(0);
  }

  mkdirSync(folder);
  for (let at = 0; at < 120; at++) writeFileSync(join(folder, `${at}.txt`), `first${at}x`);
  await cli('sync', folder, 'notes', '--keep', '1', '--wait');
  await expect.poll(() => embedder.texts.length, deadline).toBe(120);
  await indexed();
  writeFileSync(join(folder, '1.txt'), 'walrus');
  rmSync(join(folder, '2.txt'));
  await cli('sync', folder, 'notes', '--wait');
  await expect.poll(() => found('walrus'), deadline).toHaveLength(1);
  await expect.poll(stored, deadline).toHaveLength(119);
  await indexed();
  expect(embedder.texts.slice(120)).toEqual(['walrus']);
  expect(await stored()).not.toContain('first2x');
  const { cid } = await get('names/notes');
  expect(await found('first3x')).toMatchObject([{ cid, path: '3.txt' }]);
  expect([await found('first1x'), await found('first2x')]).toEqual([[], []]);
  expect(await get('search/text?cid=@notes&path=3.txt')).toMatchObject({ text: 'first3x' });

  await cli('name', 'rm', 'notes');
  await expect.poll(stored, deadline).toEqual([]);
});
