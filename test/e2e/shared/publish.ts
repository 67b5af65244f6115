/**
 * `sync` and the public gateway on real agents: what becomes public and what does not, a takedown
 * under a running watch, the release of old versions, and content that the cluster has lost.
 */
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { get, type IncomingMessage } from 'node:http';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { CID } from 'multiformats/cid';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type Client, createClient } from '#api/client/index.ts';
import { until } from '../cluster.ts';
import { type Ended, jsonOf, runCommand } from '../command.ts';
import { nodeBinary } from '../program.ts';
import { storedBlocks } from '../stored-blocks.ts';
import { cluster, gatewayPorts, names } from './cluster.ts';

const deadline = { timeout: 60_000, interval: 100 };
const [port] = gatewayPorts;
const { url, data } = cluster.node('master-1');
const env = { XDG_CACHE_HOME: cluster.dir };
let client: Client;

beforeAll(async () => {
  client = createClient({ urls: [url], token: cluster.token('master-1') });
  const named = ['sync', folderOf('first', { a: 'a' }), 'first', '--wait'];
  // A name can be made once the leader knows the release of each member.
  const isMade = async (): Promise<true | null> => (await run(...named)).exit === 0 || null;
  await until('the first name is made', isMade, { deadlineMs: deadline.timeout });
});
afterAll(() => client.close());

const run = (...words: string[]): Promise<Ended> =>
  runCommand(cluster.program, [...words, '--data', data], { env });

async function cli(...words: string[]): Promise<Ended> {
  const ended = await run(...words);
  expect(ended.exit, ended.err).toBe(0);
  return ended;
}

const cidAfter = async (...words: string[]): Promise<string> =>
  jsonOf<{ cid: string }>(await cli(...words, '--json')).cid;

/** Each file appears at once, so that a watch never reads half of one. */
function folderOf(name: string, files: Record<string, string | Buffer>): string {
  const folder = join(cluster.dir, 'sites', name);
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(`${folder}.draft`, content);
    renameSync(`${folder}.draft`, join(folder, path));
  }
  return folder;
}

/** What a visitor gets from `LABELS.localhost`: the text, or the status of a failure. */
async function visit(labels: string, path = ''): Promise<string | number | undefined> {
  const headers = { host: `${labels}.localhost` };
  const request = get(`http://127.0.0.1:${port}/${path}`, { agent: false, headers });
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  const body = await text(response);
  return response.statusCode === 200 ? body : response.statusCode;
}

test('visitors see each synced version, and the one beyond --keep is released', async () => {
  const sync = (page: string, ...flags: string[]): Promise<string> =>
    cidAfter('sync', folderOf('journal', { 'index.html': page }), 'journal', '--wait', ...flags);
  const first = await sync('one', '--public', '--keep', '2');
  expect(await visit('journal')).toBe('one');
  const second = await sync('two');
  expect([await visit('journal'), await visit(`${first}.ipfs`)]).toEqual(['two', 404]);
  const third = await sync('three');
  const pinned = async (): Promise<string[]> =>
    (await client.listPins({ name: 'journal' })).pins.map(({ cid }) => cid).sort();
  await expect.poll(pinned, deadline).toEqual([second, third].sort());
  await cli('name', 'rollback', 'journal');
  expect(await visit('journal')).toBe('two');
});

