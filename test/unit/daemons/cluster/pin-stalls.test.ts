/** Which running pins count as stalled. */
import { expect, test } from 'vitest';
import { createStallWatch, type PinWork } from '#daemons/cluster/pin-stalls.ts';

/** The stalled pins after observations that are 5 s apart. */
function stalledAfter(seconds: number, workAt: (second: number) => PinWork): string[] {
  const watch = createStallWatch();
  for (let second = 0; second < seconds; second += 5) watch(workAt(second), second * 1000);
  return watch(workAt(seconds), seconds * 1000);
}

test('a single pin whose root nobody sends, after 20 s', () => {
  const work = (): PinWork => ({ pinning: ['root'], wanted: ['root'] });
  expect(stalledAfter(15, work)).toEqual([]);
  expect(stalledAfter(20, work)).toEqual(['root']);
});

test('a pin that waits for a block below its root, while other roots come and go', () => {
  const work = (at: number): PinWork => ({ pinning: ['a', `${at}`], wanted: ['child', `${at}`] });
  expect(stalledAfter(20, work)).toEqual(['a']);
});

test('not a large pin whose blocks arrive, even beside a dead one', () => {
  const work = (at: number): PinWork => ({
    pinning: ['large', 'dead'],
    wanted: ['dead', 'a late block', `block ${at}`],
  });
  expect(stalledAfter(3600, work)).toEqual(['dead']);
});

test('not a pin that kubo reads from its own disk', () => {
  expect(stalledAfter(3600, () => ({ pinning: ['a'], wanted: [] }))).toEqual([]);
  expect(stalledAfter(3600, () => ({ pinning: ['a', 'b'], wanted: ['b'] }))).toEqual(['b']);
});
