/** What one peer may write into everybody's log through others. */
import { expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import { paceOf } from './proposal-limiter.ts';

/** How many of so many attempts get through. */
const through = (count: number, attempt: () => boolean): number =>
  Array.from({ length: count }, attempt).filter(Boolean).length;

test('allows a burst, then one at a time, and a burst again after a quiet time', () => {
  const { pace, pass } = paceOf();
  const flood = (): number => through(50, () => pace.take('l1', 'admit'));
  expect(flood()).toBe(10);
  pass(9_999);
  expect(flood()).toBe(0);
  pass(1);
  expect(flood()).toBe(1);
  pass(30_000);
  expect(flood()).toBe(3);
  pass(3_600_000);
  expect(flood()).toBe(10);
});

test('each peer and each kind has its own allowance', () => {
  const { pace } = paceOf();
  through(50, () => pace.take('l1', 'admit'));
  expect([pace.take('l2', 'admit'), pace.take('l1', 'safety')]).toEqual([true, true]);
});

test('a limited peer is reported once, until it has been quiet', () => {
  const { pace, held, pass } = paceOf();
  through(12, () => pace.take('l1', 'admit'));
  expect(held).toEqual(['admit l1 news', 'admit l1']);
  pass(10_000);
  through(2, () => pace.take('l1', 'admit'));
  pass(100_000);
  through(11, () => pace.take('l1', 'admit'));
  expect(held).toEqual(['admit l1 news', 'admit l1', 'admit l1', 'admit l1 news']);
});

test('what was refused before the log costs nothing, what may be in it does', async () => {
  const { pace } = paceOf();
  const ask = (code: 'no-quorum' | 'outcome-unknown') =>
    pace
      .write('l1', 'admit', () => Promise.reject(new AgentError(code, '')))
      .catch((thrown: AgentError) => thrown.code);
  for (let i = 0; i < 30; i++) expect(await ask('no-quorum')).toBe('no-quorum');
  for (let i = 0; i < 10; i++) expect(await ask('outcome-unknown')).toBe('outcome-unknown');
  expect(await ask('outcome-unknown')).toBe('overloaded');
});
