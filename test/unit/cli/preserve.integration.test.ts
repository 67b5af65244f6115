/** `--preserve` and `get` against the HTTP API on a real catalog and a real content engine. */
import { execFileSync } from 'node:child_process';
import {
  chmodSync,
  lstatSync,
  lutimesSync,
  mkdirSync,
  readdirSync,
  readlinkSync,
  rmSync,
  symlinkSync,
} from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { afterAll, expect, test } from 'vitest';
import { localTreeOf } from '#cli/local-tree.ts';
import { stampOf } from '#cli/sync/file-table.ts';
import { writeTar } from '#content/ipld/tar-folder.ts';
import { token } from '../api/http/test-agent.ts';
import { createEnginePlace } from '../content/engine-fixture.ts';
import { useNodes } from '../files/names/cluster.ts';
import { scratchHome } from './command-line.ts';

const nodeOf = useNodes();
const place = await createEnginePlace();
afterAll(() => place.close());
const { engine } = await place.openHere('preserve');

/** From `ipfs add -r --preserve-mode --preserve-mtime` of kubo 0.43, under the same profiles. */
const kubo = {
  'unixfs-v0-2015': 'QmcCDMgcZQ391z5wG8AdoM1o7bXsSr6e8kDNGH6hSCNKVn',
  'kubo-cidv1': 'bafybeieeubdtfuoqargtgflhitumalllvxhoqgmypve4qobmejg56nkiaq',
  'unixfs-v1-2025': 'bafybeiaryco3rxrhokvjigqwkhmfdig3hefbg4r3kx7qsth4e34u4z5jum',
  file: 'bafybeia2q7yfxrefqe7gpmv5dvb35zeaekrbqekdulc5fio7qzr4fzmky4',
  sharded: 'bafybeid7r3kf2mxqsdz74wbr45bj6wq44na2nlrwtqifzxo3gy7xtk6w2i',
};
const time = '1700000000.5';

async function setUp() {
  const node = nodeOf();
  const { agent } = node;
  const { home, write, run } = scratchHome();
  agent.engine = engine;
  agent.reads.block = (where) => engine.block(where, { timeoutMs: 1000 });
  const url = `http://127.0.0.1:${(await node.port.listen()).port}`;
  const cli = (...words: string[]) => run(words, { BELLWETHER_URL: url, BELLWETHER_TOKEN: token });
  async function json(...words: string[]) {
    const { code, out, err } = await cli(...words, '--json');
    expect(code, err).toBe(0);
    return JSON.parse(out);
  }
  const folder = join(home, 'd');
  write('d/a', 'hi\n');
  write('d/zero', '');
  write('d/sub/big', Buffer.alloc(1_200_000));
  mkdirSync(join(folder, 'empty'));
  symlinkSync('a', join(folder, 'l'));
  const modes = { a: 0o4750, zero: 0o644, 'sub/big': 0o644, sub: 0o755, empty: 0o700, '': 0o755 };
  for (const [path, mode] of Object.entries(modes)) chmodSync(join(folder, path), mode);
  for (const path of ['a', 'l', 'sub/big', 'sub', '']) lutimesSync(join(folder, path), 0, time);
  lutimesSync(join(folder, 'zero'), 0, 1_600_000_000);
  lutimesSync(join(folder, 'empty'), 0, '-1.25');
  const sync = (...flags: string[]) => json('sync', folder, 'site', '--preserve', ...flags);
  return { home, folder, url, write, cli, json, sync };
}

function described(path: string): string {
  const { mode, mtimeMs } = lstatSync(path);
  return `${mode.toString(8)} ${mtimeMs / 1000}`;
}

test('add and sync make the CIDs that kubo makes', async () => {
  const { folder, json, sync } = await setUp();
  for (const profile of ['unixfs-v0-2015', 'kubo-cidv1', 'unixfs-v1-2025'] as const)
    expect((await json('add', '--preserve', '--profile', profile, folder)).given).toBe(
      kubo[profile],
    );
  expect((await json('add', '--preserve', join(folder, 'a'))).cid).toBe(kubo.file);
  expect(await sync()).toMatchObject({ cid: kubo['unixfs-v1-2025'], files: 3 });
});

test('a sharded folder has its attributes in its root', async () => {
  const { home, json } = await setUp();
  const wide = join(home, 'wide');
  mkdirSync(wide);
  for (let i = 0; i < 1100; i++) {
    const link = join(wide, `${i}`.padStart(240, 'x'));
    symlinkSync('a', link);
    lutimesSync(link, 0, 1_700_000_000);
  }
  chmodSync(wide, 0o750);
  lutimesSync(wide, 0, 1_700_000_000);
  expect((await json('sync', '--preserve', wide, 'wide')).cid).toBe(kubo.sharded);
});

