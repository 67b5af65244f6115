/** How a message is shortened. */
import { expect, test } from 'vitest';
import { clipped } from '#base/words.ts';

test.each([
  ['it is tried again', 17, 'it is tried again'],
  ['it is tried again', 16, 'it is tried …'],
  ['it is tried again', 13, 'it is tried …'],
  ['at http://example.org/long', 12, 'at http://e…'],
])('%j in %i characters is %j', (text, max, shown) => {
  expect(clipped(text, max)).toBe(shown);
});
