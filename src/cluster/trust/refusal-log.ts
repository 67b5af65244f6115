/**
 * Records connections that were refused before they were authenticated: an unfinished handshake
 * (another network key), a content host that no certified member claims, a key that presented no
 * certificate, or an invalid join token. Each is counted, and the status document shows the last.
 * The first of each kind and address emits an event at once, and repeats emit at most one a minute.
 */
import type { Clock } from '#base/clock.ts';
import { createRepeatThrottle } from '#base/repeat-throttle.ts';
import type { EmitEvent } from '#base/wire/event.ts';

export type RefusalCode = 'handshake-failed' | 'not-a-member' | 'turned-away' | 'token-refused';

export interface ConnectionRefusal {
  readonly host: 'mesh' | 'content';
  readonly code: RefusalCode;
  readonly address: string;
  /** The peer id that it presented; null if it never got that far. */
  readonly peer: string | null;
}

export interface RefusalReport {
  readonly total: number;
  readonly last: (ConnectionRefusal & { readonly at: string; readonly detail: string }) | null;
}

export interface RefusalLog {
  /** Records `count` refusals, of which this is the last. */
  refused(refusal: ConnectionRefusal, count?: number): void;
  report(): RefusalReport;
}

const details: Readonly<Record<RefusalCode, string>> = {
  'handshake-failed': 'it did not finish the handshake: another network key, or far too slow',
  'not-a-member': 'no certified member claims this content host',
  'token-refused': 'it came with a wrong, used or expired join token',
  'turned-away': 'it showed no certificate in time, or held too many connections',
};

/** Strips the port, which differs with each attempt. */
export const withoutPort = (address: string): string => address.replace(/\/tcp\/\d+.*$/, '');

export function createRefusalLog(deps: {
  readonly clock: Clock;
  readonly count: (by: number) => void;
  readonly event: EmitEvent;
}): RefusalLog {
  const { clock } = deps;
  const isDue = createRepeatThrottle({ pauseMsMin: 60_000, pauseMsMax: 60_000, kindsMax: 256 });
  let total = 0;
  let last: RefusalReport['last'] = null;
  return {
    refused: (refusal, count = 1) => {
      total += count;
      deps.count(count);
      const { host, code, address } = refusal;
      const detail = details[code];
      last = { ...refusal, at: new Date(clock.wallMs()).toISOString(), detail };
      const kind = `${host} ${code} ${withoutPort(address)}`;
      if (isDue(kind, clock.now().monoMs)) deps.event('connection-refused', { ...refusal, detail });
    },
    report: () => ({ total, last }),
  };
}
