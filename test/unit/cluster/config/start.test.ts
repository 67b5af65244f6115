/** What a start inherits from the last one, and that nothing absent opens a kubo. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { loadStart } from '#cluster/config/config.ts';
import {
  daemonsRecordFile,
  readDaemonsRecord,
  writeDaemonsRecord,
} from '#cluster/config/daemons-record.ts';
import { madeByAgent } from '#daemons/repo-init.ts';

let data: string;
beforeEach(() => {
  data = mkdtempSync(join(tmpdir(), 'bellwether-start-'));
});
afterEach(() => rmSync(data, { recursive: true }));

function put(name: string, text = ''): string {
  const path = join(data, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
  return path;
}

function start(written: object | null, flags: object = {}) {
  const file = written && put('agent.yaml', JSON.stringify(written));
  const { config, record, notices } = loadStart({
    file,
    env: {},
    flags: { role: 'master', data, ...flags },
  });
  writeDaemonsRecord(data, record);
  return { ...config.daemons, engine: config.content.engine, notices };
}

const inKubo = (ipfs: object = {}) => ({ content: { engine: 'kubo' }, daemons: { ipfs } });
const external = { mode: 'external', url: 'http://127.0.0.1:5001' };

test('starts without a file keep the engine and the daemons, until a file replaces them', () => {
  expect(start(inKubo(external)).notices).toEqual([]);
  const notices = [expect.stringContaining('keeping the engine kubo and the daemons section')];
  start(null);
  expect(start(null)).toMatchObject({ engine: 'kubo', ipfs: external, notices });
  expect(start({}).ipfs).toBeUndefined();
  expect(start(null)).toMatchObject({ engine: 'embedded', notices: [] });
});

test('the modes that an engine or a flag adds are not kept', () => {
  start({ content: { engine: 'ipfs-cluster' } }, { startDaemon: 'lotus' });
  const { engine, ipfs_cluster_service, lotus } = start(null, { engine: 'kubo' });
  expect([engine, ipfs_cluster_service, lotus]).toEqual(['kubo', undefined, undefined]);
});

test("paths become absolute, and a daemon's own settings stay as they are, for the owner only", () => {
  const lotus = { snapshot: 'https://example.org/chain.car', settings: { file: 'secret' } };
  const ipfs = (path: string) => ({
    mode: 'managed',
    folder: path,
    binary: path,
    auth: { type: 'basic', file: path },
  });
  start({ daemons: { lotus, ipfs: ipfs('relative') } });
  expect(start(null)).toMatchObject({ lotus, ipfs: ipfs(resolve('relative')) });
  expect(statSync(daemonsRecordFile(data)).mode & 0o777).toBe(0o600);
});

/** A repo as a start of kubo leaves it. */
function putRepo(maker: 'agent' | 'operator', folder = 'daemons/ipfs/home'): void {
  put(
    `${folder}/config`,
    JSON.stringify({ Identity: { PeerID: 'id' }, Addresses: {}, Datastore: {} }),
  );
  if (maker === 'agent') put(`${folder}/${madeByAgent}`);
}

test.each(['kubo', 'ipfs-cluster'])(
  'a new kubo of the engine %s is private, and stays so',
  (engine) => {
    const notices = [expect.stringContaining('until daemons.ipfs.privateNetwork is false')];
    expect(start({ content: { engine } })).toMatchObject({
      ipfs: { privateNetwork: true },
      notices,
    });
    putRepo('agent');
    expect(start(null).ipfs?.privateNetwork).toBe(true);
    expect(start(inKubo({ network: 'public' })).ipfs?.privateNetwork).toBe(true);
  },
);

test.each([{ privateNetwork: false }, { network: 'public' }])(
  'a new kubo with %j gets no key',
  (given) => expect(start(inKubo(given)).ipfs).toEqual({ mode: 'managed', ...given }),
);

test('a local kubo that stores copies is private, also when it is let out', () => {
  expect(start(inKubo({ network: 'local' })).ipfs?.privateNetwork).toBe(true);
  putRepo('agent');
  const { ipfs } = start(inKubo({ network: 'public' }));
  expect(ipfs).toEqual({ mode: 'managed', network: 'public', privateNetwork: true });
});