test("an earlier version's files are private, unless the name opts to serve them", async () => {
  const sync = (n: number, ...flags: string[]): Promise<string> =>
    cidAfter('sync', folderOf(`app-${n}`, { [`${n}.js`]: `chunk ${n}` }), 'app', ...flags);
  const chunks = (...all: number[]) => Promise.all(all.map((n) => visit('app', `${n}.js`)));
  await sync(1, '--public');
  await sync(2);
  expect(await chunks(1, 2)).toEqual([404, 'chunk 2']);

  await cli('name', 'set', 'app', '--no-public');
  const third = await sync(3, '--public', '--previous-files', '1h');
  expect(await chunks(2, 3)).toEqual([404, 'chunk 3']);
  const { cid: file } = await client.getFilePath({ cid: third, path: '3.js' });
  await sync(4);
  expect(await chunks(2, 3, 4)).toEqual([404, 'chunk 3', 'chunk 4']);
  expect([await visit(`${third}.ipfs`, '3.js'), await visit(`${file}.ipfs`)]).toEqual([404, 404]);
  expect((await cli('public')).out).toMatch(
    RegExp(`@app \\(previous files until \\S+\\) +${third}`),
  );
  expect((await cli('name', 'history', 'app')).out).toMatch(RegExp(`${third} .* files until `));
  await cli('name', 'rollback', 'app');
  expect(await chunks(3, 4)).toEqual(['chunk 3', 404]);

  await cli('name', 'set', 'app', '--no-listing');
  const hidden = [visit('app'), visit('app', '?format=tar'), visit(`${third}.ipfs`, '3.js')];
  expect([...(await Promise.all(hidden)), ...(await chunks(3))]).toEqual([
    404,
    403,
    404,
    'chunk 3',
  ]);
  const counted = async () => (await client.getName({ name: 'app' })).traffic?.statuses;
  await expect.poll(counted, deadline).toEqual({ 200: 6, 403: 1, 404: 5 });
  const headers = { authorization: `Bearer ${cluster.token('master-1')}` };
  const metrics = await (await fetch(`${url}/metrics`, { headers })).text();
  expect(metrics).toContain('bellwether_gateway_requests_total{site="app",status="403"} 1');
});

test('hidden files stay out of what is public, and secrets stop the command', async () => {
  const files = { 'index.html': 'home', '.env': 'A=1', '.git/HEAD': 'x', '.well-known/a': 'known' };
  const folder = folderOf('shop', files);
  const cid = await cidAfter('add', folder, '--public');
  const seen = await Promise.all(Object.keys(files).map((path) => visit(`${cid}.ipfs`, path)));
  expect(seen).toEqual(['home', 404, 404, 'known']);

  await cli('sync', folder, 'shop', '--public');
  folderOf('shop', { id_rsa: 'key', 'private/prod.env': 'A=2', 'talk.key': 'slides' });
  // The name is public already, so the flag is not needed for the check.
  const stopped = await run('sync', folder, 'shop');
  expect([stopped.exit, await visit('shop', 'id_rsa')]).toEqual([4, 404]);
  const excluded = ['--exclude', 'id_rsa', '--exclude', join(folder, 'private')];
  await cli('sync', folder, 'shop', ...excluded, '--allow-secret', 'talk.key');
  const paths = ['id_rsa', 'private/prod.env', 'talk.key'];
  expect(await Promise.all(paths.map((path) => visit('shop', path)))).toEqual([404, 404, 'slides']);

  const whole = await cidAfter('add', folder);
  for (const words of [
    ['pin', 'add', whole, '--public'],
    ['name', 'set', 'shop', whole],
  ])
    expect(await run(...words)).toMatchObject({ exit: 4, err: expect.stringContaining('.git/') });
  expect(await visit(`${whole}.ipfs`, '.env')).toBe(404);

  const swarmKey = `/key/swarm/psk/1.0.0/\n/base16/\n${'0'.repeat(64)}\n`;
  const notes = await cidAfter('add', folderOf('notes', { 'notes.txt': swarmKey }));
  for (const words of [
    ['pin', 'add', notes, '--public'],
    ['name', 'set', 'shop', notes],
  ])
    expect(await run(...words)).toMatchObject({ exit: 4, err: expect.stringContaining('notes') });
});

