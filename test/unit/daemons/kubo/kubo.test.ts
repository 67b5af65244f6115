/**
 * How kubo is started in a repo of ours and in a person's, and what a look takes for a living one:
 * against a small program in its place and a small server in the place of its API.
 */
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import { type AddressInfo, BlockList } from 'node:net';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { DaemonContext } from '#daemons/api.ts';
import { createDaemonClient } from '#daemons/daemon-client.ts';
import { leftoverPaths } from '#daemons/kubo/json-paths.ts';
import { createKubo } from '#daemons/kubo/kubo.ts';
import { takeStock } from '#daemons/kubo/kubo-rpc.ts';
import { onCards } from '../../cluster/mesh/network.ts';

const { steps } = vi.hoisted(() => ({ steps: [] as string[] }));
vi.mock('#base/system/durable-file.ts', async (original) => {
  const real = await original<typeof import('#base/system/durable-file.ts')>();
  return {
    ...real,
    copyDurably: async (from: string, to: string) => {
      await real.copyDurably(from, to);
      steps.push(`copy ${basename(to)}`);
    },
    syncPath: async (path: string) => {
      await real.syncPath(path);
      steps.push(`sync ${basename(path)}`);
    },
  };
});

const keyOf = (digits: string): string => `/key/swarm/psk/1.0.0/\n/base16/\n${digits.repeat(32)}\n`;
const config = {
  Identity: { PeerID: 'ours', PrivKey: 'secret' },
  Addresses: { Swarm: ['/ip4/0.0.0.0/tcp/4001'], API: '/ip4/127.0.0.1/tcp/5001' },
  Datastore: {},
};
const soon = (): AbortSignal => AbortSignal.timeout(20_000);
let folder: string;
let networkKey = keyOf('ab');
const closers: (() => Promise<unknown>)[] = [];

beforeEach(() => {
  folder = join(mkdtempSync(join(tmpdir(), 'bellwether-kubo-')), 'repo');
  networkKey = keyOf('ab');
  steps.length = 0;
});
afterEach(async () => {
  for (const close of closers.splice(0)) await close();
  rmSync(join(folder, '..'), { recursive: true });
});

const placeWith = (options: DaemonContext['options'] = {}): DaemonContext => ({
  options,
  folder,
  runFolder: join(folder, '..'),
  binary: 'ipfs',
  ports: { rpc: 5001, gateway: 8080, swarm: 4001 },
  endpointOf: () => null,
  peerIdOf: () => null,
  run: async ([command, how, file = ''], { IPFS_PATH: repo = '' }) => {
    if (how === '--json') throw new Error(`${file} was replaced already`);
    const text = command === 'init' ? JSON.stringify(config) : readFileSync(file, 'utf8');
    mkdirSync(repo, { recursive: true });
    writeFileSync(join(repo, 'config'), text);
    return '';
  },
});
const kubo = () => createKubo({ role: 'worker', networkKey: async () => networkKey });

test("only a repo that the agent made is cleaned up, never a person's", async () => {
  const own = await kubo().prepare(placeWith(), soon());
  expect(own.args).toEqual(['daemon', '--enable-gc', '--migrate=true']);
  expect((await kubo().prepare(placeWith(), soon())).args).toContain('--enable-gc');
  rmSync(folder, { recursive: true });
  mkdirSync(folder);
  writeFileSync(join(folder, 'config'), JSON.stringify(config));
  const theirs = await kubo().prepare(placeWith(), soon());
  expect(theirs.args).toEqual(['daemon', '--migrate=false']);
});

test('after an init that broke off the next one makes the repo, and it is ours', async () => {
  const place = placeWith();
  const run: DaemonContext['run'] = async (...command) => {
    await place.run(...command);
    throw new Error('no space left on device');
  };
  await expect(kubo().prepare({ ...place, run }, soon())).rejects.toThrow('no space left');
  expect((await kubo().prepare(place, soon())).args).toContain('--enable-gc');
  expect(readdirSync(folder).join()).not.toContain('draft');
});

