/**
 * Release 0.7 stores 300 files on the engine ipfs-cluster, and leaves copies to the peers' pins.
 * After the upgrade they are all unpinned in ipfs-cluster and collected there at once.
 */
import { expect, onTestFinished, test } from 'vitest';
import { userOf } from '../daemons/engine-cluster.ts';
import { createSharedFleet, poll, service } from '../daemons/shared-fleet.ts';
import { fetchAsOwner } from '../e2e/owner.ts';
import { programOfCommit, releasedCommits } from './releases.ts';

const first = 'master-1';
const names = [first, 'master-2', 'master-3'];
const count = 300;
const together = 10;

test('an upgraded fleet keeps every pin that it lists after a mass unpin and a collection', async () => {
  const released = programOfCommit(releasedCommits['0.7.0']);
  const programs = new Map(names.map((name) => [name, released]));
  const fleet = await createSharedFleet(names, { programOf: (name) => programs.get(name) });
  const { cluster } = fleet;
  onTestFinished(cluster.end);
  await fleet.start();
  const files = new Map<string, string>();
  for (let at = 0; at < count; at += together) {
    const texts = Array.from({ length: together }, (_, i) => `file-${at + i}`);
    const cids = await Promise.all(texts.map((text) => fleet.add(first, text, 3)));
    for (const [i, cid] of cids.entries()) files.set(cid, texts[i]?.repeat(1000) ?? '');
  }
  async function pinCounts(name: string) {
    const pins = await userOf(cluster).kuboPins(name);
    const own = pins.filter((pin) => pin.includes(' bellwether:')).length;
    return { own, peers: pins.filter((pin) => files.has(pin)).length };
  }
  // 0.7 removes its own pins at its audits, which may be ten minutes apart.
  for (const name of names) {
    await poll(async () => (await pinCounts(name)).peers).toBe(count);
    await poll(async () => (await pinCounts(name)).own).toBeLessThan(count);
  }

  for (const name of names) {
    await cluster.signal(name, 'SIGTERM');
    programs.delete(name);
    cluster.start(name);
    await cluster.runs(name, service);
    await poll(() => pinCounts(name)).toEqual({ own: count, peers: count });
  }

  const url = (await cluster.daemon(first, service))?.url;
  for (const cid of files.keys())
    expect((await fetchAsOwner(`${url}/pins/${cid}`, { method: 'DELETE' })).status).toBe(200);
  for (const name of names) await poll(async () => (await pinCounts(name)).peers).toBe(0);
  expect((await fetchAsOwner(`${url}/ipfs/gc`, { method: 'POST' })).status).toBe(200);
  await poll(() => fleet.cli(first, 'status')).toContain('gone from ipfs-cluster');

  for (const name of names) {
    const stored = await fleet.storedIn(name, [...files.keys()]);
    const whole = new Set([...files].flatMap(([cid, text], i) => (stored[i] === text ? cid : [])));
    const { pins } = await fleet.withClient(first, (client) => client.listPins({ limit: count }));
    expect(pins.length).toBeGreaterThanOrEqual(count - 100);
    expect(pins.map(({ cid }) => cid).filter((cid) => !whole.has(cid))).toEqual([]);
  }
}, 600_000);
