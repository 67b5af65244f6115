import { expect, test } from 'vitest';
import { createHistory } from './history.ts';
import { understated } from './staleness.ts';

test('a read is found if it lacks a write from before the time that it claims', () => {
  const history = createHistory(() => 1000);
  history.end(history.begin('c', 'k', { type: 'write', value: 'v' }), { type: 'done', version: 7 });
  const wrong = { node: 'n', startMs: 7000, appliedIndex: 6, staleMs: 80 };
  const reads = [wrong, { ...wrong, staleMs: 6000 }, { ...wrong, appliedIndex: 7 }];
  expect(understated(reads, history.all())).toEqual([wrong]);
});