test('kubo is given no key that it keeps itself, or it would take no change', async () => {
  const API = { Endpoint: 'https://pins.example/psa', Key: 'secret' };
  const Pinning = { RemoteServices: { pins: { API, Policies: {} } } };
  mkdirSync(folder);
  writeFileSync(join(folder, 'config'), JSON.stringify({ ...config, Pinning }));
  await kubo().prepare(placeWith({ storageMax: 5_000_000 }), soon());
  const given = JSON.parse(readFileSync(join(folder, 'config'), 'utf8'));
  expect(given.Identity).toEqual({ PeerID: 'ours' });
  expect(given.Pinning).toEqual({ RemoteServices: { pins: { Policies: {} } } });
});

test('a kubo that stores the copies does not collect on its own schedule', async () => {
  const store = createKubo({ role: 'worker', kuboIsStore: true, networkKey: async () => null });
  expect((await store.prepare(placeWith(), soon())).args).toEqual(['daemon', '--migrate=true']);
});

test("data whose config is gone is a person's, and gets a new one", async () => {
  mkdirSync(folder);
  writeFileSync(join(folder, 'datastore_spec'), 'theirs');
  expect((await kubo().prepare(placeWith(), soon())).args).not.toContain('--enable-gc');
  expect(readFileSync(join(folder, 'datastore_spec'), 'utf8')).toBe('theirs');
});

test('after an upgrade of kubo only a repo that the agent made is migrated, before it is changed', async () => {
  const asked: string[] = [];
  const place = placeWith();
  const version = join(folder, 'version');
  const upgraded: DaemonContext = {
    ...place,
    run: async (args, env, msMax) => {
      asked.push(args.slice(0, 2).join(' '));
      if (args[0] === 'version') return '18\n';
      if (args[0] !== 'repo') return place.run(args, env);
      expect(msMax).toBe(0);
      writeFileSync(version, '18');
      writeFileSync(join(folder, 'config'), JSON.stringify({ ...config, Provide: {} }));
      return '';
    },
  };
  await kubo().prepare(place, soon());
  writeFileSync(version, '17');
  await kubo().prepare(upgraded, soon());
  expect(asked).toEqual(['version --repo', 'repo migrate', 'config replace']);
  expect(JSON.parse(readFileSync(join(folder, 'config'), 'utf8'))).toHaveProperty('Provide');
  expect(steps).toContain('sync version');
  asked.length = 0;
  rmSync(join(folder, 'made-by-bellwether'));
  writeFileSync(version, '17');
  await expect(kubo().prepare(upgraded, soon())).rejects.toMatchObject({
    why: 'wrong-version',
    message: expect.stringContaining(`IPFS_PATH=${folder} ipfs repo migrate`),
  });
  expect(asked).toEqual(['version --repo']);
  // A start that was given up while the repo was migrated changes nothing more.
  asked.length = 0;
  writeFileSync(join(folder, 'made-by-bellwether'), '');
  const aborter = new AbortController();
  const run: DaemonContext['run'] = (args, ...rest) => {
    if (args[0] === 'repo') aborter.abort();
    return upgraded.run(args, ...rest);
  };
  await expect(kubo().prepare({ ...upgraded, run }, aborter.signal)).rejects.toThrow(/abort/);
  expect(asked).toEqual(['version --repo', 'repo migrate']);
});

test("a person's settings, and the copy of them, are on the disk before and after a change", async () => {
  mkdirSync(folder);
  writeFileSync(join(folder, 'config'), JSON.stringify(config));
  const place = placeWith({ storageMax: 5_000_000 });
  await kubo().prepare(
    {
      ...place,
      run: (args, env) => {
        steps.push(`ipfs ${args[0]} ${args[1]}`);
        return place.run(args, env);
      },
    },
    soon(),
  );
  const kept = expect.stringMatching(/^copy config\.before-bellwether-/);
  expect(steps).toEqual([kept, 'ipfs config replace', 'sync config', 'sync repo']);
});

