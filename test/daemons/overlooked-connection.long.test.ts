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
import { pinThere, putNode } from './dead-pins.ts';
import { createSharedFleet, poll, service } from './shared-fleet.ts';

const names = ['master-1', 'master-2'];

const drain = (pipe: string): Socket => new Socket({ fd: openSync(pipe, 'r+') }).resume();

test.for(['leader', 'other master'])(
  'the service of the %s gets its pins under constant writes, after it overlooked a connection',
  async (whose) => {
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
    const other = names.find((name) => name !== leader) ?? '';
    const [held, writer] = whose === 'leader' ? [leader, other] : [other, leader];

    await fleet.cli(held, 'daemon', 'stop', service);
    readers.get(held)?.destroy();
    const started = fleet.cli(held, 'daemon', 'start', service);
    const listening = () => execa('ss', ['-Htln', `sport = ${portsOf(held).cluster}`]);
    await poll(async () => (await listening()).stdout).not.toBe('');
    await fleet.cli(writer, 'daemon', 'restart', service, '--force');
    readers.set(held, drain(pipeOf(held)));
    await started;
    const pid = async () => (await fleet.cluster.daemon(held, service))?.pid;
    const overlooking = await pid();

    const cids: string[] = [];
    async function writeAndList(): Promise<string[]> {
      const cid = await putNode(fleet, writer, [cids.length]);
      await pinThere(fleet, writer, cid);
      cids.push(cid);
      return fleet.pinset(held).catch(() => []);
    }
    await expect.poll(writeAndList, { timeout: 150_000, interval: 1000 }).not.toEqual([]);
    expect(await pid()).not.toBe(overlooking);
    await poll(() => fleet.pinset(held)).toEqual(cids.toSorted());
    await poll(() => fleet.pins(leader)).toEqual(cids.toSorted());
  },
);
