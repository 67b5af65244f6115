/** `sync` against the HTTP API on a real catalog and a real content engine. */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { afterAll, expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import { bytesOf } from '../../../conformance/content.ts';
import { token } from '../../api/http/test-agent.ts';
import { createEnginePlace } from '../../content/engine-fixture.ts';
import { useNodes } from '../../files/names/cluster.ts';
import { scratchHome } from '../command-line.ts';

const nodeOf = useNodes();
const place = await createEnginePlace();
afterAll(() => place.close());
const { engine } = await place.openHere('sync');
const mebibyte = 1024 * 1024;

async function setUp(storing = engine) {
  const node = nodeOf();
  const { agent } = node;
  const { home, write, run } = scratchHome();
  agent.engine = storing;
  agent.reads.block = (where) => engine.block(where, { timeoutMs: 1000 });
  const url = `http://127.0.0.1:${(await node.port.listen()).port}`;
  const folder = join(home, 'site');
  const cli = (...words: string[]) => run(words, { BELLWETHER_URL: url, BELLWETHER_TOKEN: token });
  async function json(...words: string[]) {
    const { code, out, err } = await cli(...words, '--json');
    expect(code, err).toBe(0);
    return JSON.parse(out);
  }
  const sync = (...flags: string[]) => json('sync', folder, 'site', ...flags);
  return { ...node, folder, write, cli, json, sync };
}

test('it makes the CID that add makes, and one entry pins it for the name', async () => {
  const { folder, write, sync, history, bench, pinOf } = await setUp();
  const files = {
    'a/b/c.txt': bytesOf(1, 9),
    empty: bytesOf(1, 0),
    large: bytesOf(1, mebibyte + 1),
  };
  const entries = Object.entries(files).map(([path, bytes]) => {
    write(`site/${path}`, bytes);
    return { path, content: Readable.from([bytes]) };
  });
  mkdirSync(join(folder, 'nothing'));
  const before = bench.log.index();
  const { cid } = await sync('--min', '1', '--max', '5');
  expect(bench.log.index()).toBe(before + 1);
  expect(await history('site')).toMatchObject([{ cid, pin: 'name' }]);
  expect(await sync()).toMatchObject({ cid, moved: false, bytesSent: 0 });
  const all = Readable.from([...entries, { path: 'nothing', content: null }]);
  expect((await engine.add(all, () => undefined)).cid).toBe(cid);
  write('site/new.txt');
  expect(pinOf((await sync()).cid)).toMatchObject({ name: 'site', min: 1, max: 5 });
});

test('--min sets the copies of an unchanged name, but lowers none that another asks for', async () => {
  const { folder, write, cli, sync, pinOf } = await setUp();
  write('site/a.txt');
  const { cid } = await sync('--min', '1', '--max', '5');
  await sync('--min', '2');
  expect(pinOf(cid)).toMatchObject({ min: 2, max: 5 });
  const { err } = await cli('sync', folder, 'other', '--min', '1', '--max', '1');
  expect(err).toContain('keeps min 2 and max 5');
  write('site/b.txt');
  expect(pinOf((await sync()).cid)).toMatchObject({ name: 'site', min: 2, max: 5 });
});

test('it sends only new blocks, and lists the changes', async () => {
  const { folder, write, cli, sync } = await setUp();
  const large = bytesOf(2, 2 * mebibyte);
  write('site/log.bin', large);
  write('site/old/photo.bin', bytesOf(3, 100_000));
  write('site/docs/same.bin', bytesOf(4, 100_000));
  write('site/docs/page.txt', 'one');
  const first = await sync();
  write('site/log.bin', Buffer.concat([large, Buffer.from('more')]));
  write('site/docs/page.txt', 'two');
  renameSync(join(folder, 'old'), join(folder, 'new'));
  const second = await sync();
  expect(second.changes).toEqual([
    { path: 'docs/page.txt', change: 'changed' },
    { path: 'log.bin', change: 'changed' },
    { path: 'new', change: 'added' },
    { path: 'old', change: 'removed' },
  ]);
  expect(second.bytesSent).toBeLessThan(1000);
  expect(await engine.verify(second.cid)).toMatchObject({ blocks: 10 });
  expect((await sync('--full')).bytesSent).toBeGreaterThan(first.bytesSent);
  await cli('name', 'rollback', 'site');
  expect((await cli('sync', folder, '@site')).out).toContain('changed  /docs/page.txt\n');
});

test('a copy of what lies deep in an unchanged folder is not sent', async () => {
  const { folder, write, sync } = await setUp();
  write('site/a/b/c/photo.bin', bytesOf(5, 100_000));
  write('site/a/b/other.bin', bytesOf(6, 100_000));
  await sync();
  cpSync(join(folder, 'a/b/c'), join(folder, 'copy'), { recursive: true });
  cpSync(join(folder, 'a/b/other.bin'), join(folder, 'other.bin'));
  const { cid, bytesSent } = await sync();
  expect(bytesSent).toBeLessThan(1000);
  expect(await engine.verify(cid)).toMatchObject({ blocks: 6 });
});

test('of two syncs at once, one wins and the other gets a conflict', async () => {
  const { folder, write, cli, json, meanwhile, history, bench } = await setUp();
  write('site/a.txt');
  write('other/b.txt');
  meanwhile.push(() => json('sync', join(folder, '../other'), 'site'));
  const { code, err } = await cli('sync', folder, 'site');
  expect([code, err]).toEqual([4, expect.stringContaining('another change came first')]);
  expect(await history('site')).toHaveLength(1);
  expect(bench.db.prepare('SELECT count(*) AS n FROM pins').get()).toEqual({ n: 1 });
});

test('hidden entries stay out, and an empty folder needs a confirmation', async () => {
  const { folder, write, cli, sync } = await setUp();
  write('site/.env');
  write('site/.well-known/security.txt');
  const first = await cli('sync', folder, 'site');
  expect([first.err, first.out]).toEqual([
    expect.stringContaining('left out .env: hidden'),
    expect.stringContaining('1 file,'),
  ]);
  rmSync(join(folder, '.well-known'), { recursive: true });
  expect(await cli('sync', folder, 'site')).toMatchObject({ code: 4, out: '' });
  expect(await sync('--allow-empty')).toMatchObject({ files: 0, moved: true });
  expect(await sync('--hidden')).toMatchObject({ files: 1 });
  expect((await cli('sync', folder, 'Site')).code).toBe(2);
  expect((await cli('sync', join(folder, '.env'), 'site')).code).toBe(2);
});

test('it sends everything if the last version is lost', async () => {
  const { agent, write, sync } = await setUp();
  write('site/same.bin', bytesOf(5, 10_000));
  await sync();
  write('site/new.txt');
  agent.reads.block = () => Promise.reject(new AgentError('unavailable', 'nobody has it'));
  const { changes, bytesSent } = await sync();
  expect([changes, bytesSent > 10_000]).toEqual([null, true]);
});

test('a full disk is reported with its node', async () => {
  const addCar = () => Promise.reject(new AgentError('disk-full', '9 bytes do not fit'));
  const { folder, write, cli } = await setUp({ ...engine, addCar });
  write('site/a.txt');
  expect((await cli('sync', folder, 'site')).err).toContain(
    'master-1 is full: 9 bytes do not fit; make',
  );
});

test('an agent that ends during a sync, or before it, is reported with what to do', async () => {
  const { agent, port, folder, write, cli } = await setUp();
  write('site/a.txt');
  agent.addCar = () => new Promise(() => port.server.server.closeAllConnections());
  expect((await cli('sync', folder, 'site')).err).toContain('sync again when the agent runs');
  await port.close();
  const advice = { code: 8, err: expect.stringContaining("start it with 'bellwether agent'") };
  expect(await cli('sync', folder, 'site')).toMatchObject(advice);
  expect(await cli('name', 'ls')).toMatchObject(advice);
});

test('a key in a file that was synced privately stops the sync that would publish it', async () => {
  const { folder, write, cli, sync } = await setUp();
  write('site/notes.txt', `/key/swarm/psk/1.0.0/\n/base16/\n${'0'.repeat(64)}`);
  await sync();
  const stopped = { code: 4, err: expect.stringContaining('notes.txt: the key of a private') };
  expect(await cli('sync', folder, 'site', '--public')).toMatchObject(stopped);
  expect(await sync('--public', '--allow-secret', 'notes.txt')).toMatchObject({ public: true });
});

test('a takedown during a sync holds', async () => {
  const { write, call, sync, meanwhile } = await setUp();
  write('site/a.txt');
  const { cid } = await sync('--public');
  write('site/b.txt');
  meanwhile.push(() => call('PUT', '/v1/names/site', { cid, public: false }));
  expect(await sync('--public')).toMatchObject({ moved: true, public: false });
});

test('whatever makes a site public names the lines that are not honoured', async () => {
  const { folder, write, cli, sync } = await setUp();
  write('site/_redirects', 'https://old.example.net/* https://example.org/:splat 301!\n/* /a 200');
  write('site/_headers', '/*\n  X-Frame-Options: DENY\n  Content-Length: 1');
  const named = /_redirects, line 1: .*names a host.*\n.*_headers, line 3: .*framing.*\n$/;
  expect(await sync()).toMatchObject({ warnings: [] });
  for (const words of [
    ['name', 'set', 'site', '--public'],
    ['sync', folder, 'site'],
    ['pin', 'add', '@site', '--public'],
  ])
    expect(await cli(...words)).toMatchObject({ code: 0, err: expect.stringMatching(named) });
  write('site/_redirects', '/* /a 200');
  expect((await sync()).warnings).toHaveLength(1);
  expect((await cli('name', 'rollback', 'site')).err).toMatch(named);
});

test('domains are taken as people type them, and the settings of a site stay', async () => {
  const { folder, write, cli, json, sync } = await setUp();
  write('site/a.txt');
  const typed = ['--domain', 'WWW.Example.com.', '--domain', 'bücher.example'];
  const site = { domains: ['www.example.com', 'xn--bcher-kva.example'], previousFilesMs: 600_000 };
  expect(await sync(...typed, '--previous-files', '10m')).toMatchObject({ ...site, listing: true });
  write('site/b.txt');
  expect(await sync()).toMatchObject(site);
  expect(await json('name', 'set', 'site', '--no-domain', '--previous-files', '0')).toMatchObject({
    domains: [],
    previousFilesMs: 0,
  });
  const refused = await cli('sync', folder, 'site', '--domain', 'https://example.com/');
  expect([refused.code, refused.err]).toEqual([2, expect.stringMatching(/--domain.*scheme/s)]);
  expect((await cli('sync', folder, 'site', '--rest', '1s')).code).toBe(2);
});

test('--previous-files takes 30 days, and names that limit in days', async () => {
  const { folder, write, cli, sync } = await setUp();
  write('site/a.txt');
  expect(await sync('--previous-files', '30d')).toMatchObject({ previousFilesMs: 2_592_000_000 });
  const err = expect.stringMatching(/--previous-files.*'31d'.*at most 30d/s);
  for (const words of [
    ['sync', folder, 'site'],
    ['name', 'set', 'site'],
  ])
    expect(await cli(...words, '--previous-files', '31d')).toMatchObject({ code: 2, err });
});

test('--gitignore leaves out what git would, with a repository and without', async () => {
  const { folder, write, cli, sync } = await setUp();
  const git = (at: string, ...words: string[]) => execFileSync('git', ['-C', at, ...words]);
  async function synced(): Promise<string[]> {
    const paths = (await engine.ls((await sync('--gitignore')).cid, '', { timeoutMs: 10_000 })).map(
      ({ path }) => path,
    );
    return paths.filter((path) => path.includes('.')).sort();
  }
  write('site/.gitignore', '*.log\n!keep.log\n/build/\n');
  write('site/docs/.gitignore', 'draft.*\r\n');
  const kept = ['a b.txt', 'docs/build/ü.txt', 'keep.log'];
  for (const path of [...kept, 'a.log', 'build/x.js', 'docs/draft.md']) write(`site/${path}`);
  expect(await synced()).toEqual(kept);

  git(join(folder, '..'), 'init', '--quiet');
  write('.gitignore', 'keep.log\n*.txt\n');
  git(folder, 'add', '--force', 'a.log');
  write('site/theme/.gitignore', 'cache.css');
  for (const path of ['cache.css', 'main.css']) write(`site/theme/${path}`);
  git(join(folder, 'theme'), 'init', '--quiet');
  expect(await synced()).toEqual(['a.log', 'keep.log', 'theme/main.css']);
  const ignored = await cli('sync', join(folder, 'build'), 'other', '--gitignore');
  expect([ignored.code, ignored.err]).toEqual([2, expect.stringContaining('git would add no')]);
});
