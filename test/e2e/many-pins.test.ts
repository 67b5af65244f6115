/** Many pins on real agents: a leader dies in a burst, a disk loses its blocks, a batch unpins. */
import { expect, test } from 'vitest';
import { until } from './cluster.ts';
import {
  burst,
  deadlineMs,
  expectAllCopied,
  lackingCopies,
  post,
  startThree,
  storeOf,
} from './many-pins.ts';

test('no pin of a burst is lost with the leader, and lost blocks are found and fetched', async () => {
  const cluster = await startThree();
  const leader = await cluster.leader();
  const entry = leader === 'worker-1' ? 'master-2' : 'worker-1';
  const cids: string[] = [];
  const adding = burst(cluster, entry, 200, cids);
  await until('half of the burst', () => cids.length >= 100 || null, { deadlineMs });
  await cluster.signal(leader, 'SIGKILL');
  cluster.start(leader);
  await adding;
  await expectAllCopied(cluster, cids);

  const store = storeOf(cluster, entry);
  for (const key of store.keys()) store.remove(key);
  expect(lackingCopies(cluster, cids).length).toBeGreaterThan(0);
  await expect.poll(() => lackingCopies(cluster, cids), { timeout: deadlineMs }).toEqual([]);
  // By now the node knows every member's release, so it stores small blocks as rows.
  expect(store.fileKeys()).toEqual([]);

  const unpin = (query: string) => post(cluster, entry, `/v1/pins/batch${query}`, { unpin: cids });
  expect(await (await unpin('')).json()).toMatchObject({ code: 'needs-confirmation' });
  const results = cids.map((cid) => ({ cid, ok: true }));
  expect(await (await unpin('?confirmMany=true')).json()).toMatchObject({ results });
}, 180_000);
