/** When a daemon counts as slow, and that a loaded machine does not flap. */
import { expect, test } from 'vitest';
import { type DaemonTiming, judgeTiming, type Slowness } from '#cluster/health/rules/slowness.ts';

/** The verdict after each of kubo's figures, one second apart. */
function textsOf(
  times: readonly (number | null)[],
  more: Partial<DaemonTiming> = {},
): (string | null)[] {
  let state: Slowness | null = null;
  return times.map((ownMs, second) => {
    const timing: DaemonTiming = {
      type: 'ipfs',
      fact: 'probe_ms',
      ownMs,
      othersMs: () => [],
      ...more,
    };
    state = judgeTiming(state, timing, second * 1000);
    return state?.text ?? null;
  });
}

const lasting = (ms: number, seconds = 11): number[] => Array(seconds).fill(ms);

test.each([
  ['under the floor, however fast the others are', 499, [1, 1], false],
  ['above the floor without others', 500, [], true],
  ['much slower than the others', 800, [3, 5], true],
  ['about as slow as the others', 800, [400, 700], false],
  ['slower than most of the others', 800, [3, 5, 900], true],
  ['at the ceiling like all others', 2000, [2000, 2500], true],
])('a kubo that is %s', (_, ms, others, isSlow) => {
  expect(textsOf(lasting(ms), { othersMs: () => others }).at(-1) !== null).toBe(isSlow);
});

test('the verdict takes ten seconds, and names both times', () => {
  expect(textsOf(lasting(1480), { othersMs: () => [4] })).toEqual([
    ...Array(10).fill(null),
    'it takes 1.5 s to answer a probe, and 4 ms on other members',
  ]);
});

test('bursts of load give no verdict, and a time around the limit does not end one', () => {
  const bursts = Array.from({ length: 200 }, (_, second) => (second % 10 === 0 ? 100 : 2500));
  expect(new Set(textsOf(bursts))).toEqual(new Set([null]));
  const texts = textsOf([...lasting(600), 300, 600, 260, 240, 600]).slice(10);
  expect(texts.map((text) => text !== null)).toEqual([true, true, true, true, false, false]);
});

test('an unknown time ends the verdict', () => {
  expect(textsOf([...lasting(600), null]).at(-1)).toBeNull();
});

test("the agent's calls and other daemons have higher floors", () => {
  expect(textsOf(lasting(1500), { type: 'lotus' }).at(-1)).toBeNull();
  expect(textsOf(lasting(1500), { fact: 'call_ms' }).at(-1)).toBeNull();
  expect(textsOf(lasting(2000), { fact: 'call_ms' }).at(-1)).toContain("the agent's calls");
});
