/** Which existing ipfs-cluster folders the agent manages, and which it leaves untouched. */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { Federation } from '#daemons/cluster/federation.ts';
import { createClusterFollowAdapter } from '#daemons/cluster/follow.ts';
import { createClusterServiceAdapter } from '#daemons/cluster/service.ts';
import { createDaemonContext } from '#daemons/daemon-context.ts';
import { type DaemonOptions, daemonIssues } from '#daemons/options.ts';

let root: string;
let folder: string;
let announced: number;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'bellwether-ownership-'));
  folder = join(root, 'theirs');
  announced = 0;
});
afterEach(() => rmSync(root, { recursive: true }));

const crdt = { consensus: { crdt: {} } };

function make(home: string, service: object, id = 'their-peer'): void {
  mkdirSync(home, { recursive: true });
  writeFileSync(join(home, 'service.json'), JSON.stringify(service));
  writeFileSync(join(home, 'identity.json'), JSON.stringify({ id }));
}

const federation = {
  peerName: 'a',
  templateUrl: () => 'http://bellwether:t@127.0.0.1:9099/v1/federation/service.json',
  isEnrolled: async (id: string) => id === 'enrolled',
  announce: async () => {
    announced += 1;
    return { secret: 'f00d', peers: [] };
  },
} as unknown as Federation;
const deps = {
  federation,
  swarmHost: '127.0.0.1',
  foreignPeers: { resolve: async () => [], addresses: () => [], silent: () => [] },
  wallMs: () => 0,
};
const service = createClusterServiceAdapter(deps);
const follower = createClusterFollowAdapter(deps);

const contextOf = (options: DaemonOptions) => ({
  ...createDaemonContext({
    options: { folder, ...options },
    runFolder: join(root, 'daemons', 'ipfs_cluster_service'),
    binary: 'unused',
    ports: { api: 9094, cluster: 9096 },
    endpointOf: () => ({ url: 'http://127.0.0.1:5001', authorization: null, tls: null }),
    peerIdOf: () => null,
  }),
  run: async ([, parent = '', name = '']: readonly string[], env: Record<string, string>) => {
    make(env.IPFS_CLUSTER_PATH ?? join(parent, name), crdt);
    return '';
  },
});
const prepare = (adapter = service, options: DaemonOptions = {}) =>
  adapter.prepare(contextOf(options), new AbortController().signal);
const refusal = (text: string) => ({ why: 'bad-config', message: expect.stringContaining(text) });

test("a user's service folder is refused untouched, and the opt-in is named", async () => {
  make(folder, crdt);
  await expect(prepare()).rejects.toMatchObject(refusal('ipfs_cluster_service.takeOver: true'));
  expect([announced, readdirSync(folder).sort()]).toEqual([0, ['identity.json', 'service.json']]);
  expect((await prepare(service, { takeOver: true })).env.CLUSTER_SECRET).toBe('f00d');
});

test.each(['service.json', 'identity.json'])("one without %s is still the user's", async (file) => {
  make(folder, crdt);
  rmSync(join(folder, file));
  await expect(prepare()).rejects.toMatchObject(refusal('takeOver'));
});

test('a Raft folder is refused even with the opt-in', async () => {
  make(folder, { consensus: { raft: {} } });
  await expect(prepare(service, { takeOver: true })).rejects.toMatchObject(refusal('Raft'));
});

test.each<[string, () => unknown]>([
  ['that the agent made', () => prepare()],
  ['that release 0.1.0 ran', () => make(folder, crdt, 'enrolled')],
  [
    'under DATA/daemons',
    () => {
      folder = join(root, 'daemons', 'old');
      make(folder, crdt);
    },
  ],
])('a folder %s is managed', async (_, create) => {
  await create();
  expect((await prepare()).env.CLUSTER_SECRET).toBe('f00d');
});

test('a service with a password needs auth, and is then probed with it', async () => {
  make(folder, { ...crdt, api: { restapi: { basic_auth_credentials: { a: 'b' } } } });
  await expect(prepare(service, { takeOver: true })).rejects.toMatchObject(refusal('.auth'));
  const file = join(root, 'password');
  writeFileSync(file, 'a:b\n');
  const options = { mode: 'managed', takeOver: true, auth: { type: 'basic', file } } as const;
  expect(daemonIssues('ipfs_cluster_service', options)).toEqual([]);
  await prepare(service, options);
  expect(service.endpoint(contextOf(options)).authorization).toBe('Basic YTpi');
});

test("a user's follower keeps its cluster, source and listen address", async () => {
  const source = 'https://cluster.example/service.json';
  make(join(folder, 'films'), { source });
  const follow = (initUrl: string) => ({ clusterName: 'films', initUrl, bootstrapPeers: [] });
  await expect(prepare(follower)).rejects.toMatchObject(refusal("the cluster 'films'"));
  await expect(
    prepare(follower, { follow: follow('https://other.example/') }),
  ).rejects.toMatchObject(refusal('takeOver'));
  const { env } = await prepare(follower, { follow: follow(source) });
  expect(env).not.toHaveProperty('CLUSTER_LISTENMULTIADDRESS');
  expect(readFileSync(join(folder, 'films', 'service.json'), 'utf8')).toContain(source);
  expect((await prepare(follower, { takeOver: true })).args).toContain('bellwether');
});
