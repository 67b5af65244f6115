import { afterEach, expect, test } from 'vitest';
import { createConsensusEventSink } from '#cluster/replica/consensus-events.ts';
import type { Directory } from '#cluster/replica/peer-directory.ts';
import type { EventLog } from '#cluster/telemetry/event-log.ts';
import { createMetrics } from '#cluster/telemetry/metrics.ts';
import { type Cluster, formed } from '../../../scenario/cluster.ts';

const metrics = createMetrics();
afterEach(() => metrics.stop());

/** What a node's history gets of the facts of its step machine. */
function historyOf(cluster: Cluster, id: string) {
  const node = cluster.node(id);
  const told: { readonly type: string; readonly data: Record<string, unknown> }[] = [];
  const append: EventLog['append'] = (type, data) => void told.push({ type, data });
  const proposed: string[] = [];
  const sink = createConsensusEventSink({
    clock: { now: () => cluster.now(node), wallMs: () => 0 },
    metrics,
    events: { append } as EventLog,
    propose: ({ type }) => void proposed.push(type),
  });
  const directory = { self: id, nameOf: (peer: string) => peer } as Directory;
  node.facts.length = 0;
  return {
    told,
    proposed,
    run: (ms: number) => {
      cluster.run(ms);
      for (const fact of node.facts.splice(0)) sink(fact, directory);
    },
  };
}

test('an hour without a majority leaves room in the history for what led there', () => {
  const cluster = formed({ a: 'master', b: 'worker', c: 'worker' });
  const { told, run } = historyOf(cluster, 'a');
  cluster.kill('b');
  cluster.kill('c');
  run(3_600_000);
  expect(told.map(({ type }) => type)).toContain('ballot');
  expect(told.length).toBeLessThan(50);
  cluster.start('b');
  run(5000);
  const ballots = told.filter(({ type }) => type === 'ballot');
  expect(ballots.at(-1)?.data).toMatchObject({ kind: 'vote', won: true });
});

test('so do minutes in which a voter reaches the others and not the leader', () => {
  const cluster = formed({ a: 'master', b: 'worker', c: 'worker' });
  const { told, run } = historyOf(cluster, 'b');
  cluster.cut('a', 'b');
  run(180_000);
  expect(told.map(({ type }) => type)).toContain('state-changed');
  expect(told.length).toBeLessThan(30);
});

test("after a leader's death, the winner's ballot lets the waiting writes go first", async () => {
  const cluster = formed({ a: 'master', b: 'worker', c: 'worker' });
  const { proposed, run } = historyOf(cluster, 'b');
  cluster.kill('a');
  run(50);
  expect(proposed).toEqual([]);
  await expect.poll(() => proposed).toEqual(['ballot.put']);
});
