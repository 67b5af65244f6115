/** Who left or was forgotten is recognised, however many did since, at a bounded cost. */
import { expect, test } from 'vitest';
import {
  type Configuration,
  decodeConfiguration,
  departedKeysMax,
  departedMax,
  emptyConfiguration,
  encodeConfiguration,
} from '#base/wire/cluster/configuration.ts';
import { departedAfter, whyGone, withoutDeparture } from '#cluster/consensus/departures.ts';

const keyOf = (n: number): string => `12D3KooWQYhTNQdmr3ArTeUHRYzFg94BKyTkoWBDW${1e11 + n}`;
const depart = (configuration: Configuration, n: number): Configuration => {
  const peerId = keyOf(n);
  const departure = { peerId, name: `w${n}`, role: 'worker', how: 'forgotten' } as const;
  return { ...configuration, ...departedAfter(configuration, { ...departure, atMs: 0, by: '' }) };
};

test('a thousand departures later the first one still has to join anew', () => {
  let configuration = emptyConfiguration;
  for (let n = 0; n < 1000; n++) configuration = depart(configuration, n);
  const read = decodeConfiguration(encodeConfiguration(configuration));
  expect(whyGone(read, keyOf(999))).toBe('w999 was forgotten: it must join anew');
  expect(whyGone(read, keyOf(0))).toContain('it must join anew');
  expect(whyGone(read, keyOf(1000))).toBeNull();
  expect(read.departed).toHaveLength(departedMax);
  for (const n of [0, 999])
    expect(whyGone({ ...read, ...withoutDeparture(read, keyOf(n)) }, keyOf(n))).toBeNull();
});

test('what is kept of them is bounded, also for an older program', () => {
  const departedKeys = Array.from({ length: departedKeysMax }, (_, n) => `${1e11 + n}`);
  let configuration: Configuration = { ...emptyConfiguration, departedKeys };
  for (let n = 0; n < departedMax + 5; n++) configuration = depart(configuration, 20_000 + n);
  expect(configuration.departed).toHaveLength(departedMax);
  expect(configuration.departedKeys).toHaveLength(departedKeysMax);
  expect(encodeConfiguration(configuration).length).toBeLessThan(160_000);
});
