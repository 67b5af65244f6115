import { expect, test } from 'vitest';
import { parseDuration, parseSize } from '#base/units.ts';

test.each([
  ['500ms', 500],
  [' 5 min ', 300_000],
  ['1h30m', 5_400_000],
  ['1.5d', 129_600_000],
  ...['', '5', '1h30', '5M', '-1s', '1,5h', 's'].map((text) => [text, null] as const),
] as const)('the duration %j is %s', (text, ms) => expect(parseDuration(text)).toBe(ms));

test.each([
  ['7B', 7],
  ['10GB', 1e10],
  ['10 g', 1e10],
  ['1.5KiB', 1536],
  ['2Ti', 2 ** 41],
  ...['', 'GB', '1,5GB', '1iB', '-1GB'].map((text) => [text, null] as const),
] as const)('the size %j is %s', (text, bytes) => expect(parseSize(text)).toBe(bytes));
