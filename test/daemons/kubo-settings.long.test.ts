/** Settings come and go in the configuration of a real kubo. No daemon is started. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { createDaemonContext } from '#daemons/daemon-context.ts';
import { type JsonObject, valueAt } from '#daemons/kubo/json-paths.ts';
import { createKubo } from '#daemons/kubo/kubo.ts';
import { readKuboConfig } from '#daemons/kubo/kubo-config.ts';
import { networkOf } from '#daemons/kubo/kubo-network.ts';
import type { DaemonOptions } from '#daemons/options.ts';
import { daemonBinary } from './binaries.ts';
import { ipfsIn } from './foreign-daemons.ts';

const runFolder = mkdtempSync(join(tmpdir(), 'bellwether-settings-'));
const folder = join(runFolder, 'home');
const binary = daemonBinary('ipfs');
const kubo = createKubo({ role: 'worker', networkKey: async () => null });
afterAll(() => rmSync(runFolder, { recursive: true }));

async function prepared(options: DaemonOptions): Promise<JsonObject> {
  const parts = {
    runFolder,
    binary,
    ports: kubo.ports,
    endpointOf: () => null,
    peerIdOf: () => null,
  };
  await kubo.prepare(createDaemonContext({ ...parts, options }), AbortSignal.timeout(60_000));
  return readKuboConfig(folder) ?? {};
}

test('removed settings are undone, and those without effect are named', async () => {
  const before = await prepared({});
  const settings = {
    'gateway.nofetch': true,
    'Import.CidVersion': 2,
    'Swarm.ConnMgr.SilencePeriod': '60s',
    'Swarm.ConnMgr.HighWatr': 50,
    'Addresses.API': '/ip4/127.0.0.1/tcp/1',
    'Gateway.PublicGateways': { 'example.org': { Paths: ['/ipfs'] } },
    DNS: { Resolvers: { 'test.': 'https://127.0.0.1/dns-query' } },
  };
  await prepared({ settings });
  expect(await prepared({ settings })).toMatchObject({ Gateway: { NoFetch: true } });
  expect(kubo.ignoredSettings?.({ folder, options: { settings } })).toEqual([
    expect.stringContaining('Addresses.API'),
    expect.stringContaining('Swarm.ConnMgr.HighWatr'),
  ]);
  await expect(prepared({ settings: { 'Import.CidVersion': 'two' } })).rejects.toThrow();
  expect(await prepared({})).toEqual(before);
});

test("the agent's repo checks what it reads, unless a setting says otherwise", async () => {
  const checks = async (options: DaemonOptions) =>
    valueAt(await prepared(options), 'Datastore.HashOnRead');
  expect(await checks({})).toBe(true);
  expect(await checks({ settings: { 'Datastore.HashOnRead': false } })).toBe(false);
  expect(await checks({})).toBe(true);
  // Earlier releases left it off.
  await ipfsIn(folder, 'config', '--json', 'Datastore.HashOnRead', 'false');
  expect(await checks({})).toBe(true);
});

test('a value that a user has changed in kubo since stays', async () => {
  await prepared({ settings: { 'Gateway.RootRedirect': '/ours' } });
  await ipfsIn(folder, 'config', 'Gateway.RootRedirect', '/theirs');
  expect(valueAt(await prepared({}), 'Gateway.RootRedirect')).toBe('/theirs');
});

test.each([undefined, 'local'] as const)(
  'no removal opens a kubo (network: %s)',
  async (network) => {
    const settings = {
      Bootstrap: [],
      'Routing.Type': 'none',
      'Addresses.Swarm': ['/ip4/127.0.0.1/tcp/4001'],
    };
    await prepared({ settings });
    await prepared({ settings, network });
    for (const _ of [1, 2]) expect(networkOf(await prepared({}), false)).toBe('local');
    const open = await prepared({ network: 'public' });
    expect([open.Bootstrap, valueAt(open, 'Routing.Type') ?? null]).toEqual([['auto'], null]);
  },
);
