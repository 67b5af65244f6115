/** What a start wants in kubo's configuration, and what it leaves as a person wrote it. */
import { expect, test } from 'vitest';
import { type KuboConfig, wantedConfig, withSwarmPort } from '#daemons/kubo/kubo-config.ts';
import type { DaemonOptions } from '#daemons/options.ts';
import { onCards } from '../cluster/mesh/network.ts';

const made = {
  Identity: { PeerID: 'p' },
  Addresses: { Swarm: ['/ip4/0.0.0.0/tcp/4001', '/ip4/0.0.0.0/udp/4001/quic-v1'] },
  Datastore: {},
};
const current: KuboConfig = made;
const ports = { rpc: 5002, gateway: 8081, swarm: 4005 };
const inOurs = { role: 'worker', ours: true, diskBytes: 1, socket: () => '/run/rpc.sock' } as const;
const inTheirs = { ...inOurs, ours: false };

type Settings = NonNullable<DaemonOptions['settings']>;
const withSettings = (settings: Settings, config = current) =>
  wantedConfig(config, { options: { settings, ports }, ports }, inTheirs);

test('the swarm port is changed where it is one of ours, and a port of its own choice stays', () => {
  expect(withSwarmPort(current.Addresses.Swarm ?? [], 4005)).toEqual([
    '/ip4/0.0.0.0/tcp/4005',
    '/ip4/0.0.0.0/udp/4005/quic-v1',
  ]);
  expect(withSwarmPort(['/ip4/127.0.0.1/tcp/0'], 4005)).toEqual(['/ip4/127.0.0.1/tcp/0']);
  expect(withSwarmPort([], 4005)).toEqual([]);
});

test("in a person's repo only what the operator asked for is changed", () => {
  const options = { storageMax: 5_000_000, settings: { 'Swarm.ConnMgr.HighWater': 7 } };
  const Addresses = {
    ...made.Addresses,
    API: '/ip4/10.0.0.1/tcp/1',
    Gateway: '/ip4/0.0.0.0/tcp/80',
  };
  const theirs = { ...made, Addresses };
  expect(wantedConfig(theirs, { options, ports }, { ...inTheirs, diskBytes: 8e12 })).toEqual({
    ...theirs,
    Datastore: { StorageMax: '5000000B' },
    Swarm: { ConnMgr: { HighWater: 7 } },
  });
  expect(wantedConfig(theirs, { options: { ports }, ports }, inTheirs).Addresses).toEqual({
    Swarm: ['/ip4/0.0.0.0/tcp/4005', '/ip4/0.0.0.0/udp/4005/quic-v1'],
    API: '/ip4/10.0.0.1/tcp/5002',
    Gateway: '/ip4/0.0.0.0/tcp/8081',
  });
});

test('settings can publish the gateway', () => {
  const Gateway = '/ip4/0.0.0.0/tcp/80';
  const options = { settings: { 'Addresses.Gateway': Gateway } };
  expect(wantedConfig(current, { options, ports }, inOurs).Addresses).toMatchObject({ Gateway });
});

test("an IPv4 address of this machine does not lift kubo's IPv6 filter", () => {
  const cards = onCards({ eth0: ['192.168.1.5/24'] });
  const Swarm = { AddrFilters: ['/ip6/::/ipcidr/3'] };
  const wanted = wantedConfig({ ...made, Swarm }, { options: {}, ports }, inOurs);
  cards.mockRestore();
  expect(wanted.Swarm).toMatchObject(Swarm);
});

test('in a repo of ours the role sets the limits, and the operator has the last word', () => {
  const limits = (role: 'master' | 'worker' | 'leecher', settings = {}) =>
    wantedConfig(current, { options: { settings }, ports }, { ...inOurs, role }).Swarm;
  for (const [role, HighWater] of [
    ['master', 400],
    ['worker', 250],
    ['leecher', 96],
  ] as const)
    expect(limits(role)).toMatchObject({ ConnMgr: { HighWater } });
  const own = { 'Swarm.ConnMgr.HighWater': 9 };
  expect(limits('master', own)).toMatchObject({ ConnMgr: { HighWater: 9, LowWater: 200 } });
});

