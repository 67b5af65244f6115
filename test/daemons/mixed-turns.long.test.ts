/** A private fleet with a member of release 0.6 rotates its key in turn, whichever release leads. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Status } from '../../src/client/index.ts';
import { getJson } from '../e2e/cluster.ts';
import { programOfCommit, releasedCommits } from '../upgrade/releases.ts';
import { createSharedFleet, poll, type SharedFleet, service } from './shared-fleet.ts';

const [old, second, third] = ['master-1', 'master-2', 'master-3'];
/** The older member founds the cluster, because one that a newer release founds refuses it. */
const names = [old, second, third];
let fleet: SharedFleet;

const viewsOf = (type: string) => Promise.all(names.map((one) => fleet.cluster.daemon(one, type)));
const pidsOf = async (type: string) => (await viewsOf(type)).map((view) => view?.pid);
const textsOn = async (name: string) =>
  (await getJson<Status>(`${fleet.cluster.node(name).url}/status`))?.incidents.map(
    ({ text }) => text,
  );

async function lead(name: string): Promise<void> {
  await poll(async () => {
    await fleet.run(third, 'switchover', '--to', name);
    return fleet.cluster.leader();
  }).toBe(name);
}

/** Waits until every kubo is a new process. Returns how many were down at once. */
async function restarted(before: readonly unknown[]): Promise<number> {
  let downMax = 0;
  await poll(async () => {
    const kubos = await viewsOf('ipfs');
    const running = kubos.filter((kubo) => kubo?.state === 'running');
    downMax = Math.max(downMax, names.length - running.length);
    return running.filter((kubo) => !before.includes(kubo?.pid)).length;
  }).toBe(names.length);
  return downMax;
}

beforeAll(async () => {
  const program = programOfCommit(releasedCommits['0.6.0']);
  fleet = await createSharedFleet(names, {
    kubo: { privateNetwork: true },
    programOf: (name) => (name === old ? program : undefined),
  });
  await fleet.start();
  await fleet.cluster.voters(3);
});
afterAll(() => fleet.cluster.end());

test('the older member waits for the stop reservation, and the secret stays for it', async () => {
  await lead(third);
  await fleet.cli(second, 'safe-to-stop', '--reserve', '8m', '--wait', '1m');
  const before = await pidsOf('ipfs');
  const rotation = JSON.parse(await fleet.cli(third, 'network-key', 'rotate', '--json'));
  expect(rotation).toMatchObject({ secretKeptFor: [old] });
  await poll(() => fleet.cli(third, 'events')).toMatch(/kubo on .* its turn: master-2 holds/);
  expect(await pidsOf('ipfs')).toEqual(before);
  await fleet.cli(second, 'safe-to-stop', '--release');
  expect(await restarted(before)).toBe(1);
  const cid = await fleet.add(third, 'mixed', 1);
  for (const name of names) await poll(() => fleet.pinset(name)).toEqual([cid]);
});

test('under the older leader, all members get their turn although a pin has one copy', async () => {
  await lead(old);
  const before = await pidsOf('ipfs');
  await fleet.cli(third, 'network-key', 'rotate');
  expect(await restarted(before)).toBe(1);
});

test('a member that is forgotten while it runs stops its daemons', async () => {
  await fleet.cli(third, 'forget', second, '--force', '--keep-key');
  await poll(() => textsOn(second)).toEqual([expect.stringContaining('master-2 was removed')]);
  await poll(async () => [(await pidsOf('ipfs'))[1], (await pidsOf(service))[1]]).toEqual([
    null,
    null,
  ]);
  await fleet.cli(third, 'network-key', 'rotate');
  await poll(() => textsOn(third)).toContainEqual(expect.stringContaining('Upgrade them'));
});
