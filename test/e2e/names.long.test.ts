/** Names on real agents: the commands, search, MCP, and the release of versions by a new leader. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Client } from '@modelcontextprotocol/client';
import { StdioClientTransport } from '@modelcontextprotocol/client/stdio';
import { expect, onTestFinished, test } from 'vitest';
import { createClient, type NameHistory } from '#api/client/index.ts';
import { createCluster } from './cluster.ts';
import { jsonOf, runCommand } from './command.ts';
import { fetchAsOwner } from './owner.ts';

const deadline = { timeout: 60_000, interval: 100 };

test('a name moves, rolls back, and releases its old version after a failover', async () => {
  const names = ['master-1', 'master-2', 'worker-1'];
  // The worker passes its searches on.
  const configOf = (name: string) => ({ index: { serve: name !== 'worker-1' } });
  const cluster = await createCluster({ names, configOf });
  onTestFinished(cluster.stop);
  cluster.startAll();
  await cluster.voters(3);
  await cluster.leader();
  const { url, data } = cluster.node('worker-1');
  const client = createClient({ urls: [url], token: cluster.token('worker-1') });
  onTestFinished(() => client.close());
  const run = (...words: string[]) => runCommand(cluster.program, [...words, '--data', data]);
  async function cli(...words: string[]): Promise<string> {
    const { exit, out, err } = await run(...words);
    expect(exit, err).toBe(0);
    return out;
  }
  async function add(text: string): Promise<string> {
    const folder = join(cluster.dir, 'site');
    mkdirSync(join(folder, 'docs'), { recursive: true });
    writeFileSync(join(folder, 'docs/a.txt'), text);
    return jsonOf<{ cid: string }>(await run('add', folder, '--min', '3', '--wait', '--json')).cid;
  }
  const found = async (more = {}): Promise<string[]> =>
    (await client.searchFiles({ q: 'walrus', mode: 'text', ...more })).hits.map(({ cid }) => cid);

  const first = await add('A walrus swims.');
  const second = await add('A walrus sleeps.');
  expect(await cli('name', 'set', 'site', first, '--if-version', '0')).toContain(`now ${first}`);
  expect(await cli('pin', 'rm', '@site')).toContain('stays pinned');
  expect((await run('name', 'set', 'site', second, '--if-version', '0')).err).toContain(
    'name site is at version',
  );
  await client.putName({ name: 'site', body: { cid: second } });
  await cli('get', '@site/docs/a.txt', '-o', join(cluster.dir, 'got'));
  expect(readFileSync(join(cluster.dir, 'got'), 'utf8')).toBe('A walrus sleeps.');
  await expect.poll(() => found({ allVersions: true }), deadline).toHaveLength(2);
  expect([await found(), await found({ in: first })]).toEqual([[second], [first]]);

  expect(await cli('name', 'diff', 'site')).toBe('changed  /docs/a.txt\n');

  expect(await cli('cat', '@site/docs/a.txt')).toBe('A walrus sleeps.');

  await cli('name', 'rollback', '@site');
  expect(await cli('search', 'walrus', '--in', '@site/docs')).toContain(`${first}/docs/a.txt`);
  expect(await found()).toEqual([first]);
  const mcp = new Client({ name: 'test', version: '1' });
  const args = [cluster.program, 'mcp', '--data', data];
  await mcp.connect(new StdioClientTransport({ command: process.execPath, args }));
  onTestFinished(() => mcp.close());
  const read = { name: 'get_content', arguments: { cid: '@site/docs', path: 'a.txt' } };
  expect((await mcp.callTool(read)).structuredContent).toMatchObject({ text: 'A walrus swims.' });

  // A part of the first version becomes a pin of its own, which the members supply.
  const { cid: part } = await client.putName({ name: 'site', body: { cid: '@site/docs' } });
  await client.putPin({ cid: '@site', body: { min: 2 } });
  await cluster.signal(await cluster.leader(), 'SIGKILL');
  await cluster.leader();
  await cli('name', 'set', 'site', part, '--keep', '1');
  const pinned = async () => (await client.listPins()).pins.map(({ cid }) => cid).sort();
  await expect.poll(pinned, deadline).toEqual([second, part].sort());
  expect(
    jsonOf<NameHistory>(await run('name', 'history', 'site', '--json')).versions,
  ).toMatchObject([{ cid: part }]);
  expect(await (await fetchAsOwner(`${url}/ipfs/@site/a.txt`)).text()).toBe('A walrus swims.');
  expect(await cli('name', 'ls')).toContain(part);
  expect(await cli('name', 'rm', 'site')).toBe('removed @site\n');
});
