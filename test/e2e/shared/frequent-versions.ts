/** Which versions stay of a name that changes often, on real agents. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { runProgram } from '#cli/program.ts';
import { fetchAsOwner } from '../owner.ts';
import { send } from '../requests.ts';
import { blocksOf, storedBlocks } from '../stored-blocks.ts';
import { cluster } from './cluster.ts';

const { url, data } = cluster.node('master-1');
const agent = () => ({ url, token: cluster.token('master-1') });
const deadline = { timeout: 60_000, interval: 100 };

/** Runs a command in this process, because a hundred starts would take most of the time. */
async function json(...words: string[]) {
  const said = { out: '', err: '' };
  const code = await runProgram([...words, '--data', data, '--json'], {
    out: (text) => {
      said.out += text;
    },
    err: (text) => {
      said.err += text;
    },
    watched: false,
    env: { XDG_CACHE_HOME: cluster.dir },
  });
  expect(code, said.err).toBe(0);
  return JSON.parse(said.out);
}

test('120 syncs leave the last ten versions, and a removal needs no confirmation', async () => {
  const folder = join(cluster.dir, 'busy');
  mkdirSync(folder);
  const kept = async () => (await json('name', 'history', 'busy')).versions.length;
  const cids: string[] = [];
  for (let count = 1; count <= 120; count++) {
    writeFileSync(join(folder, 'a.txt'), 'x'.repeat(count));
    cids.push((await json('sync', folder, 'busy')).cid);
    if (count % 60 === 0) await expect.poll(kept, deadline).toBe(10);
  }
  expect((await fetchAsOwner(`${url}/v1/pins/${cids[109]}`)).status).toBe(404);
  const oldest = await fetchAsOwner(`${url}/v1/content/${cids[110]}/a.txt`);
  expect(await oldest.text()).toBe('x'.repeat(111));
  expect((await json('name', 'rm', 'busy')).unpinned).toEqual(cids.slice(110).reverse());
});

test('a removal can be undone after more versions and more steps than a name keeps', async () => {
  const folder = join(cluster.dir, 'undo');
  mkdirSync(folder);
  const sync = async (text: string): Promise<string> => {
    writeFileSync(join(folder, 'notes.txt'), text);
    return (await json('sync', folder, 'undo')).cid;
  };
  const isPinned = async (cid: string) => (await send(agent(), `GET /v1/pins/${cid}`)).ok;
  writeFileSync(join(folder, 'thesis.txt'), 'five years');
  const before = new Map([['thesis.txt', await sync('first')]]);
  rmSync(join(folder, 'thesis.txt'));
  const needless = await sync('second');
  for (let count = 0; count < 10; count++) await sync(`saved ${count}`);
  await expect.poll(() => isPinned(needless), deadline).toBe(false);

  // The dashboard deletes with the same edit.
  const edit = async (change: object) =>
    String(
      (await send(agent(), 'POST /v1/names/undo/files', { body: { changes: [change] } })).json.cid,
    );
  let passed = '';
  for (let count = 0; count < 7; count++) {
    const path = `file-${count}`;
    before.set(path, await edit({ type: 'put', path, text: `five years ${count}` }));
    const cid = await edit({ type: 'remove', path });
    await edit({ type: 'put', path: 'notes.txt', text: cid });
    passed = await edit({ type: 'mkdir', path: `folder-${count}` });
  }
  await edit({ type: 'mkdir', path: 'last' });
  await expect.poll(() => isPinned(passed), deadline).toBe(false);
  await json('gc');
  const { versions } = await json('name', 'history', 'undo');
  for (const [path, cid] of before) {
    expect(versions, path).toContainEqual(expect.objectContaining({ cid }));
    expect(blocksOf(cid, [storedBlocks(data)]), path).not.toBeNull();
    expect((await send(agent(), `GET /v1/content/${cid}/${path}`)).text).toContain('five years');
  }
  await json('name', 'rm', 'undo');
});
