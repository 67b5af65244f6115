/** The suggestions for misspelt names. */
import { expect, test } from 'vitest';
import { didYouMean } from '#base/suggest.ts';

test.each([
  ['mastr-2', '; did you mean master-2?'],
  ['lotsu', '; did you mean lotus?'],
  ['MASTER-1', '; did you mean master-1?'],
  ['worker-1', ''],
  ['x', ''],
])('%s', (typed, text) =>
  expect(didYouMean(typed, ['master-1', 'master-2', 'lotus', 'a'])).toBe(text),
);
