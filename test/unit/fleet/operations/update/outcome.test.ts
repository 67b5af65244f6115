import { expect, test } from 'vitest';
import { outcomeOfAttempt, stateAtStart } from '#fleet/operations/update/outcome.ts';
import type { Attempt, UpdateState } from '#fleet/operations/update/state.ts';

const [old, next] = [
  { id: 'old', version: '1.0.0' },
  { id: 'next', version: '1.0.0' },
];
const attempt: Attempt = {
  run: 'run',
  release: next,
  readyMs: 1000,
  settleMs: 0,
  from: '1.0.0',
  owner: { pid: 1, started: '' },
  child: null,
  verdict: null,
  detail: '',
};
const installed = { node: 'node', program: 'program', version: '1.0.0', stamp: 'first' };
const state: UpdateState = {
  installed,
  current: old,
  previous: null,
  superseded: null,
  attempt,
  last: null,
};

test.each([
  ['passed', 'next', 60_000, 'updated'],
  ['passed', 'old', 0, 'rolled-back'],
  ['broken', 'old', 60_000, 'rolled-back'],
  ['unready', 'old', 2000, 'rolled-back'],
  ['unready', 'old', 60_000, 'failed'],
  ['stopped', 'old', 0, 'failed'],
  [null, 'old', 0, 'failed'],
] as const)('trial %s, %s runs, a leader after %i ms: %s', (verdict, running, afterMs, result) => {
  expect(outcomeOfAttempt({ ...attempt, verdict }, running, afterMs).result).toBe(result);
});

test('a release becomes the current one only when it has started', () => {
  expect(stateAtStart(state, 'old', installed)).toEqual(state);
  const started = stateAtStart(state, 'next', installed);
  expect(started).toMatchObject({ current: next, previous: old });
  expect(stateAtStart(started, 'next', installed)).toEqual(started);
});

test('an installation by hand supersedes the release; a release that is missing is not', () => {
  const byHand = stateAtStart(state, null, { ...installed, stamp: 'second' });
  expect(byHand).toMatchObject({ current: null, superseded: 'old' });
  expect(stateAtStart(state, null, installed)).toMatchObject({ current: null, superseded: null });
});

test('a release is not rejected if the content thread of the old version does not start either', () => {
  expect(outcomeOfAttempt({ ...attempt, verdict: 'unready' }, 'old', 0, false).result).toBe(
    'failed',
  );
});
