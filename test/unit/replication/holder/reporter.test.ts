/** What a node reports to the leader, and when. */
import { expect, test } from 'vitest';
import { firstReportMs, reportLastsMs } from '#replication/machine/report-timing.ts';
import { pinRecord } from '../pin-catalog.ts';
import { startHolder } from './test-holder.ts';

test('a small cluster reports to a new leader at once, a large one within half a period', () => {
  expect([0, 0.5, 1].map((chance) => firstReportMs(10, chance, true))).toEqual([0, 0, 0]);
  expect([0, 0.5, 1].map((chance) => firstReportMs(100, chance, true))).toEqual([2250, 5625, 9000]);
});

test('leechers report after the holders, and before the leader would call them failed', () => {
  expect(firstReportMs(10, 1, false)).toBe(0);
  expect(firstReportMs(100, 0, false)).toBe(firstReportMs(100, 1, true));
  expect(firstReportMs(100, 1, false)).toBeLessThan(reportLastsMs(100) / 2);
});

/** How many of 20 nodes have reported to a new leader after this time. */
function reportedAfter(members: number, afterMs: number): number {
  return Array.from({ length: 20 }, (_, seed) => {
    const holder = startHolder({ seed });
    holder.node.members = members;
    holder.pass(500);
    holder.seen.reports.length = 0;
    holder.node.leader = 'new';
    holder.post({ type: 'leader-changed' });
    holder.pass(afterMs);
    return holder.seen.reports.some(({ full }) => full);
  }).filter(Boolean).length;
}

test('of 100 nodes a new leader hears one after the other, and all within a period', () => {
  expect(reportedAfter(5, 100)).toBe(20);
  expect(reportedAfter(100, 1000)).toBeLessThan(8);
  expect(reportedAfter(100, 10_000)).toBe(20);
});

test('a report lists only the exceptions', () => {
  const pins = [pinRecord('held', ['me']), pinRecord('missing', ['me'])];
  const holder = startHolder({ pins, held: ['held'] });
  holder.pass(1000);
  holder.set('missing', 'unavailable');
  holder.pass(1000);
  expect([...holder.leader.listed.keys()]).toEqual(['missing']);
  expect(holder.seen.reports.at(-1)?.through).toBe(9);
});

test('a node vouches for a newer index only with the last of its exceptions', () => {
  const holder = startHolder({ limits: { report: 20 } });
  holder.pass(1000);
  holder.seen.reports.length = 0;
  for (let i = 0; i < 25; i++) {
    holder.catalog.put(pinRecord(`c${i}`, []));
    holder.catalog.allocate(`c${i}`, { peers: ['me'] });
  }
  holder.applied();
  expect(holder.seen.reports.map(({ pins, through }) => [pins.length, through])).toEqual([
    [20, 9],
    [5, 59],
  ]);
});
