/** Real daemons that answer but don't do their work: dead pins, a corrupt block, a slow kubo. */
import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { blockKey, parseCid } from '#content/ipld/cid-text.ts';
import { freePorts } from '../e2e/cluster.ts';
import { incidentsOn, pinDead, pinThere, putNode, rawCidOf, stateThere } from './dead-pins.ts';
import { createSharedFleet, poll, type SharedFleet, service } from './shared-fleet.ts';

const first = 'master-1';
const second = 'master-2';
const names = [first, second];
const seeds = Array.from({ length: 12 }, (_, seed) => seed);
let fleet: SharedFleet;
let dead: string[];
/** A pin whose root is there and whose child is not. It holds kubo's pin lock. */
let partial: string;
let file: string;

beforeAll(async () => {
  const free = await freePorts(4 * names.length);
  fleet = await createSharedFleet(names, {
    daemonsOf: (name) => {
      const [api, proxy, cluster, pinning] = free.slice(4 * names.indexOf(name));
      // The dead pins must outlast these tests.
      const settings = { CLUSTER_IPFSHTTP_PINTIMEOUT: '20m' };
      const ports = { api, proxy, cluster, pinning };
      return { unresponsiveMs: 60_000, [service]: { mode: 'managed', ports, settings } };
    },
  });
  await fleet.start();
  await pinThere(fleet, first, await putNode(fleet, first, ['direct']), '?mode=direct');
  partial = await putNode(fleet, first, [{ '/': await rawCidOf('a child that nobody has') }]);
  await pinThere(fleet, first, partial);
  dead = await pinDead(fleet, first, seeds);
  file = await fleet.add(first, 'good', 2);
});
afterAll(() => fleet.cluster.end());

const incidents = async (code: string) =>
  (await incidentsOn(fleet, first)).filter((incident) => incident.code === code);
const problemsOf = async (node: string, type: string) =>
  (await fleet.cluster.daemon(node, type))?.finding?.problems;

/** Lets the process run for a tenth of the time, until the returned function is called. */
function slowDown(pid: number): () => Promise<void> {
  let isOver = false;
  const ended = (async (): Promise<void> => {
    while (!isOver) {
      process.kill(pid, 'SIGSTOP');
      await wait(1500);
      process.kill(pid, 'SIGCONT');
      await wait(150);
    }
  })();
  return () => {
    isOver = true;
    return ended;
  };
}

test('a dozen dead pins do not hold up a good one', async () => {
  await poll(() => stateThere(fleet, first, file)).toBe('pinned');
  for (const cid of dead) expect(await stateThere(fleet, first, cid)).toBe('pinning');
});

test('a slow kubo is an incident, degrades its node and is not ready', async () => {
  const { pid = null } = (await fleet.cluster.daemon(second, 'ipfs')) ?? {};
  if (pid === null) throw new Error('kubo has no process');
  const readiness = async () =>
    (await fetch(`${fleet.cluster.node(second).url}/readyz/ipfs`)).json();
  const restore = slowDown(pid);
  onTestFinished(restore);
  await poll(() => incidents('daemon-slow')).toMatchObject([
    {
      nodes: [second],
      text: expect.stringMatching(/^kubo on master-2: it takes .* on other members\./),
    },
  ]);
  await poll(readiness).toEqual({ ready: false, unmet: ['fast'] });
  expect(await fleet.cli(first, 'health', second)).toMatch(/degraded|unhealthy/);
  await restore();
  await poll(() => incidents('daemon-slow')).toEqual([]);
  await poll(readiness).toEqual({ ready: true, unmet: [] });
});

test('the dead pins are named, and the direct pin is not taken for lost', async () => {
  const cids = [...dead, partial].sort();
  await poll(() => problemsOf(first, service)).toEqual([
    { code: 'pins-stalled', text: `13 pins make no progress: ${cids.join(' ')}` },
  ]);
  await poll(() => incidents('daemon-pins-stalled')).toContainEqual(
    expect.objectContaining({
      nodes: [first],
      text: expect.stringMatching(`${cids[0]} ${cids[1]} .*\`bellwether pin rm CID\``),
    }),
  );
  expect((await fleet.cluster.daemon(first, service))?.finding?.facts).toMatchObject({
    pins_count: 15,
    pins_pinned: 2,
    counted_seconds_ago: expect.any(Number),
  });
});

test('kubo serves no corrupt block, and dead pins do not delay its repair', async () => {
  const folder = (await fleet.cluster.daemon(first, 'ipfs'))?.folder ?? '';
  const key = blockKey(parseCid(file, 'cid')).slice(1);
  const [path = ''] = globSync(join(folder, 'blocks', '*', `${key}.data`));
  const cat = () => fleet.call(first, 'ipfs', `api/v0/cat?offline=true&arg=${file}`);
  writeFileSync(path, readFileSync(path).fill('x', 0, 8));
  expect((await cat()).text).not.toContain('xxxxxxxx');
  await fleet.run(first, 'pin', 'verify', file);
  await poll(cat).toEqual({ ok: true, text: 'good'.repeat(1000) });
  expect(await stateThere(fleet, first, partial)).toBe('pinning');
});

test("gc names the pin that holds kubo's lock, and ignores those without a root", async () => {
  const gc = async (): Promise<string> => {
    const { exit, out, err } = await fleet.run(first, 'gc');
    return `exit ${exit}: ${out}${err}`.replaceAll(/\s+/g, ' ');
  };
  await poll(gc).toContain(`ipfs pin add ${partial}`);
  await poll(async () => (await fleet.run(first, 'pin', 'rm', partial)).exit).toBe(0);
  await poll(gc).toMatch(/^exit 0/);
  for (const cid of dead) expect(await stateThere(fleet, first, cid)).toBe('pinning');
});

test('the incident ends when the pins are removed', async () => {
  await poll(() => fleet.pins(first)).toEqual(expect.arrayContaining(dead));
  await fleet.cli(first, 'pin', 'rm', ...dead);
  await poll(() => incidents('daemon-pins-stalled')).toEqual([]);
});
