import { expect, test } from 'vitest';
import { inlineIfSmall, inlineQueries } from '../../../src/catalog/inline-queries.ts';
import { queries } from '../../../src/catalog/queries.ts';

test('every brief query exists', () => {
  const names = [...inlineQueries, ...inlineIfSmall];
  expect(names.filter((name) => !Object.hasOwn(queries, name))).toEqual([]);
});
