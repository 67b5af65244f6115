import { expect, test } from 'vitest';
import { jobsMax, type PinState, type PlanInput, planJobs } from '#search/plan/assign.ts';
import { indexerVersion } from '#search/plan/rows.ts';

const row = <T>(kind: string, cid: string, value: T) => ({
  key: `$bw/${kind}/${cid}`,
  value,
  version: 7,
});
const job = (cid: string, node: string, stage: 'text' | 'vectors' = 'text') =>
  row('job', cid, { stage, node, term: 1, attempts: 0, cursor: '41' });
const indexed = row('pin', 'x', {
  indexer: indexerVersion,
  hasText: true,
  isPacked: true,
  model: 'm',
});

function plan(input: Partial<PlanInput>, pin: Partial<PinState> = {}) {
  const commands = planJobs({
    term: 2,
    nowMs: 1000,
    model: 'm',
    indexers: ['a', 'b', 'c'].map((peer) => ({ peer, model: 'm' })),
    jobs: [],
    queue: [],
    embed: [],
    pinOf: () => ({ holders: ['b', 'c'], marker: null, embed: null, ...pin }),
    ...input,
  }).flat() as {
    type: string;
    key: string;
    value?: Record<string, unknown>;
    expectedVersion: number;
  }[];
  return { commands, jobs: commands.filter(({ key }) => key.startsWith('$bw/job/')) };
}

test('pins are spread over their holders, up to the limit of jobs', () => {
  const queue = Array.from({ length: jobsMax.text + 5 }, (_, i) => row('queue', `c${i}`, {}));
  const byNode = Object.groupBy(plan({ queue }).jobs, ({ value }) => String(value?.node));
  expect([byNode.a, byNode.b?.length, byNode.c?.length]).toEqual([undefined, 100, 100]);
});

test('the job of a lost node moves with its cursor, by compare-and-set; others stay', () => {
  expect(plan({ jobs: [job('x', 'gone'), job('y', 'b')] }).commands).toMatchObject([
    { key: '$bw/job/x', value: { node: 'c', term: 2, cursor: '41' }, expectedVersion: 7 },
  ]);
});

test('an indexed pin is indexed again only by a rebuild, which starts over', () => {
  const asked = (value: object) => plan({ queue: [row('queue', 'x', value)] }, { marker: indexed });
  expect(asked({}).commands).toMatchObject([{ type: 'index.rm', key: '$bw/queue/x' }]);
  expect(asked({ rebuild: true }).jobs).toMatchObject([{ value: { stage: 'text', cursor: null } }]);
});

test('a pin of an earlier release gets a job, and stays marked as indexed', () => {
  const marker = row('pin', 'x', { indexer: 1, hasText: true, model: 'm' });
  const { commands } = plan({ queue: [row('queue', 'x', {})] }, { marker });
  expect(commands.map(({ key }) => key)).toEqual(['$bw/queue/x', '$bw/job/x']);
});

test('a removed pin gets a job only if it has derived rows', () => {
  const queue = [row('queue', 'x', {})];
  expect(plan({ queue }, { holders: null }).jobs).toEqual([]);
  expect(plan({ queue }, { holders: null, marker: indexed }).jobs).toHaveLength(1);
});

test('a pin waits for its allocation and for its delay', () => {
  expect(plan({ queue: [row('queue', 'x', {})] }, { holders: [] }).commands).toEqual([]);
  expect(plan({ queue: [row('queue', 'x', { notBeforeMs: 1001 })] }).commands).toEqual([]);
});

test("only a node with the leader's model embeds", () => {
  const embed = [row('embed', 'x', {})];
  const indexers = [
    { peer: 'a', model: 'm' },
    { peer: 'b', model: 'other' },
    { peer: 'c', model: null },
  ];
  expect(plan({ embed, indexers }).jobs).toMatchObject([
    { value: { node: 'a', stage: 'vectors' } },
  ]);
  expect(plan({ embed, indexers: indexers.slice(1) }).commands).toEqual([]);
});

test('near a disk reserve only the job of a removed pin starts, even if all places are taken', () => {
  const queue = [row('queue', 'x', {})];
  expect(plan({ queue, onlyRemovals: true }).jobs).toEqual([]);
  const jobs = Array.from({ length: jobsMax.text }, (_, i) => job(`c${i}`, 'a'));
  const removed = { holders: null, marker: indexed };
  expect(plan({ queue, jobs, onlyRemovals: true }, removed).jobs).toHaveLength(1);
});