test('kubo talks to others in the networks of this machine, and to no other private ones', async () => {
  const [home, vpn, other] = ['192.168.0.0/ipcidr/16', '10.0.0.0/ipcidr/8', '172.16.0.0/ipcidr/12'];
  const filters = [home, vpn, other].map((range) => `/ip4/${range}`);
  const cards = onCards({ eth0: ['192.168.1.5/24'], docker0: ['172.17.0.1/16'] });
  const listsAfter = async (options: DaemonContext['options'] = {}) => {
    await kubo().prepare(placeWith(options), soon());
    const { Swarm, Addresses } = JSON.parse(readFileSync(join(folder, 'config'), 'utf8'));
    return [Swarm.AddrFilters, Addresses.NoAnnounce];
  };
  try {
    const left = [`/ip4/${vpn}`, `/ip4/${other}`];
    await kubo().prepare(placeWith(), soon());
    const made = { ...config, Swarm: { AddrFilters: filters } };
    const asMade = { ...made, Addresses: { ...config.Addresses, NoAnnounce: filters } };
    writeFileSync(join(folder, 'config'), JSON.stringify(asMade));
    expect(await listsAfter()).toEqual([left, left]);
    const settings = { 'Swarm.AddrFilters': filters };
    expect(await listsAfter({ settings })).toEqual([filters, left]);
    // In a person's repo, these are the person's own filters.
    for (const name of ['made-by-bellwether', 'config.before-settings']) rmSync(join(folder, name));
    expect(await listsAfter()).toEqual([filters, left]);
  } finally {
    cards.mockRestore();
  }
});

const answering = (answers: Readonly<Record<string, unknown>>) =>
  clientOf(
    createServer((request, response) => {
      const answer = answers[request.url?.replace('/api/v0/', '') ?? ''];
      response.writeHead(answer === undefined ? 500 : 200, { 'content-type': 'application/json' });
      response.end(JSON.stringify(answer ?? { Message: 'not here', Code: 0, Type: 'error' }));
    }),
  );

async function clientOf(server: Server) {
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const url = `http://127.0.0.1:${port}`;
  const client = createDaemonClient({ url, authorization: null, tls: null });
  closers.push(async () => {
    await client.close();
    server.closeAllConnections();
    await once(server.close(), 'close');
  });
  return client;
}
const id = { ID: 'ours', AgentVersion: 'kubo/0.39.0/' };

test('a kubo that is set to count no bandwidth is a living one', async () => {
  const client = await answering({ id, 'swarm/peers': { Peers: null } });
  const { ready, facts } = await kubo().check(client, soon(), null);
  expect([ready, facts.peer_count, facts.bandwidth_in]).toEqual([true, 0, null]);
});

test('a repo with more objects than can be counted in time still tells its size and pins', async () => {
  const server = createServer(({ url }, response) => {
    if (url === '/api/v0/repo/stat?size-only=true')
      response.end(JSON.stringify({ RepoSize: 96, StorageMax: 100, NumObjects: 0 }));
    if (url?.startsWith('/api/v0/pin/ls')) response.end('{"Cid":"a","Type":"recursive"}\n');
  });
  const client = await clientOf(server);
  const stock = await takeStock(client, soon(), 100);
  expect(stock).toEqual({ repoBytes: 96, storageMax: 100, objects: null, pins: 1 });
});

test('a kubo that does not report its id fails the check', async () => {
  const client = await answering({ 'swarm/peers': { Peers: null } });
  await expect(kubo().check(client, soon(), null)).rejects.toThrow(/HTTP 500/);
});

test('a private kubo says that it needs a new start after a rotation, and gets the key', async () => {
  const place = placeWith({ privateNetwork: true });
  const adapter = kubo();
  const client = await answering({ id, 'swarm/peers': { Peers: null } });
  const codes = async () =>
    (await adapter.check(client, soon(), place)).problems.map(({ code }) => code);
  await adapter.prepare(place, soon());
  expect(await codes()).not.toContain('outdated-everywhere');
  networkKey = keyOf('cd');
  expect(await codes()).toContain('outdated-everywhere');
  await adapter.prepare(place, soon());
  expect(readFileSync(join(folder, 'swarm.key'), 'utf8')).toBe(networkKey);
  expect(await codes()).not.toContain('outdated-everywhere');
});

test('a key file that can not be used costs a running kubo nothing but a problem', async () => {
  const place = placeWith({ privateNetwork: true });
  await kubo().prepare(place, soon());
  const client = await answering({ id, 'swarm/peers': { Peers: null } });
  const adapter = createKubo({
    role: 'worker',
    networkKey: () => Promise.reject(new Error('the key of this file was dropped')),
  });
  const { ready, problems } = await adapter.check(client, soon(), place);
  expect(ready).toBe(true);
  expect(problems).toContainEqual({
    code: 'no-network-key',
    text: "it can't start again: the key of this file was dropped",
  });
});

