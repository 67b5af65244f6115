/**
 * ipfs-cluster never fetches over a connection that was opened between the start of its swarm and
 * that of its bitswap. It opens its request log in between, so a named pipe holds it there.
 */
import { mkdtempSync, openSync, rmSync } from 'node:fs';
import { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../e2e/ports.ts';
import { incidentsOn, pinThere, putNode } from './dead-pins.ts';
import { createSharedFleet, poll, service } from './shared-fleet.ts';

const names = ['master-1', 'master-2'];

const drain = (pipe: string): Socket => new Socket({ fd: openSync(pipe, 'r+') }).resume();

/** Starts two masters. The service of `held` has overlooked its connection to that of `other`. */
async function overlook(whose: 'leader' | 'other master') {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-pipes-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const pipeOf = (name: string): string => join(dir, name);
  await execa('mkfifo', names.map(pipeOf));
  const readers = new Map(names.map((name) => [name, drain(pipeOf(name))]));
  onTestFinished(() => {
    for (const reader of readers.values()) reader.destroy();
  });
  const free = await freePorts(4 * names.length);
  const portsOf = (name: string) => {
    const [api, proxy, cluster, pinning] = free.slice(4 * names.indexOf(name));
    return { api, proxy, cluster, pinning };
  };
  const fleet = await createSharedFleet(names, {
    daemonsOf: (name) => {
      const settings = { CLUSTER_RESTAPI_HTTPLOGFILE: pipeOf(name) };
      return { [service]: { mode: 'managed', ports: portsOf(name), settings } };
    },
  });
  onTestFinished(fleet.cluster.end);
  await fleet.start();
  const leader = await fleet.cluster.leader();
  const second = names.find((name) => name !== leader) ?? '';
  const [held, other] = whose === 'leader' ? [leader, second] : [second, leader];

  await fleet.cli(held, 'daemon', 'stop', service);
  readers.get(held)?.destroy();
  const started = fleet.cli(held, 'daemon', 'start', service);
  const listening = () => execa('ss', ['-Htln', `sport = ${portsOf(held).cluster}`]);
  await poll(async () => (await listening()).stdout).not.toBe('');
  await fleet.cli(other, 'daemon', 'restart', service, '--force');
  readers.set(held, drain(pipeOf(held)));
  await started;

  const pid = async () => (await fleet.cluster.daemon(held, service))?.pid;
  const overlooking = await pid();
  const cids: string[] = [];
  async function write(node: string): Promise<void> {
    const cid = await putNode(fleet, node, [cids.length]);
    await pinThere(fleet, node, cid);
    cids.push(cid);
  }
  async function expectHealed(): Promise<void> {
    await poll(() => fleet.pinset(held).catch(() => [])).toEqual(cids.toSorted());
    await poll(() => fleet.pins(leader)).toEqual(cids.toSorted());
    expect(await pid()).not.toBe(overlooking);
  }
  return { fleet, held, other, write, expectHealed };
}

test.for(['leader', 'other master'] as const)(
  'the service of the %s is healed under constant writes to the other one',
  async (whose) => {
    const { fleet, held, other, write, expectHealed } = await overlook(whose);
    const writeAndList = () => write(other).then(() => fleet.pinset(held).catch(() => []));
    await expect.poll(writeAndList, { timeout: 150_000, interval: 1000 }).not.toEqual([]);
    await expectHealed();
  },
);

test("its own writes don't hide the fault of the leader's service", {
  timeout: 480_000,
}, async () => {
  const { fleet, held, other, write, expectHealed } = await overlook('leader');
  await fleet.cli(held, 'daemon', 'heal', service, 'off');
  await write(held);
  for (let i = 0; i < 10; i += 1) await write(other);
  const writeAndAsk = () => write(held).then(() => incidentsOn(fleet, held));
  await expect
    .poll(writeAndAsk, { timeout: 300_000, interval: 5000 })
    .toContainEqual(expect.objectContaining({ code: 'daemon-pinset-behind', nodes: [held] }));
  const backup = await fleet.run(held, 'backup', join(fleet.cluster.dir, 'cluster.backup'));
  expect(backup.exit).toBe(9);
  expect(backup.out + backup.err).toContain('ipfs-cluster-service is behind');

  await fleet.cli(held, 'daemon', 'heal', service, 'on');
  await expectHealed();
});
