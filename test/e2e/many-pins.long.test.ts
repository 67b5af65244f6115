/** Many pins on real agents: kills during a repair, the scrub, and a drain. */
import { expect, test } from 'vitest';
import { getJson, until } from './cluster.ts';
import { burst, deadlineMs, expectAllCopied, startThree, storeOf } from './many-pins.ts';

interface Summary {
  readonly replication: { fetching: number; overReplicated: number } | null;
}

test('kill -9 of the leader during a repair loses no pin, and the surplus is trimmed', async () => {
  const cluster = await startThree();
  const cids: string[] = [];
  await burst(cluster, 'worker-1', 1000, cids);
  await expectAllCopied(cluster, cids);
  // Either master may lead after the burst, and an equal does not take over.
  const leadingMaster = async () => /^master-.*/.exec(await cluster.leader())?.[0] ?? null;
  const leader = await until('a master leads', leadingMaster, { deadlineMs });
  const other = leader === 'master-1' ? 'master-2' : 'master-1';
  const summary = async () =>
    (await getJson<Summary>(`${cluster.node(other).url}/status`))?.replication;
  await cluster.signal('worker-1', 'SIGKILL');
  await until('a repair', async () => (await summary())?.overReplicated || null, { deadlineMs });
  await cluster.signal(leader, 'SIGKILL');
  cluster.start(leader);
  await expectAllCopied(cluster, cids);
  await expect.poll(summary, { timeout: deadlineMs }).toMatchObject({ overReplicated: 0 });
  cluster.start('worker-1');
  const blocks = () => storeOf(cluster, 'worker-1').keys().length;
  // An add that was not acknowledged may have left a block.
  await expect.poll(blocks, { timeout: 150_000, interval: 1000 }).toBeLessThan(10);
  await expectAllCopied(cluster, cids);
}, 400_000);

test('the scrub repairs one corrupt block among many, and a drain moves all copies', async () => {
  const cluster = await startThree({ content: { scrubPeriodMs: 10_000 } });
  const cids: string[] = [];
  await burst(cluster, 'worker-1', 600, cids);
  await expectAllCopied(cluster, cids);
  const store = storeOf(cluster, 'master-2');
  const [key = ''] = store.keys();
  const sound = store.read(key);
  store.overwrite(key, Buffer.alloc(100));
  await expect.poll(() => store.read(key), { timeout: deadlineMs }).toEqual(sound);

  const url = `${cluster.node('master-1').url}/v1/drains/worker-1`;
  const headers = { authorization: `Bearer ${cluster.token('master-1')}` };
  expect((await fetch(url, { method: 'PUT', headers })).ok).toBe(true);
  const drain = () => getJson(url);
  await expect.poll(drain, { timeout: deadlineMs }).toMatchObject({ drained: true });
  await cluster.signal('worker-1', 'SIGKILL');
  await expectAllCopied(cluster, cids);
}, 400_000);
