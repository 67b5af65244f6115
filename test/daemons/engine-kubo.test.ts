/** Three agents with the engine kubo, each with a managed kubo, as a user of kubo sees them. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { addFile } from './add-file.ts';
import { createDaemonCluster, type DaemonCluster } from './daemon-cluster.ts';
import { userOf } from './engine-cluster.ts';

const names = ['master-1', 'master-2', 'worker-1'];
let cluster: DaemonCluster;
let user: ReturnType<typeof userOf>;

beforeAll(async () => {
  cluster = await createDaemonCluster({ names, workersMayLead: false, engine: 'kubo' });
  user = userOf(cluster);
  cluster.startAll();
  await cluster.leader();
  for (const name of names) await cluster.runs(name, 'ipfs');
});
afterAll(() => cluster.end());

const ours = async (name: string): Promise<string[]> =>
  (await user.kuboPins(name)).filter((pin) => pin.includes(' bellwether:'));

test("a CID from `ipfs add` gets its copies, and `pin rm` leaves the user's pin", async () => {
  const cids = [
    await user.ipfs('master-1', 'add', '-Q', user.file(1, 700_000)),
    await user.ipfs('master-1', 'add', '-Q', '--cid-version=1', user.file(2, 700_000)),
  ];
  await user.pin('master-2', cids[0] ?? '', 2);
  await user.pin('master-2', cids[1] ?? '', 3);
  for (const [i, cid] of cids.entries())
    for (const holder of await user.holders('master-2', cid, i + 2))
      expect(await user.ipfs(holder, 'pin', 'ls', '--type', 'recursive', cid)).toContain(cid);
  for (const cid of cids) await user.unpin('master-2', cid);
  for (const name of names) await expect.poll(() => ours(name), { timeout: 30_000 }).toEqual([]);
  expect(await user.kuboPins('master-1')).toEqual(expect.arrayContaining(cids));
});

test('what `add` stores, `ipfs cat` reads on every node', async () => {
  const cid = await addFile(cluster, 'worker-1', 'hello', { min: 1, max: 1 });
  // The other kubos fetch it from the holder's, to which the agents connected them.
  for (const name of names)
    expect(await user.ipfs(name, '--timeout', '30s', 'cat', cid)).toBe('hello'.repeat(1000));
});
