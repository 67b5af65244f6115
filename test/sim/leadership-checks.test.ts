/** What counts as a take-over by rank, when the next one may follow, and whose vote is lawful. */
import { expect, test } from 'vitest';
import type { Message } from '#base/wire/cluster/consensus-message.ts';
import type { Entry } from '#base/wire/cluster/entry.ts';
import type { PersistJob } from '#cluster/consensus/api.ts';
import { createEventQueue } from './event-queue.ts';
import { createLeadershipChecks } from './leadership-checks.ts';
import { certificate } from './roster.ts';
import type { SimNode } from './sim-node-api.ts';
import { stageTiming } from './staged-world.ts';

const timing = { ...stageTiming, holdMs: 1000, takeoverCooldownMs: 30_000 };

const members = [
  certificate('heir', 'master', 0),
  ...['a', 'b', 'c'].map((id) => certificate(id, 'worker', 0)),
];
const core = { status: () => ({ configuration: { members } }) };

function stage() {
  const queue = createEventQueue();
  const failed: string[] = [];
  const actor = (id: string, term: number): SimNode =>
    ({
      id,
      certificate: members.find((one) => one.peerId === id),
      timing,
      state: () => 'running',
      ranMs: queue.nowMs,
      term: () => term,
      core: () => core,
      now: () => null,
      maintenance: () => ({ paused: false }),
      startedMs: () => 0,
      lastLifeMs: () => 0,
    }) as unknown as SimNode;
  const heir = actor('heir', 0);
  const checks = createLeadershipChecks({
    queue,
    nodes: () => [heir],
    mustLeave: () => false,
    fail: (check) => {
      failed.push(check);
    },
  });
  const handOver = (from: string, term: number): void => {
    const message = { type: 'timeout-now', term } as Message;
    checks.onSend(actor(from, term), heir.id, message);
  };
  return { queue, failed, heir, checks, handOver };
}

const opening = (term: number): Entry => ({
  index: 9,
  term,
  kind: 'empty',
  data: new Uint8Array(1),
  hash: '',
});

test('a take-over counts from when its leader began, once its first entry is applied', () => {
  const { queue, failed, heir, checks, handOver } = stage();
  queue.runUntil(2000);
  handOver('a', 1);
  checks.onLeader(heir, 2, true);
  queue.runUntil(2100);
  checks.onApplied([opening(2)]);
  expect(checks.handOvers()).toBe(1);
  queue.runUntil(20_000);
  handOver('b', 3);
  expect(failed).toEqual(['cool-down']);
  queue.runUntil(32_100);
  handOver('c', 4);
  expect(failed).toHaveLength(1);
});

test.each([
  // The heir was stopped until somebody else led term 3; then it counts the votes of term 2.
  ['leads a term for an instant that others have left', true, 3],
  ['is elected after the word of a hand-over was lost', false, 2],
])('who %s has taken nothing over', (_, byTransfer, openedTerm) => {
  const { queue, failed, heir, checks, handOver } = stage();
  queue.runUntil(2000);
  handOver('a', 1);
  checks.onLeader(heir, 2, byTransfer);
  checks.onApplied([opening(openedTerm)]);
  queue.runUntil(5000);
  handOver('b', 3);
  expect(failed).toEqual([]);
  expect(checks.handOvers()).toBe(0);
});

test.each([
  ['in time', 4000, 0, 'running', []],
  ['too late', 4001, 0, 'running', ['paused-lead']],
  ['as late as a node slept', 9000, 5000, 'running', []],
  ['later than that', 9001, 5000, 'running', ['paused-lead']],
  ['late, while that node still sleeps', 9000, 5000, 'stopped', ['paused-lead']],
] as const)('asked for in a pause, a hand-over leaves %s', (_, atMs, slept, state, found) => {
  const { queue, failed, heir, checks } = stage();
  checks.excuseHandOver(4000);
  queue.runUntil(atMs);
  Object.assign(heir, { ranMs: () => atMs - slept, state: () => state });
  const leader = { ...heir, id: 'a', maintenance: () => ({ paused: true }) } as SimNode;
  checks.onSend(leader, heir.id, { type: 'timeout-now', term: 1 } as Message);
  expect(failed).toEqual(found);
});

test.each([
  ['a vote that it cast as a master', 'master', { type: 'vote-reply' }, true],
  ['a pledge that it gave as one', 'master', { type: 'pre-vote-reply', pledged: true }, true],
  ['a vote that it cast as a leecher', 'leecher', { type: 'vote-reply' }, false],
  ['a vote of another term', 'master', { type: 'vote-reply', asked: 10 }, false],
  ['a pre-vote, which waits for no disk', 'master', { type: 'pre-vote-reply' }, false],
] as const)('a leecher tells of %s', (_, roleThen, reply, lawful) => {
  const { failed, heir, checks } = stage();
  heir.certificate = certificate(heir.id, roleThen, 0);
  checks.onPersist(heir, { hardState: { term: 9, vote: 'a' } } as PersistJob);
  heir.certificate = certificate(heir.id, 'leecher', 0);
  checks.onSend(heir, 'a', { asked: 9, granted: true, ...reply } as Message);
  expect(failed).toEqual(lawful ? [] : ['no-right-to-vote']);
});
