/** A name that moves more often than the guard against mass removals allows, on real agents. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { runProgram } from '../../../src/cli/program.ts';
import { cluster } from './cluster.ts';

const { url, data } = cluster.node('master-1');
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
  expect((await fetch(`${url}/v1/pins/${cids[109]}`)).status).toBe(404);
  const oldest = await fetch(`${url}/v1/content/${cids[110]}/a.txt`);
  expect(await oldest.text()).toBe('x'.repeat(111));
  expect((await json('name', 'rm', 'busy')).unpinned).toEqual(cids.slice(110).reverse());
});