function theirRepo(more: object): void {
  mkdirSync(folder);
  writeFileSync(join(folder, 'config'), JSON.stringify({ ...config, ...more }));
}
const stored = () =>
  JSON.parse(readFileSync(join(folder, 'config'), 'utf8'), (_, value) => value ?? undefined);

test("a person's repo keeps its addresses, and is probed there", async () => {
  const Addresses = { API: ['/unix/api', '/ip6/::/tcp/5555'], Gateway: '/ip4/0.0.0.0/tcp/80' };
  theirRepo({ Addresses });
  const place = placeWith();
  const kept = kubo().keptPorts?.(place);
  expect(kept).toEqual({ rpc: 5555, gateway: 80 });
  expect(kubo().keptPorts?.(placeWith({ ports: { rpc: 1 } }))).toEqual({ gateway: 80 });
  const context = { ...place, ports: { ...place.ports, ...kept } };
  await kubo().prepare(context, soon());
  expect([steps, kubo().endpoint(context).url]).toEqual([[], 'http://[::1]:5555']);
});

test.each([
  ['daemons.ipfs.auth', { API: { Authorizations: { me: { AuthSecret: 'bearer:x' } } } }],
  ['daemons.ipfs.ports.rpc', { Addresses: { API: '/ip4/127.0.0.1/tcp/0' } }],
])('a repo that the agent could not probe is refused, naming %s', async (setting, more) => {
  theirRepo(more);
  const refusal = { why: 'bad-config', message: expect.stringContaining(setting) };
  await expect(kubo().prepare(placeWith(), soon())).rejects.toMatchObject(refusal);
});

test('a managed kubo gets its credentials, and refusing them is no silence', async () => {
  theirRepo({ API: { Authorizations: { me: { AuthSecret: 'bearer:x' } } } });
  const file = join(folder, 'secret');
  writeFileSync(file, 'x\n');
  const place = placeWith({ auth: { type: 'bearer', file } });
  await kubo().prepare(place, soon());
  expect(kubo().endpoint(place).authorization).toBe('Bearer x');
  const client = await clientOf(createServer((_, response) => response.writeHead(403).end()));
  const found = await kubo().check(client, soon(), place);
  expect(found).toMatchObject({ ready: true, problems: [{ code: 'unauthorized' }] });
  expect((await kubo().check(client, soon(), null)).problems).toEqual(found.problems);
});

test.each([
  ['local', { network: 'local' }, { network: 'public' }, { privateNetwork: false }],
  ['private', { privateNetwork: true }, { privateNetwork: false }, { network: 'public' }],
] as const)(
  'a %s network is reported, and only its own setting ends it',
  async (network, options, opening, other) => {
    const Addresses = { ...config.Addresses, Swarm: ['/ip4/0.0.0.0/tcp/1', '/ip4/0.0.0.0/udp/1'] };
    const original = { Addresses, Bootstrap: ['auto'], DNS: { Resolvers: { '.': 'auto' } } };
    theirRepo(original);
    const client = await answering({ id });
    const networkAfter = async (place: DaemonContext) => {
      await kubo().prepare(place, soon());
      return (await kubo().check(client, soon(), place)).facts.network;
    };
    expect(await networkAfter(placeWith(options))).toBe(network);
    expect(await networkAfter(placeWith(options))).toBe(network);
    expect(await networkAfter(placeWith())).toBe(network);
    expect(await networkAfter(placeWith(other))).toBe(network);
    writeFileSync(join(folder, 'config'), JSON.stringify({ ...config, ...original }));
    expect(await networkAfter(placeWith()), 'with an older configuration').toBe(network);
    expect(await networkAfter(placeWith(opening))).toBe('public');
    expect(await networkAfter(placeWith())).toBe('public');
    expect(stored()).toMatchObject(original);
    expect(stored().Routing.Type).toBeUndefined();
  },
);

test('a private kubo that had to wait for its key does not become local', async () => {
  const place = placeWith({ privateNetwork: true });
  const keyless = createKubo({ role: 'worker', networkKey: async () => null });
  await expect(keyless.prepare(place, soon())).rejects.toThrow('no network key yet');
  await kubo().prepare(place, soon());
  expect(stored().Addresses.Swarm).toEqual(config.Addresses.Swarm);
});

