/** When a leader counts as one that rarely acts. */
import { expect, test } from 'vitest';
import { createActingWatch } from '#cluster/health/rules/acting-share.ts';

/** One letter a second: `a` acts, `-` leads without acting, `f` follows. */
function detailAfter(seconds: string): string | undefined {
  const watch = createActingWatch();
  const findings = [...seconds].map((one) => watch({ leads: one !== 'f', acts: one === 'a' }));
  return findings.at(-1)?.detail;
}

const rarely = 'a---------'.repeat(6);

test('a leader that acts a tenth of the time is reported', () => {
  expect(detailAfter(rarely)).toBe('it leads, but could act for only 10% of the last 60 s');
});

test.each([
  ['a slow start', '-'.repeat(29)],
  ['one long stall', `${'a'.repeat(60)}${'-'.repeat(25)}`],
  ['frequent short gaps', 'aa-'.repeat(40)],
  ['a recovery, and one more gap', `${rarely}${'a'.repeat(10)}-`],
  ['a former leader', `${rarely}f`],
])('%s is not', (_, seconds) => {
  expect(detailAfter(seconds)).toBeUndefined();
});