test('a repo of ours may grow with its disk, or as far as the operator says', () => {
  const store = (options: { storageMax?: number }, diskBytes = 8e12) =>
    wantedConfig(current, { options, ports }, { ...inOurs, diskBytes }).Datastore;
  const usual = { GCPeriod: '1h', HashOnRead: true };
  // The agent's own store has the same blocks on that disk.
  expect(store({})).toEqual({ ...usual, StorageMax: '8000000000000B', StorageGCWatermark: 40 });
  const asked = { ...usual, StorageMax: '5000000B', StorageGCWatermark: 85 };
  expect(store({ storageMax: 5_000_000 })).toEqual(asked);
  // A disk that doesn't tell its size: kubo's own limit stays.
  expect(store({}, 0)).toEqual({ ...usual, StorageGCWatermark: 85 });
});

test.each<Settings>([
  { 'Addresses.API': '/ip4/0.0.0.0/tcp/5001' },
  { 'Addresses.API': '/ip4/0.0.0.0/tcp/1', Addresses: { API: '/ip4/0.0.0.0/tcp/5001' } },
])('nobody moves the API away from loopback, where everybody could call it: %j', (settings) => {
  const apiOf = (how: typeof inTheirs, auth?: 'none') =>
    wantedConfig(current, { options: { settings, ports, auth }, ports }, how).Addresses;
  const onLoopback = { API: '/ip4/127.0.0.1/tcp/5002' };
  expect(apiOf(inTheirs)).toMatchObject(onLoopback);
  expect(apiOf(inOurs, 'none')).toMatchObject({ ...onLoopback, Gateway: expect.any(String) });
  expect(apiOf(inOurs)).toMatchObject({ API: '/unix/run/rpc.sock' });
  expect(apiOf(inOurs)).not.toMatchObject({ Gateway: expect.anything() });
});

const Spec = { type: 'flatfs', path: 'blocks' };
const withSpec: KuboConfig = { ...made, Datastore: { Spec, StorageMax: '10GB' } };

test.each([true, false])(
  "only the agent's own repo syncs its blocks; is a store: %s",
  (isStore) => {
    const specOf = (ours: boolean) =>
      wantedConfig(withSpec, { options: {}, ports }, { ...inTheirs, ours, isStore }).Datastore;
    expect(specOf(true)).toMatchObject({ Spec: { ...Spec, sync: true } });
    expect(specOf(false)).toEqual(withSpec.Datastore);
  },
);

test("settings nested as in kubo's own config keep their neighbours, as those by path do", () => {
  const settings = {
    Datastore: { StorageMax: '50GB' },
    Addresses: { NoAnnounce: ['/ip4/1.2.3.4'] },
  };
  const { Datastore, Addresses } = withSettings(settings, withSpec);
  expect(Datastore).toEqual({ Spec, StorageMax: '50GB' });
  expect(Addresses).toMatchObject({
    NoAnnounce: ['/ip4/1.2.3.4'],
    Swarm: ['/ip4/0.0.0.0/tcp/4005', '/ip4/0.0.0.0/udp/4005/quic-v1'],
  });
  expect(withSettings({ 'Datastore.StorageMax': '50GB' }, withSpec).Datastore).toEqual(Datastore);
});

test('an empty object empties what is there, and what is set after it is alone there', () => {
  const DNS = { Resolvers: { '.': 'auto' } };
  const options = { network: 'local' as const };
  const resolvers = (settings: Settings) =>
    wantedConfig({ ...made, DNS }, { options: { ...options, settings }, ports }, inTheirs).DNS;
  const eth = { 'eth.': 'https://dns.example/dns-query' };
  expect(resolvers({ DNS: { Resolvers: eth } })).toEqual({ Resolvers: eth });
  expect(resolvers({})).toEqual({ Resolvers: {} });
});

test.each<Settings>([{ Datastore: null }, { Datastore: {} }, { Datastore: { Spec: {} } }])(
  'settings after which kubo would never open its repo again are refused: %j',
  (settings) => {
    expect(() => withSettings(settings, withSpec)).toThrow(/settings: .* Datastore\.Spec/);
  },
);

test('a setting named like the prototype of all objects changes none of them', () => {
  const inner = JSON.parse('{"__proto__": {"spoilt": 1}}');
  withSettings({ '__proto__.spoilt': 1, 'constructor.prototype.spoilt': 1, Swarm: inner });
  withSettings({ Swarm: inner, 'Swarm.__proto__.spoilt': 1 }, { ...made, Swarm: {} });
  expect(Object.hasOwn(Object.prototype, 'spoilt')).toBe(false);
});
