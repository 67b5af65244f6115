/** One master's real daemons: a full pin queue, a foreign lock, and a kubo of an earlier release. */
import { spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { fetchAsOwner } from '../e2e/owner.ts';
import { daemonBinary } from './binaries.ts';
import { incidentsOn, pinDead, stateThere } from './dead-pins.ts';
import { createSharedFleet, poll, type SharedFleet } from './shared-fleet.ts';

const node = 'master-1';
let fleet: SharedFleet;

beforeAll(async () => {
  fleet = await createSharedFleet([node], { daemonsOf: () => ({ coolDownMs: 600_000 }) });
  await fleet.start();
});
afterAll(() => fleet.cluster.end());

const kubo = () => fleet.cluster.daemon(node, 'ipfs');

test('a kubo that has outlived its agent without HashOnRead is restarted with it', async () => {
  const before = await kubo();
  const path = join(before?.folder ?? '', 'config');
  const config = () => JSON.parse(readFileSync(path, 'utf8'));
  await fleet.cluster.signal(node, 'SIGKILL');
  const { Datastore, ...others } = config();
  writeFileSync(
    path,
    JSON.stringify({ ...others, Datastore: { ...Datastore, HashOnRead: false } }),
  );
  await fleet.start();
  await poll(kubo).toMatchObject({
    state: 'running',
    pid: expect.toSatisfy((pid: number) => pid !== before?.pid),
    pendingRestart: [],
  });
  expect(config().Datastore.HashOnRead).toBe(true);
});

test("the times of the agent's reads reach kubo's facts", async () => {
  let added = 0;
  await poll(async () => {
    added += 1;
    await fleet.add(node, `file-${added}`, 1);
    return (await kubo())?.finding?.facts;
  }).toMatchObject({ probe_ms: expect.any(Number), call_ms: expect.any(Number) });
});

test('a full queue is an incident, and a good pin gets its turn', async () => {
  const texts = async (): Promise<string> =>
    (await incidentsOn(fleet, node)).map(({ text }) => text).join('\n');
  const seeds = Array.from({ length: 22 }, (_, seed) => seed);
  await pinDead(fleet, node, seeds);
  const file = await fleet.add(node, 'good', 1);
  await poll(texts).toMatch(/20 pins make no progress, and \d+ others wait: baf/);
  expect(await stateThere(fleet, node, file)).toBe('pin_queued');
  await poll(() => stateThere(fleet, node, file)).toBe('pinned');
  await poll(texts).toContain(': 2 pins make no progress: baf');
});

test('kubo starts without its cool-down once a hand-started one has ended', async () => {
  const { folder, url } = (await kubo()) ?? {};
  await fleet.cli(node, 'daemon', 'stop', 'ipfs');
  const env = { ...process.env, IPFS_PATH: folder ?? '', IPFS_TELEMETRY: 'off' };
  const theirs = spawn(daemonBinary('ipfs'), ['daemon', '--offline'], { env, stdio: 'ignore' });
  onTestFinished(() => void theirs.kill('SIGKILL'));
  await poll(async () => (await fetchAsOwner(`${url}/api/v0/id`, { method: 'POST' })).ok).toBe(
    true,
  );
  await fleet.run(node, 'daemon', 'start', 'ipfs');
  await poll(kubo).toMatchObject({
    lastFailure: { cause: 'repo-locked' },
    cooldownMsRemaining: expect.toSatisfy((ms: number) => ms > 300_000 && ms < 598_000),
  });
  theirs.kill('SIGKILL');
  await poll(kubo).toMatchObject({ state: 'running' });
});
