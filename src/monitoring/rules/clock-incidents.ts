/** The incidents about wrong clocks, as one node sees them. */
import type { Ms } from '../../base/brand.ts';
import { spanOf } from '../../base/words.ts';
import type { Answer } from '../../wire/answers/answer.ts';

export interface Clocks {
  /** How far the clocks of most voters are ahead of this node's; 0 unless they contradict it. */
  readonly majorityAheadMs: Ms;
  /** The linked members whose clocks differ from this node's. */
  readonly others: readonly {
    readonly name: string;
    readonly aheadMs: Ms;
    /** One of the two refuses the other's certificate. */
    readonly isRefused: boolean;
  }[];
}

interface WrongClock {
  readonly name: string;
  readonly aheadMs: Ms;
  readonly isRefused: boolean;
  /** The clock or clocks that it differs from, in words. */
  readonly from: string;
}

function incidentOf({ name, aheadMs, isRefused, from }: WrongClock): Answer<'Incident'> {
  const offset = `${spanOf(Math.abs(aheadMs), Math.round)} ${aheadMs > 0 ? 'ahead of' : 'behind'}`;
  const effect = isRefused
    ? 'Certificates are refused for that, so the two sides decide nothing together.'
    : 'Its times in events are wrong, and pins and shares may end late.';
  const text =
    `The clock of ${name} is ${offset} ${from}. ${effect} ` +
    'Correct the clock that is wrong, and keep it right with NTP.';
  const severity = isRefused ? 'critical' : 'warning';
  return { code: 'clock-wrong', severity, nodes: [name], forMs: null, text };
}

export function clockIncidents(self: string, clocks: Clocks): Answer<'Incident'>[] {
  const { majorityAheadMs, others } = clocks;
  if (majorityAheadMs === 0)
    return others.map((other) => incidentOf({ ...other, from: `that of ${self}` }));
  const isRefused = others.some((other) => other.isRefused);
  const from = 'those of most voters';
  return [incidentOf({ name: self, aheadMs: -majorityAheadMs, isRefused, from })];
}
