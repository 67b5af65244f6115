/** The command lines of Lotus and Forest, for new folders, later starts and an operator's repo. */
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { createDaemonClient } from '#daemons/daemon-client.ts';
import { createDaemonContext } from '#daemons/daemon-context.ts';
import { createLotus } from '#daemons/lotus/lotus.ts';
import type { DaemonOptions } from '#daemons/options.ts';
import { forestMethods, lotusMethods, rpcToken, startRpcServer } from './rpc-server.ts';

let folder: string;
let adapter: ReturnType<typeof createLotus>;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'bellwether-lotus-'));
  adapter = createLotus();
});
afterEach(() => rmSync(folder, { recursive: true }));

const url = 'https://snapshots.example/latest';
const contextOf = (binary: string, options: DaemonOptions = {}) =>
  createDaemonContext({
    options: { folder, ...options },
    runFolder: folder,
    binary,
    ports: { rpc: 11, p2p: 12, health: 13, metrics: 14 },
    endpointOf: () => null,
    peerIdOf: () => null,
  });
const prepare = (binary: string, options?: DaemonOptions) =>
  adapter.prepare(contextOf(binary, options), new AbortController().signal);
const argsOf = async (binary: string, options?: DaemonOptions) =>
  (await prepare(binary, options)).args;

async function probe(binary: string, methods = lotusMethods()) {
  const server = await startRpcServer(methods);
  const authorization = `Bearer ${rpcToken}`;
  const client = createDaemonClient({ url: server.url, authorization, tls: null });
  try {
    return await adapter.check(client, AbortSignal.timeout(20_000), contextOf(binary));
  } finally {
    await client.close();
    await server.close();
  }
}

function makeRepo(config: string, mode = 0o644): void {
  mkdirSync(join(folder, 'datastore/chain'), { recursive: true });
  writeFileSync(join(folder, 'config.toml'), config);
  chmodSync(join(folder, 'config.toml'), mode);
}

describe('settings', () => {
  test('Lotus gets each value joined to its flag', async () => {
    const settings = { 'remove-existing-chain': false, lite: false, bootstrap: true, pprof: 'a b' };
    const rest = ['--lite=false', '--bootstrap=true', '--pprof=a b'];
    expect(await argsOf('lotus', { settings })).toEqual(['daemon', '--api=11', ...rest]);
    const importing = await argsOf('lotus', { settings, snapshot: url });
    expect(importing).toContain('--remove-existing-chain=false');
  });

  test('Forest gets a value only where it takes one', async () => {
    const args = await argsOf('forest', {
      settings: {
        'encrypt-keystore': true,
        kademlia: true,
        mdns: false,
        'no-gc': false,
        'no-metrics': 'false',
        stateless: true,
        height: -5,
        'p2p-listen-address': ['/a', '/b'],
      },
    });
    expect(args.filter((arg) => !/^--(config|save|rpc|health|metrics|auto)/.test(arg))).toEqual([
      '--p2p-listen-address=/a',
      '--p2p-listen-address=/b',
      '--encrypt-keystore=true',
      '--kademlia=true',
      '--mdns=false',
      '--stateless',
      '--height=-5',
    ]);
  });

  test("dotted names reach Forest's file whole, and once", async () => {
    await prepare('forest', { settings: { 'client.data_dir': '/d', 'a.b.c': [1] } });
    const text = readFileSync(join(folder, 'bellwether-forest.toml'), 'utf8');
    expect(text).toBe('client.data_dir = "/d"\na.b.c = [1]\n');
  });

  test.each<[DaemonOptions, string]>([
    [{ settings: { 'API.ListenAddress': 'x' } }, 'use LOTUS_API_LISTENADDRESS'],
    [{ settings: { '--lite': true } }, 'without the dashes'],
    [{ settings: { lite: null } }, "'lite' takes a text"],
    [{ settings: { API: { Timeout: 1 } } }, "'API' takes a text"],
    [{ settings: { LOTUS_PATH: '/other' } }, 'use daemons.lotus.folder'],
    [{ snapshot: '/absent.car' }, 'missing: /absent.car'],
  ])('%j is refused', async (options, text) => {
    await expect(prepare('lotus', options)).rejects.toMatchObject({
      why: 'bad-config',
      message: expect.stringContaining(text),
    });
  });
});

