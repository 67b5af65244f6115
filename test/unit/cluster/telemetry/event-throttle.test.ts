/** Strangers don't fill the history of events, however they try. */
import { expect, test } from 'vitest';
import { createEventThrottle } from '#cluster/telemetry/event-throttle.ts';
import { createUntypedLog } from './untyped-log.ts';

const dayMs = 86_400_000;

function bench() {
  const state = { nowMs: 0 };
  return { state, isTold: createEventThrottle(() => state.nowMs) };
}

test('a repeated refusal is logged at once, then ever more rarely, and anew after an hour', () => {
  const { state, isTold } = bench();
  const refusal = { peer: 'p', code: 'certificate-revoked', what: 'hello' };
  const toldAtS: number[] = [];
  for (; state.nowMs < 7_200_000; state.nowMs += 1000)
    if (isTold('peer-refused', refusal)) toldAtS.push(state.nowMs / 1000);
  expect(toldAtS).toEqual([0, 10, 50, 210, 850, 3410, 7010]);
  state.nowMs += 2 * 3_600_000;
  expect(isTold('peer-refused', refusal)).toBe(true);
  state.nowMs += 10_000;
  expect(isTold('peer-refused', refusal)).toBe(true);
  expect(isTold('peer-refused', { ...refusal, code: 'certificate-expired' })).toBe(true);
});

test('ever new keys and ports get no further than a budget', () => {
  const { state, isTold } = bench();
  let told = 0;
  for (let i = 0; state.nowMs < dayMs; i++, state.nowMs += 1000) {
    if (isTold('frame-refused', { peer: `p${i}`, code: 'bad-request' })) told += 1;
    const address = `/ip4/192.0.2.1/tcp/${i % 60_000}`;
    if (isTold('connection-refused', { address, peer: `q${i}`, code: 'not-a-member' })) told += 1;
  }
  expect(told).toBeGreaterThan(300);
  expect(told).toBeLessThan(400);
});

test('what matters is still there after a day of refusals, and is never held back', () => {
  const { state, isTold } = bench();
  const log = createUntypedLog(() => 0, isTold);
  for (let i = 0; i < 200; i++) log.append('ballot', { term: i });
  for (; state.nowMs < dayMs; state.nowMs += 1000)
    log.append('gossip-refused', { peer: `p${state.nowMs}`, code: 'bad-request' });
  expect(log.newest().filter(({ type }) => type === 'ballot')).toHaveLength(200);
});
