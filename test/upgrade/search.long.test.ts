/** A cluster of release 0.2.0 with indexed content is upgraded node by node. */
import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createCluster } from '../e2e/cluster.ts';
import { runCommand } from '../e2e/command.ts';
import { startEmbedder } from '../e2e/embedder.ts';
import { fetchAsOwner } from '../e2e/owner.ts';
import { programOfCommit, releasedCommits } from './releases.ts';

const names = ['master-1', 'master-2', 'master-3'];
const deadline = { timeout: 60_000, interval: 200 };

test('every node answers searches throughout, and old results gain formats and leave the log', async () => {
  const released = programOfCommit(releasedCommits['0.2.0']);
  const upgraded = new Set<string>();
  const embedder = await startEmbedder();
  const cluster = await createCluster({
    names,
    env: embedder.env,
    programOf: (name) => (upgraded.has(name) ? undefined : released),
  });
  onTestFinished(() => cluster.stop());
  cluster.startAll();
  await cluster.voters(3);
  await cluster.leader();
  const get = async (name: string, path: string) =>
    (await (await fetchAsOwner(`${cluster.node(name).url}${path}`)).json()) as Record<
      string,
      unknown
    >;
  // An upgraded node builds its index anew, and a query waits for that for half of its timeout.
  const search = async (name: string, word: string) => {
    const { hits, notice } = await get(name, `/v1/search?q=${word}&mode=text&timeoutMs=60000`);
    return { name, files: (hits as { name: string }[]).map((hit) => hit.name), notice };
  };
  const found = async (name: string, word: string) => (await search(name, word)).files;
  const folder = join(cluster.dir, 'files');
  for (const name of ['office-files-unsearched', 'pdf-cjk-no-text', 'mcp-hit-unreadable'])
    cpSync(join(import.meta.dirname, '../fixtures/search', name), folder, { recursive: true });
  writeFileSync(join(folder, 'long.txt'), 'A narwhal has one tusk. '.repeat(40));
  await runCommand(released, ['add', folder, '--data', cluster.node('master-1').data]);
  for (const name of names)
    await expect.poll(() => found(name, 'walrus'), deadline).toEqual(['a.pdf']);
  expect(await found('master-1', 'flamingo')).toEqual([]);
  const rows = async (name: string, type: string, kind: string) => {
    const { entries } = await get(name, `/v1/index/${type}?limit=1000&prefix=$bw/${kind}/`);
    return (entries as { key: string; value: { path?: string } }[]).map(({ key, value }) => ({
      key,
      value,
    }));
  };
  const unchanged = async () =>
    [
      ...(await rows('master-1', 'content_metadata', 'text')),
      ...(await rows('master-1', 'embeddings', 'vector')),
    ].filter(({ value }) => value.path === 'a.pdf' || value.path === 'long.txt');
  await expect.poll(unchanged, deadline).toHaveLength(4);
  const before = await unchanged();
  const timesEmbedded = () => embedder.texts.filter((text) => /walrus|narwhal/i.test(text)).length;
  const embedded = timesEmbedded();
  async function expectAnswers(): Promise<void> {
    for (const each of names) {
      const answer = await search(each, 'walrus');
      expect(answer.files, JSON.stringify(answer)).toEqual(['a.pdf']);
    }
  }

  for (const name of names) {
    expect(await rows(name, 'content_metadata', 'pack')).toEqual([]);
    await cluster.signal(name, 'SIGTERM');
    upgraded.add(name);
    cluster.start(name);
    await cluster.voters(3);
    await cluster.leader();
    await expectAnswers();
  }
  const isPacked = async (name: string): Promise<boolean> => {
    const [marker] = await rows(name, 'content_metadata', 'pin');
    const { pending } = await get(name, '/v1/indexing');
    return (
      pending === 0 &&
      marker !== undefined &&
      'isPacked' in marker.value &&
      marker.value.isPacked === true
    );
  };
  const endMs = performance.now() + deadline.timeout;
  for (const name of names)
    while (!(await isPacked(name))) {
      expect(performance.now(), 'the results have left the log').toBeLessThan(endMs);
      await expectAnswers();
    }
  await expectAnswers();
  expect(await found('master-2', 'flamingo')).toEqual(['a.docx']);
  expect(await found('master-1', 'osprey')).toEqual(['ja.pdf']);
  expect([await unchanged(), timesEmbedded()]).toEqual([before, embedded]);
  expect(await rows('master-3', 'content_metadata', 'pack')).toHaveLength(2);
  expect((await get('master-3', '/v1/pins')).pins).toHaveLength(1);
});
