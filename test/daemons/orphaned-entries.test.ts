/**
 * A member removes an entry that the leader's service never hears of. Nobody trusts the service of
 * a leecher, so the entries that it makes are such ones.
 */
import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../e2e/ports.ts';
import { createSharedFleet, poll, service } from './shared-fleet.ts';

const [master, leecher] = ['master-1', 'leecher-1'];

test("a removed pin leaves the only service that lists it, and a user's newer entry stays", async () => {
  const [api, proxy, cluster, pinning] = await freePorts(4);
  const untrusted = {
    [service]: { mode: 'managed', ports: { api, proxy, cluster, pinning } },
    ipfs_cluster_follow: { mode: 'off' },
  };
  const fleet = await createSharedFleet([master, leecher], {
    daemonsOf: (name) => (name === leecher ? untrusted : {}),
  });
  onTestFinished(() => fleet.cluster.end());
  await fleet.start();
  const add = (text: string) => fleet.add(master, text, 1);
  const [orphan, users, last] = [await add('orphan'), await add('users'), await add('last')];
  await fleet.shared(master, [orphan, users, last]);
  for (const cid of [orphan, users]) await fleet.cli(master, 'pin', 'rm', cid);
  for (const name of [master, leecher]) await poll(() => fleet.pinset(name)).toEqual([last]);

  const pinThere = (cid: string, query: string) =>
    poll(() => fleet.call(leecher, service, `pins/${cid}?${query}`)).toMatchObject({ ok: true });
  await pinThere(orphan, 'replication=-1&meta-bellwether=pin');
  // An entry's time is in whole seconds, and this one must be newer than the removed one.
  const second = Math.floor(Date.now() / 1000);
  await poll(async () => Math.floor(Date.now() / 1000)).toBeGreaterThan(second);
  await pinThere(users, 'replication=-1');
  await fleet.cli(master, 'pin', 'rm', last);

  await poll(() => fleet.pinset(leecher)).toEqual([users]);
  expect(await fleet.pinset(master)).toEqual([]);
  expect(await fleet.pins(master)).toEqual([]);
});