test('a local kubo filters all but loopback, whatever its settings say', async () => {
  const settings = { Swarm: { AddrFilters: [] } };
  await kubo().prepare(placeWith({ network: 'local', settings }), soon());
  const filters: string[] = stored().Swarm.AddrFilters;
  const blocked = new BlockList();
  for (const [, family, network = '', , bits] of filters.map((one) => one.split('/')))
    if (family === 'ip4') blocked.addSubnet(network, Number(bits));
  const firstBytes = Array.from({ length: 256 }, (_, byte) => byte);
  expect(firstBytes.filter((byte) => !blocked.check(`${byte}.255.0.1`))).toEqual([127]);
  expect(filters).toContain('/ip6/::/ipcidr/0');
});

test("an opened kubo has the user's filters from before and since", async () => {
  const before = ['/ip4/10.0.0.0/ipcidr/8', '/ip6/::/ipcidr/0'];
  const since = '/ip4/192.0.2.0/ipcidr/24';
  theirRepo({ Swarm: { AddrFilters: before } });
  await kubo().prepare(placeWith({ network: 'local' }), soon());
  const edited = stored();
  edited.Swarm.AddrFilters.push(since);
  writeFileSync(join(folder, 'config'), JSON.stringify(edited));
  await kubo().prepare(placeWith({ network: 'local' }), soon());
  await kubo().prepare(placeWith({ network: 'public' }), soon());
  expect(stored().Swarm.AddrFilters).toEqual([...before, since]);
});

test.each([
  [{ network: 'local' }, '/ip4/127.0.0.1/tcp/1', 'local', false],
  [{ network: 'local' }, '/ip4/192.0.2.1/tcp/1', 'public', true],
  [{ network: 'local' }, '/ip4/127.0.0.1/tcp/1/p2p/relay/p2p-circuit', 'public', true],
  [{ network: 'local', privateNetwork: true }, '/ip6/2001:db8::1/tcp/1', 'private', true],
  [{}, '/ip4/192.0.2.1/tcp/1', 'public', false],
] as const)(
  '%j with a peer at %s is %s; reported: %s',
  async (options, Addr, network, isReported) => {
    const place = placeWith(options);
    await kubo().prepare(place, soon());
    const client = await answering({ id, 'swarm/peers': { Peers: [{ Peer: 'other', Addr }] } });
    const { facts, problems } = await kubo().check(client, soon(), place);
    expect(facts.network).toBe(network);
    expect(problems.some(({ code }) => code === 'outside-peer')).toBe(isReported);
  },
);

test('what `config replace` leaves in the file is set by its path', () => {
  const before = { DNS: { Resolvers: { '.': 'auto' } }, Routing: { Type: 'none' }, A: 1 };
  const wanted = { DNS: { Resolvers: {} }, Routing: { Type: null }, A: 2, Unknown: 1 };
  expect(leftoverPaths(before, wanted, { ...before, A: 2 })).toEqual([
    ['DNS.Resolvers', {}],
    ['Routing.Type', null],
  ]);
});

test('a taken port is the cause of an exit, whatever kubo logged before', () => {
  const logTail = 'ERROR AutoConf is disabled\nError: bind: address already in use';
  expect(kubo().classify({ code: 1, signal: null, logTail })).toBe('port-in-use');
});

test("an external kubo's figures carry their age, and its network is read", async () => {
  const repo = { RepoSize: 1, StorageMax: 100, NumObjects: 1 };
  const client = await clientOf(
    createServer(({ url = '' }, response) => {
      const all = { ...id, ...repo, Bootstrap: ['auto'] };
      response.end(url.includes('pin/ls') ? '' : JSON.stringify(all));
    }),
  );
  const adapter = kubo();
  const check = () => adapter.check(client, soon(), null);
  await vi.waitFor(async () => expect((await check()).facts.network).toBe('public'), 20_000);
  const countedMs = Date.parse(String((await check()).facts.counted_at));
  const now = vi.spyOn(Date, 'now').mockReturnValue(countedMs + 42_000);
  const { facts, detail } = await check().finally(() => now.mockRestore());
  expect([facts.counted_seconds_ago, detail]).toEqual([42, expect.stringContaining('42 s ago')]);
});
