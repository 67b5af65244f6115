/** `status --check`: one line and an exit code, as Nagios and its successors expect of a check. */

import type { Status } from '#api/client/index.ts';
import { errorText } from '#base/error.ts';
import { degradedReasonText } from '#base/wording/health-text.ts';
import { plural } from '#base/words.ts';
import { explainFailure } from './client/failure.ts';
import { clean } from './table.ts';

export const checkCodes = { OK: 0, WARNING: 1, CRITICAL: 2, UNKNOWN: 3 } as const;

export interface Check {
  readonly state: keyof typeof checkCodes;
  readonly text: string;
}

export const failedCheck = (thrown: unknown): Check => ({
  state: 'UNKNOWN',
  text: errorText(explainFailure(thrown)),
});

export function checkOf({ incidents, degradedReason, election, counts }: Status): Check {
  const [worst, ...others] = incidents.filter(({ severity }) => severity !== 'info');
  const isCritical = worst?.severity === 'critical' || degradedReason === 'no-quorum';
  const state = isCritical ? 'CRITICAL' : 'WARNING';
  const more = others.length === 0 ? '' : ` (and ${plural(others.length, 'more incident')})`;
  if (worst !== undefined) return { state, text: `${worst.text}${more}` };
  if (degradedReason !== null) return { state, text: degradedReasonText(degradedReason) };
  const healthy = `${counts.healthy} of ${plural(counts.total, 'member')} healthy`;
  return { state: 'OK', text: `${election.leader?.name} leads; ${healthy}` };
}

/** Nagios takes whatever follows a bar for performance data. */
export const checkLine = ({ state, text }: Check): string =>
  `BELLWETHER ${state}: ${clean(text.replace(/\s+/g, ' ')).replaceAll('|', '/')}\n`;