test('get restores modes, times and links, but no setuid bit', async () => {
  const { home, folder, json, sync } = await setUp();
  chmodSync(join(folder, 'sub'), 0o1777);
  await sync();
  const copy = join(home, 'copy');
  await json('get', '@site', '-o', copy);
  for (const path of ['', 'zero', 'empty', 'l', 'sub/big'])
    expect(described(join(copy, path)), path).toBe(described(join(folder, path)));
  expect(described(join(copy, 'a'))).toBe(`100750 ${time}`);
  expect(described(join(copy, 'sub'))).toBe(`40755 ${time}`);
  expect(readlinkSync(join(copy, 'l'))).toBe('a');
  await json('get', '@site/a', '-o', join(home, 'one'));
  expect(described(join(home, 'one'))).toBe(`100750 ${time}`);
});

test('the archive of a folder gives tar the attributes, without a setuid bit', async () => {
  const { url, sync } = await setUp();
  const headers = { authorization: `Bearer ${token}` };
  const answer = await fetch(`${url}/v1/content/${(await sync()).cid}`, { headers });
  const input = Buffer.from(await answer.arrayBuffer());
  const listing = execFileSync('tar', ['-tv', '--utc'], { input, encoding: 'utf8' });
  expect(listing).toMatch(/^-rwxr-x--- .* 2023-11-14 22:13 a$/m);
});

test('get changes nothing that a link points to', async () => {
  const { home, folder, write, json, sync } = await setUp();
  write('outside/kept', 'mine');
  const outside = join(home, 'outside');
  symlinkSync(outside, join(folder, 'away'));
  symlinkSync('../outside/kept', join(folder, 'up'));
  for (const link of ['away', 'up']) lutimesSync(join(folder, link), 0, 5);
  const state = () => [readdirSync(outside), described(outside), described(join(outside, 'kept'))];
  const before = state();
  await sync();
  await json('get', '@site', '-o', join(home, 'copy'));
  await json('get', '@site/up', '-o', join(home, 'link'));
  expect(readlinkSync(join(home, 'copy/away'))).toBe(outside);
  expect(described(join(home, 'link'))).toBe('120777 5');
  expect(state()).toEqual(before);
});

test('without the flag, modes and times do not count, and get leaves the usual ones', async () => {
  const { home, folder, write, json, sync } = await setUp();
  await sync();
  const { cid } = await json('sync', folder, 'site');
  chmodSync(join(folder, 'a'), 0o600);
  expect((await json('add', folder)).cid).toBe(cid);
  await json('get', cid, '-o', join(home, 'copy'));
  write('usual', '');
  expect(lstatSync(join(home, 'copy/a')).mode).toBe(lstatSync(join(home, 'usual')).mode);
});

test('a sync names the files, links and folders whose attributes have changed', async () => {
  const { folder, sync } = await setUp();
  await sync();
  chmodSync(join(folder, 'zero'), 0o600);
  chmodSync(join(folder, 'sub'), 0o700);
  rmSync(join(folder, 'l'));
  symlinkSync('zero', join(folder, 'l'));
  const { changes, bytesSent } = await sync();
  expect(changes).toEqual(['l', 'sub', 'zero'].map((path) => ({ path, change: 'changed' })));
  expect(bytesSent).toBeLessThan(1000);
});

test("the stamps of the cache and the watch tell the flag and a folder's mode, but not its time", async () => {
  const { folder } = await setUp();
  const stamps = async (preserve: boolean) =>
    (await localTreeOf(folder, { preserve })).items.map(stampOf);
  const first = await stamps(true);
  for (const plain of await stamps(false)) expect(first).not.toContain(plain);
  lutimesSync(join(folder, 'sub'), 0, 7);
  expect(await stamps(true)).toEqual(first);
  chmodSync(join(folder, 'sub'), 0o700);
  expect(await stamps(true)).not.toEqual(first);
});

test('the guard for public content does not read through a link', async () => {
  const { folder, write, json, cli, sync } = await setUp();
  write('outside.txt', `-----BEGIN OPENSSH PRIVATE KEY-----\n${'A'.repeat(70)}\n`);
  symlinkSync('../outside.txt', join(folder, 'note.txt'));
  symlinkSync('nowhere', join(folder, 'dangling'));
  await json('add', '--preserve', '--public', folder);
  expect(await sync('--public')).toMatchObject({ public: true });
  write('d/inside.txt', `-----BEGIN OPENSSH PRIVATE KEY-----\n${'A'.repeat(70)}\n`);
  expect((await cli('sync', folder, 'site', '--preserve')).err).toContain('inside.txt');
});

test('what has no attributes to keep is refused', async () => {
  const { folder, url, cli } = await setUp();
  expect((await cli('add', '--preserve', '-')).err).toContain('standard input has no mode');
  const raw = await cli('add', '--preserve', '--profile', 'kubo-raw-leaves', folder);
  expect(raw.err).toContain('has no raw leaves');
  const item = { path: 'a', type: 'file', bytes: 0, attributes: { mtime: 'soon' } } as const;
  const body = await buffer(writeTar([item], () => new Uint8Array()));
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/x-tar' };
  const post = async (query: string) =>
    (await fetch(`${url}/v1/content?name=x&${query}`, { method: 'POST', headers, body })).text();
  expect(await post('preserve=true')).toContain('has no valid modification time');
  expect(await post('mode=644')).toContain('Only a single file takes it');
});
