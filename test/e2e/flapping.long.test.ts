/**
 * A master whose service is started again and again: the others count it, the leader tells it, and
 * from then on it neither takes the lead back nor gets new copies.
 */
import { setTimeout as wait } from 'node:timers/promises';
import { afterEach, expect, test } from 'vitest';
import { type Cluster, createCluster, until } from './cluster.ts';
import { addFile, copiesWhere, pinOf } from './pins.ts';

const timing = { holdMs: 4000, takeoverCooldownMs: 4000 };
const workers = ['worker-1', 'worker-2'];
/** What follows sooner is taken for the same return. */
const stayMs = 21_000;
let cluster: Cluster | null = null;

afterEach(async () => {
  await cluster?.stop();
  cluster = null;
});

async function isFlapping(it: Cluster, by: string): Promise<boolean> {
  const members: readonly { name: string; flapping?: boolean }[] =
    (await it.status(by))?.members ?? [];
  return members.find(({ name }) => name === 'master-1')?.flapping === true;
}

test('a master that restarts again and again neither leads nor gets copies', async () => {
  const it = await createCluster({ names: ['master-1', ...workers], timing });
  cluster = it;
  it.startAll();
  await it.leads('master-1');
  await it.voters(3);
  const seen: boolean[] = [];
  for (let restarts = 0; restarts < 7 && seen.at(-1) !== true; restarts++) {
    await it.signal('master-1', 'SIGKILL');
    it.start('master-1');
    await wait(stayMs);
    seen.push(await isFlapping(it, 'worker-1'));
  }
  // Not before the fifth one.
  expect(seen.slice(0, 4)).toEqual([false, false, false, false]);
  expect(seen.at(-1)).toBe(true);

  await until(
    'a worker leads, and the master says why it does not',
    async () => {
      const page = await it.status('master-1');
      const isToldSo = page?.node.cannotLeadReason === 'flapping';
      return isToldSo && workers.includes(page.election.leader?.name ?? '') ? page : null;
    },
    { deadlineMs: 60_000, seen: () => it.status('master-1') },
  );
  expect(await isFlapping(it, 'master-1')).toBe(true);
  // Twice as long as its rank would wait for the lead.
  await wait(2 * (timing.holdMs + timing.takeoverCooldownMs));
  expect(workers).toContain(await it.leader());

  const cid = await addFile(it, 'worker-1', 2, 3);
  await copiesWhere(it, cid, 'as many as the pin needs', (on) => on.length >= 2);
  const { allocations = [] } = (await pinOf(it, 'worker-1', cid)) ?? {};
  expect(allocations).toHaveLength(2);
  expect(allocations).not.toContain((await it.status('master-1'))?.node.peerId);
});
