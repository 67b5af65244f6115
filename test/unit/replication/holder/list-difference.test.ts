import { expect, test } from 'vitest';
import { createPrng } from '#base/prng.ts';
import { differenceOf, type KeyPage } from '#replication/holder/list-difference.ts';

const page = (keys: readonly string[], after: string | null, limit: number): KeyPage => {
  const rest = keys.filter((key) => after === null || key > after);
  return { keys: rest.slice(0, limit), last: rest.length <= limit };
};

test.each([
  ['nothing', [], [], [], []],
  ['the same', ['a', 'b'], ['a', 'b'], [], []],
  ['one empty', [], ['a', 'b'], [], ['a', 'b']],
  ['some of each', ['a', 'c', 'd'], ['b', 'c'], ['a', 'd'], ['b']],
])('two whole lists: %s', (_, one, two, onlyFirst, onlySecond) => {
  const whole = (keys: readonly string[]): KeyPage => ({ keys, last: true });
  expect(differenceOf(whole(one), whole(two))).toEqual({ onlyFirst, onlySecond, after: null });
});

test('beyond the shorter page nothing is concluded', () => {
  const first = { keys: ['a', 'b'], last: false };
  const second = { keys: ['a', 'c', 'd'], last: false };
  expect(differenceOf(first, second)).toEqual({ onlyFirst: ['b'], onlySecond: [], after: 'b' });
});

test('walked piece by piece, the difference is that of the whole lists, each key once', () => {
  const prng = createPrng(7);
  for (let run = 0; run < 200; run++) {
    const keys = Array.from({ length: prng.int(60) }, (_, i) => String(i).padStart(3, '0'));
    const [one, two] = [prng.int(4), prng.int(4)].map((share) =>
      keys.filter(() => prng.int(4) <= share),
    ) as [string[], string[]];
    const limits = [1 + prng.int(9), 1 + prng.int(9)] as const;
    const found: [string[], string[]] = [[], []];
    let after: string | null = null;
    do {
      const part = differenceOf(page(one, after, limits[0]), page(two, after, limits[1]));
      found[0].push(...part.onlyFirst);
      found[1].push(...part.onlySecond);
      expect(part.after === null || after === null || part.after > after).toBe(true);
      after = part.after;
    } while (after !== null);
    expect(found).toEqual([
      one.filter((key) => !two.includes(key)),
      two.filter((key) => !one.includes(key)),
    ]);
  }
});
