/** What a planned restart waits for, and how long it holds its turn. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { turnMsMax } from '#fleet/restarts/rules/turn.ts';
import { createTurnFleet } from './turn-fleet.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const pass = (ms: number) => vi.advanceTimersByTimeAsync(ms);
const planned = { reason: 'a test' };

test('the turn is held until the daemon serves, which is later than it runs', async () => {
  const fleet = createTurnFleet();
  const [a, b] = [fleet.machine('a'), fleet.machine('b')];
  a.kubo.problemsAfterStart = [{ code: 'unwritable', text: '' }];
  await Promise.all([a.restarts.inTurn('ipfs', planned), pass(60_000)]);
  expect([a.kubo.state, fleet.holder]).toEqual(['running', 'a']);
  await expect(b.restarts.inTurn('ipfs', planned)).rejects.toMatchObject({ code: 'conflict' });
  a.kubo.problems = [];
  await pass(1000);
  await Promise.all([b.restarts.inTurn('ipfs', planned), pass(1000)]);
  expect([b.kubo.restartsMs.length, fleet.holder]).toEqual([1, null]);
});

test('a daemon that does not serve needs no turn, but one failed probe does not count', async () => {
  const fleet = createTurnFleet();
  const { kubo, restarts } = fleet.machine('a');
  fleet.holder = 'b';
  kubo.checkError = 'no answer';
  await expect(restarts.inTurn('ipfs', planned)).rejects.toThrow('b holds');
  kubo.state = 'unresponsive';
  await Promise.all([restarts.inTurn('ipfs', planned), pass(1000)]);
  expect([kubo.restartsMs.length, fleet.holder]).toEqual([1, 'b']);
});

test('a turn ends at its limit, and is reported until the daemon serves', async () => {
  const fleet = createTurnFleet();
  const { kubo, restarts } = fleet.machine('a');
  kubo.problemsAfterStart = [{ code: 'unwritable', text: '' }];
  await Promise.all([restarts.inTurn('ipfs', planned), pass(turnMsMax - 1000)]);
  expect([fleet.holder, restarts.findings()]).toEqual(['a', []]);
  await pass(5000);
  expect([fleet.holder, restarts.findings()]).toMatchObject([null, [{ code: 'turn-overdue' }]]);
  kubo.problems = [];
  expect(restarts.findings()).toEqual([]);
});

test('a caller that waits hears why, and the event says it once', async () => {
  const fleet = createTurnFleet();
  const { kubo, restarts, events } = fleet.machine('a');
  const heard: string[] = [];
  fleet.holder = 'b';
  const done = restarts.inTurn('ipfs', { ...planned, whileWaiting: (why) => heard.push(why) });
  await pass(5000);
  expect([heard, events]).toEqual([Array(3).fill('b holds it'), ['daemon-waits']]);
  fleet.holder = null;
  await Promise.all([done, pass(5000)]);
  expect(kubo.restartsMs).toHaveLength(1);
});

test('a failure of the work is thrown, and frees the turn', async () => {
  const fleet = createTurnFleet();
  const whileDown = () => Promise.reject(new Error('no room'));
  const done = fleet.machine('a').restarts.inTurn('ipfs', { ...planned, whileDown });
  await expect(done).rejects.toThrow('no room');
  expect(fleet.holder).toBeNull();
});

test('a holder that stays away delays a restart by ten minutes', async () => {
  const fleet = createTurnFleet();
  const { kubo, restarts } = fleet.machine('a');
  Object.assign(fleet, { reasons: ['pins'], unknownCopies: [{ overdue: false }] });
  const done = restarts.inTurn('ipfs', { ...planned, whileWaiting: () => undefined });
  await pass(590_000);
  expect(kubo.restartsMs).toEqual([]);
  await Promise.all([done, pass(20_000)]);
  expect(kubo.restartsMs).toHaveLength(1);
});