test.each([
  ['agent', true],
  ['operator', undefined],
] as const)(
  'a supervised kubo of the %s gets privateNetwork %s with its first copies',
  (maker, key) => {
    expect(start({ daemons: { ipfs: { mode: 'managed' } } }).ipfs).toEqual({ mode: 'managed' });
    putRepo(maker);
    expect(start(inKubo()).ipfs?.privateNetwork).toBe(key);
  },
);

test('a public kubo that has copies becomes private, unless a line keeps it public', () => {
  start(inKubo({ privateNetwork: false }));
  putRepo('agent');
  put('content/kubo/content.sqlite');
  for (const line of [{ privateNetwork: false }, { network: 'public' }])
    expect(start(inKubo(line)).ipfs).toEqual({ mode: 'managed', ...line });
  expect(start(inKubo()).ipfs?.privateNetwork).toBe(true);
  start(inKubo());
  expect(readDaemonsRecord(data)?.wasPublic).toBe(true);
});

test('a kubo that gets content only from the mirror is private too', () => {
  const daemons = { ipfs: { mode: 'managed' }, ipfs_cluster_service: { mode: 'managed' } };
  expect(start({ daemons }).ipfs?.privateNetwork).toBe(true);
});

test("a new kubo keeps an operator's own key", () => {
  put('daemons/ipfs/home/swarm.key');
  expect(start(inKubo()).ipfs).toEqual({ mode: 'managed' });
});

test("an operator's repo whose disk is not mounted is not taken for a new one", () => {
  const folder = join(data, 'disk');
  put('daemons/ipfs/known-home', `id\n${folder}\n`);
  expect(start(inKubo({ folder })).ipfs).toEqual({ mode: 'managed', folder });
  expect(start(inKubo({ folder: join(data, 'new') })).ipfs?.privateNetwork).toBe(true);
});

test.each([
  [{ network: 'local' }, { network: 'public', privateNetwork: false }],
  [{ privateNetwork: true }, { privateNetwork: false }],
])('%j outlasts its line and its repo, until %j', (confining, opening) => {
  start(inKubo(confining));
  start({});
  expect(start(inKubo(external)).ipfs).toEqual(external);
  const notices = expect.arrayContaining([expect.stringContaining('until daemons.ipfs.')]);
  expect(start(inKubo())).toMatchObject({ ipfs: confining, notices });
  expect(start(inKubo(opening)).ipfs).toEqual({ mode: 'managed', ...opening });
  putRepo('agent');
  expect(start(null).ipfs).toEqual({ mode: 'managed', privateNetwork: true });
});

test('a stale record does not open a repo that was confined later', () => {
  start(inKubo({ privateNetwork: false }));
  put('daemons/ipfs/home/swarm.key.written-by-bellwether');
  expect(start(null).ipfs?.privateNetwork).toBe(true);
});

test.each([
  ['an external kubo', () => start(inKubo(external)), 'local'],
  ['an unknown kubo', () => undefined, 'local'],
  [
    'another folder',
    () => [
      start(inKubo({ privateNetwork: false })),
      put('daemons/ipfs/known-home', 'id\n/other\n'),
    ],
    'local',
  ],
  ['itself, without a record', () => put('daemons/ipfs/home/version'), undefined],
  ['itself, after its loss', () => start(inKubo()), undefined],
])('the network of a default repo that takes over the copies of %s', (_, before, network) => {
  before();
  put('content/kubo/content.sqlite');
  expect(start(inKubo()).ipfs?.network).toBe(network);
  expect(start(null).ipfs?.network).toBe(network);
});

test('a damaged repo does not stop the agent', () => {
  put('daemons/ipfs/home/config', '{');
  expect(start(inKubo()).engine).toBe('kubo');
});

test('a damaged record stops it, with the remedy', () => {
  start(inKubo({ privateNetwork: true }));
  put('daemons.json', readFileSync(daemonsRecordFile(data), 'utf8').replace('private', 'qrivate'));
  expect(() => start(null)).toThrow(/daemons\.json fails its checksum\. Delete it, and start/);
});
