/** When the leader hears what a node holds: a new one not of everybody at once. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { PeerId } from '../../../../src/base/brand.ts';
import type { ContentEngine } from '../../../../src/content/api.ts';
import { createReporter } from '../../../../src/replication/holder/reporter.ts';
import { firstReportMs, reportPeriodMs } from '../../../../src/replication/leader/node-views.ts';
import type { Report } from '../../../../src/wire/node-message.ts';
import { createFakeEngine, pinStatus } from '../fake-engine.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test('a small cluster tells a new leader at once, a large one within half a period', () => {
  expect([0, 0.5, 1].map((chance) => firstReportMs(10, chance))).toEqual([0, 0, 0]);
  expect([0, 0.5, 1].map((chance) => firstReportMs(100, chance))).toEqual([0, 4500, 9000]);
});

/**
 * When each of as many nodes as there are members reports to a new leader, ms after its election.
 */
async function reportsAt(members: number): Promise<number[]> {
  const engine = {
    onPinChange: () => undefined,
    pins: async () => [],
    usage: async () => ({ bytesUsed: 0, bytesFree: 0, blocks: 0 }),
  } as unknown as ContentEngine;
  let leader: PeerId = 'old';
  const told: number[] = [];
  const reporters = Array.from({ length: members }, () =>
    createReporter({
      engine,
      incarnation: 1,
      exceptions: () => [],
      through: () => 0,
      holdsContent: () => true,
      epoch: () => 'e',
      leader: () => leader,
      members: () => members,
      deliver: async (to, { more }) => {
        if (to === 'new' && !more) told.push(performance.now());
        return { leads: true, resend: false, released: [], summary: null, flapsForMs: 0 };
      },
      onAnswer: () => undefined,
      onFailure: (_, error) => {
        throw error;
      },
    }),
  );
  for (const reporter of reporters) reporter.start();
  await vi.advanceTimersByTimeAsync(10);
  const electedMs = performance.now();
  leader = 'new';
  for (const reporter of reporters) reporter.leaderChanged();
  await vi.advanceTimersByTimeAsync(reportPeriodMs(members));
  for (const reporter of reporters) await reporter.stop();
  return told.map((atMs) => atMs - electedMs);
}

test('of 100 nodes a new leader hears one after the other, and of all within a period', async () => {
  const few = await reportsAt(5);
  expect(few.filter((atMs) => atMs < 100)).toHaveLength(5);
  const many = await reportsAt(100);
  expect(many.length).toBeGreaterThanOrEqual(100);
  expect(many.filter((atMs) => atMs < 1000).length).toBeLessThan(40);
});

/** A node with one complete and one unavailable copy, and the reports that its leader got. */
async function reporting(byException: boolean) {
  const engine = createFakeEngine();
  engine.set('held', 'pinned');
  engine.set('missing', 'unavailable');
  const node = { through: 7 };
  const reports: Report[] = [];
  const reporter = createReporter({
    engine,
    incarnation: 1,
    exceptions: () => [pinStatus('missing', 'unavailable')],
    through: () => node.through,
    holdsContent: () => true,
    epoch: () => 'e',
    leader: () => 'leader',
    members: () => 3,
    deliver: async (_, report) => {
      reports.push(report);
      return {
        leads: true,
        resend: false,
        released: [],
        summary: null,
        flapsForMs: 0,
        byException,
      };
    },
    onAnswer: () => undefined,
    onFailure: (_, error) => expect.fail(String(error)),
  });
  reporter.start();
  await vi.advanceTimersByTimeAsync(10);
  return { reporter, reports, node };
}

test.each([
  [true, ['missing'], 7],
  [false, ['held', 'missing'], undefined],
])('a leader that takes exceptions (%s) gets %j', async (byException, cids, through) => {
  const { reporter, reports } = await reporting(byException);
  await reporter.stop();
  expect(reports.flatMap(({ pins }) => pins.map(({ cid }) => cid))).toEqual(cids);
  expect(reports.at(-1)?.through).toBe(through);
});

test('a node vouches for a newer index only with the last of its exceptions', async () => {
  const { reporter, reports, node } = await reporting(true);
  reports.length = 0;
  node.through = 8;
  for (let i = 0; i < 2500; i++) reporter.exceptionChanged(`c${i}`, pinStatus(`c${i}`, 'queued'));
  await vi.advanceTimersByTimeAsync(200);
  await reporter.stop();
  expect(reports.map(({ pins, through }) => [pins.length, through])).toEqual([
    [2000, 7],
    [500, 8],
  ]);
});
