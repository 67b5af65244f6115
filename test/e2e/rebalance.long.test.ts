/** A fourth agent receives its share, through a kill of the leader and the target. */
import { CID } from 'multiformats/cid';
import { expect, onTestFinished, test } from 'vitest';
import { createCluster, getJson, until } from './cluster.ts';
import { burst, storeOf } from './many-pins.ts';
import { keyOf } from './stored-blocks.ts';

const names = ['master-1', 'master-2', 'worker-1', 'worker-2'];
const deadlineMs = 180_000;

interface Summary {
  readonly replication: { overReplicated: number; rebalance?: { state: string } } | null;
}

test('a node that joins gets its share, and kills during the moves lose and leave nothing', async () => {
  // At this rate the moves take half a minute.
  const config = { replication: { repairBytesPerSecond: 1024 }, index: { enabled: false } };
  const cluster = await createCluster({ names, configOf: () => config });
  onTestFinished(() => cluster.stop());
  for (const name of names.slice(0, 3)) cluster.start(name);
  await cluster.voters(3);
  const cids: string[] = [];
  await burst(cluster, 'master-1', 800, cids);
  cluster.start('worker-2');
  const summary = async () =>
    (await getJson<Summary>(`${cluster.node('worker-1').url}/status`))?.replication;
  const isMoving = async () => {
    const now = await summary();
    return (now?.rebalance?.state === 'moving' && now.overReplicated > 0) || null;
  };
  await until('moves', isMoving, { deadlineMs, seen: summary });
  const victims = [await cluster.leader(), 'worker-2'];
  await Promise.all(victims.map((name) => cluster.signal(name, 'SIGKILL')));
  for (const name of victims) cluster.start(name);

  const keys = cids.map((cid) => keyOf(CID.parse(cid)));
  function stored() {
    const held = names.map((name) => new Set(storeOf(cluster, name).keys()));
    const copies = keys.map((key) => held.filter((own) => own.has(key)).length);
    expect(Math.min(...copies)).toBeGreaterThanOrEqual(2);
    const isEven = held.every(({ size }) => Math.abs(size / (cids.length / 2) - 1) < 0.1);
    return { mostCopies: Math.max(...copies), isEven };
  }
  const isDone = async () => {
    const { mostCopies, isEven } = stored();
    return (mostCopies === 2 && isEven) || null;
  };
  await until('even stores', isDone, { deadlineMs, seen: summary });
  await expect
    .poll(async () => (await summary())?.rebalance?.state, { timeout: 60_000 })
    .toBe('balanced');
}, 500_000);