test('content that stays public as a pin is marked in every list', async () => {
  const cid = await cidAfter('add', folderOf('both', { 'index.html': 'both' }), '--public');
  await cli('name', 'set', 'both', cid, '--public');
  expect((await cli('name', 'set', 'both', '--no-public')).out).toContain(`${cid} is PUBLIC`);
  expect([await visit('both'), await visit(`${cid}.ipfs`)]).toEqual([404, 'both']);
  expect((await cli('name', 'ls')).out).toMatch(/^both .* by CID/m);
  expect((await cli('du')).out).toContain('both (public)');
  for (const words of [['ls'], ['pin', 'ls']]) {
    const lines = (await cli(...words)).out.split('\n');
    expect(lines[0]).toContain('PUBLIC');
    expect(lines.find((line) => line.includes(cid))).toMatch(/ yes\b/);
    expect(lines.find((line) => line.includes('first'))).toMatch(/ no\b/);
  }
});

test("a name's own domain cannot take the address of another name", async () => {
  await cli('sync', folderOf('mine', { 'index.html': 'mine' }), 'mine', '--public');
  const thief = ['sync', folderOf('thief', { 'index.html': 'thief' }), 'thief', '--public'];
  expect((await run(...thief, '--domain', 'mine.localhost')).exit).toBe(4);
  // A node without a gateway does not know the domain, and takes the change.
  const other = ['--domain', 'mine.localhost', '--data', cluster.node('worker-1').data];
  expect((await runCommand(cluster.program, [...thief, ...other], { env })).exit).toBe(0);
  await expect.poll(() => visit('thief'), deadline).toBe('thief');
  expect(await visit('mine')).toBe('mine');
});

test('a running watch leaves a name private or removed once it is taken down', async () => {
  const folder = folderOf('live', { 'index.html': 'one' });
  const words = ['sync', folder, 'live', '--watch', '--rest', '500ms', '--public', '--data', data];
  const watch = spawn(nodeBinary(), [cluster.program, ...words], {
    env: { ...process.env, ...env },
    stdio: 'ignore',
  });
  onTestFinished(() => void watch.kill('SIGKILL'));
  await expect.poll(() => visit('live'), deadline).toBe('one');
  const { version } = await client.putName({ name: 'live', body: { cid: '@live', public: false } });
  folderOf('live', { 'index.html': 'two' });
  const versionNow = async (): Promise<number> => (await client.getName({ name: 'live' })).version;
  await expect.poll(versionNow, deadline).toBeGreaterThan(version);
  expect(await visit('live')).toBe(404);

  await client.deleteName({ name: 'live' });
  folderOf('live', { 'index.html': 'three' });
  await expect.poll(() => watch.exitCode, deadline).toBe(6);
  await expect(versionNow()).rejects.toMatchObject({ code: 'not-found' });
});

test('a sync of an unchanged folder gives back what the cluster has lost', async () => {
  const content = randomBytes(5000).toString('hex');
  const folder = folderOf('lost', { 'a.txt': content, 'b.txt': 'intact' });
  const cid = await cidAfter('sync', folder, 'lost', '--wait', '--no-index');
  const leaf = CID.parse((await client.getFilePath({ cid, path: 'a.txt' })).cid);
  const stores = names.map((name) => storedBlocks(cluster.node(name).data));
  await expect.poll(() => stores.every((store) => store.has(leaf)), deadline).toBe(true);
  for (const store of stores) store.overwrite(leaf, 'rotten');
  expect(await run('pin', 'verify', cid)).toMatchObject({ exit: 1 });
  const verified = async (): Promise<number | null> => (await client.getPin({ cid })).verified;
  await expect.poll(verified, deadline).toBe(0);

  const again = jsonOf<{ bytesSent: number }>(await cli('sync', folder, 'lost', '--json'));
  expect(again).toMatchObject({ cid, moved: false });
  expect(again.bytesSent).toBeGreaterThanOrEqual(content.length);
  await expect.poll(verified, deadline).toBe(2);
  expect(stores.map((store) => store.has(leaf))).toEqual([true, true]);
  expect(jsonOf(await cli('sync', folder, 'lost', '--json'))).toMatchObject({ bytesSent: 0 });
});
