import { expect, test, vi } from 'vitest';
import { createShortfallEvents } from '#replication/leader/round-events.ts';
import type { Action, ExclusionCode } from '#replication/plan/action.ts';

const nothing = { shortfalls: [], actions: [], deferred: [] };
const all = { isAll: true, has: () => true };

test('a shortfall is reported once while nodes join, and again when it gets worse', () => {
  const event = vi.fn();
  const report = createShortfallEvents({ event, nowMs: () => 0 });
  function eventsAfter(wanted: number, found: number, ...codes: ExclusionCode[]): number {
    const excluded = codes.map((code, at) => ({ peer: `${at}`, code }));
    report({ ...nothing, shortfalls: [{ cid: 'x', wanted, found, excluded }] }, all);
    return event.mock.calls.length;
  }
  expect(eventsAfter(2, 0, 'holds-already')).toBe(1);
  expect(eventsAfter(2, 0, 'holds-already', 'not-vouching')).toBe(1);
  expect(eventsAfter(2, 1, 'holds-already')).toBe(1);
  expect(eventsAfter(1, 0, 'holds-already', 'holds-already', 'no-room')).toBe(2);
  expect(eventsAfter(2, 0, 'holds-already', 'failed', 'no-room')).toBe(3);
  expect(event.mock.lastCall).toMatchObject(['copies-short', { cid: 'x', pins: 1 }]);
});

test('a shortfall outlasts the round that gives the pin its minimum, but not its end', () => {
  const event = vi.fn();
  const report = createShortfallEvents({ event, nowMs: () => 0 });
  function lacks(wanted: number, ...holders: string[]): void {
    const excluded = holders.map((peer) => ({ peer, code: 'holds-already' as const }));
    report({ ...nothing, shortfalls: [{ cid: 'x', wanted, found: 0, excluded }] }, all);
  }
  lacks(1, 'a');
  report({ ...nothing, deferred: ['x'] }, all);
  report({ ...nothing, actions: [{ type: 'reallocate', cid: 'x' } as Action] }, all);
  report(nothing, { isAll: false, has: () => false });
  lacks(3, 'a', 'b');
  expect(event).toHaveBeenCalledTimes(1);
  report(nothing, { ...all, isAll: false });
  lacks(1, 'a', 'b', 'c', 'd');
  expect(event).toHaveBeenCalledTimes(2);
});
