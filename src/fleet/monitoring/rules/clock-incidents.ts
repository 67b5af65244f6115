/** The incidents about wrong clocks and the certificates that they have dated. */
import type { Ms } from '#base/brand.ts';
import type { Answer } from '#base/wire/answers/answer.ts';
import { spanOf } from '#base/words.ts';

export interface Clocks {
  /** How far the clocks of most voters are ahead of this node's; 0 unless they contradict it. */
  readonly majorityAheadMs: Ms;
  /** Set if this node's certificate has not begun: the time until it does. */
  readonly certificateEarlyMs?: Ms | null;
  /** Set if the members refuse this node's certificate as expired: the time since its end. */
  readonly certificateLateMs?: Ms | null;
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

function earlyCertificate(self: string, earlyMs: Ms): Answer<'Incident'> {
  const text =
    `The certificate of ${self} begins only in ${spanOf(earlyMs)}: its clock is behind, or the ` +
    'clock that dated it was ahead. Check its clock. A master renews the certificate once most ' +
    'voters have the same time, or else within 20 min.';
  return { code: 'certificate-early', severity: 'critical', nodes: [self], forMs: null, text };
}

function expiredCertificate(self: string, lateMs: Ms): Answer<'Incident'> {
  const text =
    `The certificate of ${self} expired ${spanOf(lateMs)} ago, so the other members refuse it. ` +
    'They may be running, and a new epoch does not help. Check the clock, and start a master, ' +
    'which renews it. If none is left, see "The last master is gone for good" in docs/recovery.md.';
  return { code: 'certificate-expired', severity: 'critical', nodes: [self], forMs: null, text };
}

/** Whether this node's expired certificate explains the silence of the other members. */
export const isShutOutByExpiry = (clocks: Clocks | undefined): boolean =>
  clocks?.majorityAheadMs === 0 && Boolean(clocks.certificateLateMs);

export function clockIncidents(self: string, clocks: Clocks): Answer<'Incident'>[] {
  const { majorityAheadMs, others, certificateEarlyMs, certificateLateMs } = clocks;
  if (majorityAheadMs === 0)
    return [
      ...others.map((other) => incidentOf({ ...other, from: `that of ${self}` })),
      ...(certificateEarlyMs ? [earlyCertificate(self, certificateEarlyMs)] : []),
      ...(certificateLateMs ? [expiredCertificate(self, certificateLateMs)] : []),
    ];
  const isRefused = others.some((other) => other.isRefused);
  const from = 'those of most voters';
  return [incidentOf({ name: self, aheadMs: -majorityAheadMs, isRefused, from })];
}
