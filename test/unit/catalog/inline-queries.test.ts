import { expect, test } from 'vitest';
import { briefQueries, briefWhereSmall } from '../../../src/catalog/inline-queries.ts';
import { queries } from '../../../src/catalog/queries.ts';

test('every brief query exists', () => {
  const names = [...briefQueries, ...briefWhereSmall];
  expect(names.filter((name) => !Object.hasOwn(queries, name))).toEqual([]);
});
