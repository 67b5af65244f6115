/** What a node tells the cluster of its own ipfs-cluster daemons. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { encodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import type { Daemons } from '#daemons/local-daemons.ts';
import { createFederation, type FederationDeps } from '#fleet/federation/federation.ts';
import { peerIdFor } from '../../daemons/cluster/peer-names.ts';
import { createLeadingNode } from './leading-node.ts';

let dataFolder: string;
beforeEach(() => {
  dataFolder = mkdtempSync(join(tmpdir(), 'bellwether-federation-'));
});
afterEach(() => rmSync(dataFolder, { recursive: true, force: true }));

const service = {
  kind: 'ipfs_cluster_service',
  peerId: peerIdFor('the service'),
  port: 9096,
} as const;
const follower = {
  kind: 'ipfs_cluster_follow',
  peerId: peerIdFor('the follower'),
  port: 9196,
} as const;

function open(serviceMode: 'managed' | 'off') {
  const { node, record, proposed, ...others } = createLeadingNode();
  const failures: unknown[] = [];
  /** What is known of the daemons once they run. */
  const running = { state: 'starting', finding: null as unknown, ports: {} };
  const one = (type: string) => ({
    view: () => ({ ...running, mode: type === service.kind ? serviceMode : 'managed' }),
  });
  const federation = createFederation({
    config: { nodeId: 'a', daemons: { coolDownMs: 1000 } } as FederationDeps['config'],
    dataFolder,
    node: () => node,
    nowMs: () => performance.now(),
    daemons: () => ({ one, views: () => [] }) as unknown as Daemons,
    templateUrl: () => '',
    beforeStart: async () => undefined,
    restarts: { inTurn: () => expect.unreachable() },
    onFailure: (_, error) => failures.push(error),
  });
  federation.start();
  const known = () => record().peers.map(({ kind, peerId }) => ({ kind, peerId }));
  return { federation, known, record, running, node, proposed, failures, ...others };
}

const never = new AbortController().signal;

test('where service and follower run on one node it is the service that the cluster knows', async () => {
  const { federation, known, proposed, failures } = open('managed');
  const starts = [service, follower, service, follower];
  for (const own of starts) {
    const view = await federation.announce(own, never);
    expect(view.peers).toMatchObject([{ peerId: service.peerId, trusted: true }]);
  }
  await federation.stop();
  expect(known()).toEqual([{ kind: service.kind, peerId: service.peerId }]);
  expect(proposed.filter((type) => type === 'federation-peer.put')).toHaveLength(1);
  expect(failures).toEqual([]);
});

test('a follower without a service is the daemon that the cluster knows', async () => {
  const { federation, known } = open('off');
  await federation.announce(follower, never);
  await federation.stop();
  expect(known()).toEqual([{ kind: follower.kind, peerId: follower.peerId }]);
});

test('a machine that gets another address says so while its daemon runs', async () => {
  const { federation, record, running, node } = open('off');
  await federation.announce(follower, never);
  const finding = { facts: { peer_id: follower.peerId } };
  Object.assign(running, { state: 'running', finding, ports: { cluster: follower.port } });
  node.mesh.addresses = () => ['/ip4/10.9.9.9/tcp/4101/p2p/a'];
  const told = () => record().peers[0]?.addresses;
  await expect.poll(told, { timeout: 60_000 }).toEqual(['/ip4/10.9.9.9/tcp/9196']);
  await federation.stop();
});

const puts = (proposed: readonly string[]): number =>
  proposed.filter((type) => type === 'federation-peer.put').length;

test('many container networks do not push out the address that others reach', async () => {
  const { federation, record, node } = open('off');
  const containers = Array.from({ length: 16 }, (_, i) => `/ip4/172.${16 + i}.0.1/tcp/4101`);
  node.mesh.addresses = () => ['/ip4/192.168.1.5/tcp/4101', ...containers];
  await federation.announce(follower, never);
  await federation.stop();
  const told = record().peers[0]?.addresses;
  expect(told).toHaveLength(16);
  expect(told).toContain('/ip4/192.168.1.5/tcp/9196');
});

test('a member whose record keeps changing is rate-limited, and its last record is stored', async () => {
  const { federation, known, proposed, ask, pass } = open('off');
  const say = (from: string, text: string) => {
    const told = { kind: follower.kind, peerId: peerIdFor(text), addresses: [] };
    return ask(from, 'cluster-daemon', encodeNodeMessage(told));
  };
  for (let i = 0; i < 5; i++) await say('l1', 'the same');
  expect(puts(proposed)).toBe(1);
  const codes = new Set<string>();
  for (let i = 0; i < 50; i++) await say('l1', `${i}`).catch(({ code }) => codes.add(code));
  expect([puts(proposed), [...codes]]).toEqual([10, ['overloaded']]);
  pass(10_000);
  await say('l1', 'the last');
  expect(known()).toEqual([{ kind: follower.kind, peerId: peerIdFor('the last') }]);
  await expect(say('stranger', 'any')).rejects.toMatchObject({ code: 'forbidden' });
  expect(puts(proposed)).toBe(11);
  await federation.stop();
});

test.each([
  ['peerId', 'x', []],
  ['peerId', '*', []],
  ['peerId', `${follower.peerId},${service.peerId}`, []],
  ['addresses', follower.peerId, ['/ip4/10.0.0.1/tcp/9096', '/x']],
  ['addresses', follower.peerId, ['/ip4/10.0.0.256/tcp/9096']],
  ['addresses', follower.peerId, [`/ip4/10.0.0.1/tcp/9096/p2p/${service.peerId}`]],
])('a daemon whose %s ipfs-cluster would not start with gets into no log', async (...told) => {
  const [field, peerId, addresses] = told;
  const { federation, proposed, ask } = open('off');
  const body = encodeNodeMessage({ kind: follower.kind, peerId, addresses });
  await expect(ask('l1', 'cluster-daemon', body)).rejects.toMatchObject({
    code: 'bad-request',
    message: expect.stringContaining(`${field}: got`),
  });
  expect(puts(proposed)).toBe(0);
  await federation.stop();
});

test('a rate-limited record is sent again until it is stored, without a failure', async () => {
  const { federation, known, node, held, failures, pass } = open('off');
  for (let i = 0; i < 10; i++) node.peers.pace.take('a', 'cluster-daemon');
  const told = federation.announce(follower, never);
  await expect.poll(() => held, { timeout: 60_000 }).toContain('cluster-daemon a');
  pass(10_000);
  await told;
  await federation.stop();
  expect(known()).toEqual([{ kind: follower.kind, peerId: follower.peerId }]);
  expect(failures).toEqual([]);
});