describe('imports', () => {
  const plain = ['daemon', '--api=11'];

  test('a snapshot is imported until that has finished, also by a later agent', async () => {
    const snapshot = join(folder, 'chain.car');
    writeFileSync(snapshot, '');
    const importing = [...plain, `--import-snapshot=${snapshot}`];
    expect(await argsOf('lotus', { snapshot })).toEqual(importing);
    makeRepo('');
    expect(await argsOf('lotus', { snapshot })).toEqual(importing);
    adapter = createLotus();
    await probe('lotus');
    rmSync(snapshot);
    expect(await argsOf('lotus', { snapshot })).toEqual(plain);
    expect(await argsOf('lotus', { snapshot: url })).toEqual(plain);
  });

  test('a snapshot that is added later is imported only at genesis', async () => {
    const atGenesis = { result: { Height: 0, Blocks: [{ Timestamp: 1 }] } };
    await prepare('lotus');
    makeRepo('');
    expect(await argsOf('lotus', { snapshot: url })).toEqual(plain);
    await probe('lotus', lotusMethods().set('Filecoin.ChainHead', atGenesis));
    expect(await argsOf('lotus', { snapshot: url })).toContain(`--import-snapshot=${url}`);
    await prepare('lotus');
    await probe('lotus');
    for (const snapshot of [url, '/absent.car'])
      expect(await argsOf('lotus', { snapshot })).toEqual(plain);
    const settings = { 'import-snapshot': url };
    expect(await argsOf('lotus', { settings })).toContain(`--import-snapshot=${url}`);
  });

  test.each(['import-snapshot', 'import-chain'])('%s and its flags act once', async (flag) => {
    const settings = { [flag]: url, 'remove-existing-chain': true, 'halt-after-import': true };
    const once = [`--${flag}=${url}`, '--remove-existing-chain=true'];
    expect(await argsOf('lotus', { settings })).toEqual([...plain, ...once]);
    await probe('lotus');
    expect(await argsOf('lotus', { settings })).toEqual(plain);
    const edited = { ...settings, 'remove-existing-chain': false };
    expect(await argsOf('lotus', { settings: edited })).toEqual(plain);
  });

  test('Forest answers before it has imported', async () => {
    const probeAt = (Height: number) => {
      const head = { result: { Height, Blocks: [{ Timestamp: 1 }] } };
      return probe('forest', forestMethods().set('Filecoin.ChainHead', head));
    };
    const imports = async () =>
      (await argsOf('forest', { snapshot: url })).includes(`--import-snapshot=${url}`);
    expect(await imports()).toBe(true);
    expect((await probeAt(0)).progress).toBeNull();
    expect(await imports()).toBe(true);
    await probeAt(0);
    await probeAt(500);
    expect(await imports()).toBe(false);
  });

  test('Forest downloads a snapshot unless told not to, and then the cause is named', async () => {
    expect(await argsOf('forest')).toContain('--auto-download-snapshot');
    const settings = { 'auto-download-snapshot': false };
    expect((await argsOf('forest', { settings })).join()).not.toContain('--auto-download');
    const logTail = 'Forest requires a snapshot to sync with the network';
    expect(adapter.classify({ code: 1, signal: null, logTail })).toBe('bad-config');
  });
});

describe("an operator's Lotus repo", () => {
  const stock = '[API]\n  #ListenAddress = "/ip4/127.0.0.1/tcp/1234/http"\n';
  const open = '[API]\n  ListenAddress = "/ip4/0.0.0.0/tcp/1234/http"\n';

  test.each([
    [stock, 0o644],
    [open, 0o644],
    [open, 0o600],
  ])('keeps its addresses and its chain: %j, mode %d', async (config, mode) => {
    makeRepo(config, mode);
    const launch = { args: ['daemon'], env: { LOTUS_PATH: folder } };
    expect(await prepare('lotus', { snapshot: url })).toEqual(launch);
    expect(await prepare('lotus', { snapshot: url })).toEqual(launch);
  });

  test('takes a configured port only where its file sets no address', async () => {
    makeRepo(open);
    const { args, env } = await prepare('lotus', { ports: { rpc: 11, p2p: 12 } });
    expect([args, env.LOTUS_LIBP2P_LISTENADDRESSES]).toEqual([['daemon'], '/ip4/0.0.0.0/tcp/12']);
  });

  test('is not one that release 0.1.0 made', async () => {
    makeRepo(stock, 0o600);
    expect(await argsOf('lotus')).toEqual(['daemon', '--api=11']);
    const settings = { LOTUS_API_LISTENADDRESS: '/ip4/0.0.0.0/tcp/7/http' };
    expect(await argsOf('lotus', { settings })).toEqual(['daemon']);
  });

  test.each([
    ['/ip4/0.0.0.0/tcp/7/http', 'http://127.0.0.1:7'],
    ['/ip4/192.0.2.1/tcp/7', 'http://192.0.2.1:7'],
    ['/ip6/::/tcp/7/http', 'http://[::1]:7'],
    ['/dns/node.example/tcp/7/http\n', 'http://node.example:7'],
    ['', 'http://127.0.0.1:11'],
  ])('is probed where its api file says: %j', (address, expected) => {
    writeFileSync(join(folder, 'api'), address);
    expect(adapter.endpoint(contextOf('lotus')).url).toBe(expected);
  });

  test('is never given to Forest', async () => {
    expect(adapter.binariesFor?.(folder)).toBeNull();
    makeRepo(stock);
    expect(adapter.binariesFor?.(folder)).toEqual(['lotus']);
    await expect(prepare('forest')).rejects.toThrow('is a Lotus repo');
  });
});
