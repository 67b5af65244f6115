/** How a follower's folder is made: its source carries a token that no command line may show. */
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { DaemonContext } from '#daemons/api.ts';
import type { Federation } from '#daemons/cluster/federation.ts';
import { createClusterFollowAdapter } from '#daemons/cluster/follow.ts';

vi.mock('node:fs', async (importOriginal) => {
  const real = await importOriginal<typeof import('node:fs')>();
  return { ...real, chmodSync: vi.fn(real.chmodSync) };
});

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'bellwether-follow-'));
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

const never = new AbortController().signal;

function open(templateUrl: string, { swarmHost = '127.0.0.1', isFull = false } = {}) {
  const shown: string[] = [];
  /**
   * What `init` does: it makes a folder that is not there yet, and writes down the URL that it is
   * given, for everybody to read.
   */
  const run = async (args: readonly string[]): Promise<string> => {
    shown.push(args.join(' '));
    const [, parent = '', name = '', , source] = args;
    mkdirSync(join(parent, name));
    writeFileSync(join(parent, name, 'identity.json'), '{"id":"the-follower"}');
    if (isFull) throw new Error('no space left on device');
    writeFileSync(join(parent, name, 'service.json'), JSON.stringify({ source }));
    return '';
  };
  const adapter = createClusterFollowAdapter({
    federation: {
      peerName: 'a',
      templateUrl: () => templateUrl,
      announce: async () => ({ secret: 'f00d', peers: [] }),
    } as unknown as Federation,
    foreignPeers: { resolve: async () => [], addresses: () => [], silent: () => [] },
    swarmHost,
    wallMs: () => 0,
  });
  const place: DaemonContext = {
    options: {},
    folder,
    runFolder: folder,
    binary: 'ipfs-cluster-follow',
    ports: { api: 9097, cluster: 9196 },
    endpointOf: () => ({ url: 'http://127.0.0.1:5001', authorization: null, tls: null }),
    peerIdOf: () => null,
    run,
  };
  return { shown, prepare: () => adapter.prepare(place, never) };
}

const file = () => join(folder, 'bellwether', 'service.json');
const source = () => JSON.parse(readFileSync(file(), 'utf8')).source;

test('the token is in the file that its owner reads, and in no command line', async () => {
  const url = 'http://bellwether:t0ken@127.0.0.1:9099/v1/federation/service.json';
  const { shown, prepare } = open(url);
  const { args } = await prepare();
  expect(shown).toHaveLength(1);
  expect([...shown, ...args].join(' ')).not.toContain('t0ken');
  expect(source()).toBe(url);
  expect(statSync(file()).mode & 0o777).toBe(0o600);
});

test('after an init that broke off the next one makes the folder', async () => {
  await expect(open('http://one/', { isFull: true }).prepare()).rejects.toThrow('no space left');
  await open('http://one/').prepare();
  expect(source()).toBe('http://one/');
});

test('it listens where the mesh does, in IPv6 too', async () => {
  const { env } = await open('http://one/', { swarmHost: '::' }).prepare();
  expect(env.CLUSTER_LISTENMULTIADDRESS).toBe('/ip4/0.0.0.0/tcp/9196,/ip6/::/tcp/9196');
});

test('a changed source is taken without a second init, and the one before is kept', async () => {
  await open('http://one/').prepare();
  const { shown, prepare } = open('http://two/');
  await prepare();
  expect([shown, source()]).toEqual([[], 'http://two/']);
  expect(readFileSync(`${file()}.before`, 'utf8')).toContain('http://one/');
});

test('a folder that another user made is taken as it is', async () => {
  await open('http://one/').prepare();
  vi.mocked(chmodSync).mockImplementation(() => {
    throw new Error('EPERM: only the owner may');
  });
  await open('http://one/').prepare();
  expect(source()).toBe('http://one/');
});
