/** What every page is given. */

import type { Usage } from '#api/client/generated/types.ts';
import { degradedReasonText } from '#base/wording/health-text.ts';
import { isDown } from '#fleet/monitoring/rules/situation.ts';
import type { StatusPage } from '#fleet/status/status-document.ts';
import { type Live, useLive } from '../live.ts';
import type { Params } from '../route.ts';

export interface Alert {
  readonly rule: string;
  readonly state: 'pending' | 'firing' | 'resolved';
  readonly severity: string;
  readonly node: string | null;
  readonly since: string;
  readonly detail: string;
  readonly silenced: boolean;
}

export interface Alerts {
  readonly alerts: readonly Alert[];
  readonly silences: readonly {
    id: string;
    rule: string;
    node: string | null;
    until: string;
    reason: string;
  }[];
  readonly deliveries: readonly {
    receiver: string;
    type: string;
    ok: boolean;
    at: string;
    detail: string | null;
  }[];
}

export interface PageProps {
  readonly status: StatusPage;
  readonly alerts: Live<Alerts>;
  readonly params: Params;
}

/** Seldom renewed, because the agent asks every storing node for each answer. */
export const useUsage = (): Live<Usage> => useLive('v1/usage?limit=1', 10_000);

/** The alerts that fire and are not silenced. */
export const firing = (alerts: Alerts | null): readonly Alert[] =>
  alerts?.alerts.filter(({ state, silenced }) => state === 'firing' && !silenced) ?? [];

export const namesDown = ({ members }: StatusPage): string[] =>
  members.filter(isDown).map(({ name }) => name);

/** Why this node takes no changes now, or null. An election ends too soon to count. */
export function whyNoChanges({ degradedReason: reason, node }: StatusPage): string | null {
  if (node.role === 'leecher') return `${node.name} is a leecher, which only reads`;
  if (reason === null || reason === 'no-leader') return null;
  return degradedReasonText(reason);
}
