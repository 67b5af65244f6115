/** The states of `status --check`. */
import { expect, test } from 'vitest';
import type { Status } from '#api/client/index.ts';
import { checkLine, checkOf } from '#cli/status-check.ts';

function lineOf(severities: string[], degradedReason: string | null = null): string {
  const incidents = severities.map((severity) => ({ severity, text: 'a | b\nc' }));
  const rest = { election: { leader: { name: 'm1' } }, counts: { healthy: 3, total: 3 } };
  return checkLine(checkOf({ incidents, degradedReason, ...rest } as Status));
}

test.each([
  [['info'], null, 'OK: m1 leads; 3 of 3 members healthy'],
  [['warning', 'info'], null, 'WARNING: a / b c\n'],
  [['critical', 'warning'], null, 'CRITICAL: a / b c (and 1 more incident)'],
  [[], 'no-leader', 'WARNING'],
  [['warning'], 'no-quorum', 'CRITICAL'],
])('the incidents %j with the reason %s give %j', (severities, reason, start) =>
  expect(lineOf(severities, reason)).toContain(`BELLWETHER ${start}`),
);

test('a warning about the set-up does not count', () => {
  const warnings = [{ code: 'only-master', detail: 'one master', remedy: 'add another' }];
  const page = { incidents: [], degradedReason: null, election: {}, counts: {}, warnings };
  expect(checkOf(page as unknown as Status).state).toBe('OK');
});
