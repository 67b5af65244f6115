import { expect, test, vi } from 'vitest';
import { createShortfallEvents } from '../../../../src/replication/leader/round-events.ts';
import type { ExclusionCode } from '../../../../src/replication/plan/action.ts';

test('a shortfall is told once while nodes join, and again when it gets worse', () => {
  const event = vi.fn();
  const report = createShortfallEvents({ event, nowMs: () => 0 });
  function eventsAfter(wanted: number, found: number, ...codes: ExclusionCode[]): number {
    const excluded = codes.map((code, at) => ({ peer: `${at}`, code }));
    report([{ cid: 'x', wanted, found, excluded }], true);
    return event.mock.calls.length;
  }
  expect(eventsAfter(2, 0, 'holds-already')).toBe(1);
  expect(eventsAfter(2, 0, 'holds-already', 'not-vouching')).toBe(1);
  expect(eventsAfter(2, 1, 'holds-already')).toBe(1);
  expect(eventsAfter(1, 0, 'holds-already', 'holds-already', 'no-room')).toBe(2);
  expect(eventsAfter(2, 0, 'holds-already', 'failed', 'no-room')).toBe(3);
  expect(event.mock.lastCall).toMatchObject(['copies-short', { cid: 'x', pins: 1 }]);
});
