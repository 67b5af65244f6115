/**
 * Turns conditions into alerts, and decides which notifications are due. Every node times the
 * conditions, so a failover does not restart their durations.
 */

import type { Ms } from '#base/brand.ts';
import { type AlertRules, type Severity, severities } from '#base/wire/fleet/alert-rules.ts';
import type { StoredAlert, StoredSilence } from '#base/wire/fleet/monitoring-rows.ts';
import { clipped } from '#base/words.ts';
import type { Condition } from './conditions.ts';

/** These limits keep the stored alerts within one log entry. */
const firingMax = 300;
const detailCharactersMax = 200;
/** Resolved alerts stay listed for this long, and this many of them. */
const resolvedKeptMs: Ms = 86_400_000;
const resolvedMax = 50;

type Subject = Pick<StoredAlert, 'rule' | 'node'>;

export const alertKeyOf = ({ rule, node }: Subject): string => `${rule}/${node ?? ''}`;

/** Identifies one period of firing. */
export const alertIdOf = (alert: StoredAlert): string => `${alertKeyOf(alert)}/${alert.sinceMs}`;

export const alertStateOf = ({ resolvedMs }: StoredAlert): 'firing' | 'resolved' =>
  resolvedMs === null ? 'firing' : 'resolved';

export interface TimedCondition extends Condition {
  /** The monotonic time since which it holds; null if it has only been unknown. */
  readonly heldFromMs: Ms | null;
}
export type TimedConditions = ReadonlyMap<string, TimedCondition>;

export function timeConditions(
  before: TimedConditions,
  conditions: readonly Condition[],
  monoMs: Ms,
): TimedConditions {
  return new Map(
    conditions.map((condition) => {
      const key = alertKeyOf(condition);
      const heldFromMs = before.get(key)?.heldFromMs ?? (condition.detail === null ? null : monoMs);
      return [key, { ...condition, heldFromMs }];
    }),
  );
}

export interface Moment {
  readonly conditions: TimedConditions;
  readonly rules: AlertRules;
  readonly monoMs: Ms;
  readonly wallMs: Ms;
}

/** The conditions that hold and do not fire yet, as the alerts that they would become. */
export function candidatesOf(
  alerts: readonly StoredAlert[],
  { conditions, rules, monoMs, wallMs }: Moment,
): { alert: StoredAlert; isDue: boolean }[] {
  const latest = new Map(alerts.map((alert) => [alertKeyOf(alert), alert]));
  return [...conditions].flatMap(([key, { rule, node, detail, heldFromMs }]) => {
    const last = latest.get(key);
    if (detail === null || heldFromMs === null || last?.resolvedMs === null) return [];
    // This node may not have heard yet why the last alert was resolved, so the duration restarts.
    // A resolution in the future comes from a wrong clock, and must not hold the alert back.
    const resolvedMs = last?.resolvedMs ?? 0;
    const heldSinceMs = Math.round(wallMs - (monoMs - heldFromMs));
    const sinceMs = resolvedMs > wallMs + 60_000 ? heldSinceMs : Math.max(heldSinceMs, resolvedMs);
    const { severity, forMs } = rules[rule];
    const text = clipped(detail, detailCharactersMax).toWellFormed();
    const alert = { rule, node, severity, sinceMs, resolvedMs: null, detail: text, sent: {} };
    return [{ alert, isDue: wallMs - sinceMs >= forMs }];
  });
}

const awaitsResolution = (alert: StoredAlert): boolean =>
  Object.values(alert.sent).includes('firing');

/** Fires and resolves the alerts that `isOwn` selects, and drops old ones. Oldest first. */
export function advance(
  alerts: readonly StoredAlert[],
  moment: Moment,
  isOwn: (alert: Subject) => boolean,
): StoredAlert[] {
  const { conditions, wallMs } = moment;
  const next = alerts.map((alert) => {
    const isOver = alert.resolvedMs === null && !conditions.has(alertKeyOf(alert));
    return isOver ? { ...alert, resolvedMs: Math.max(wallMs, alert.sinceMs) } : alert;
  });
  const resolved = next.filter(({ resolvedMs }) => resolvedMs !== null);
  const recent = resolved
    .filter(({ resolvedMs }) => wallMs - (resolvedMs ?? 0) < resolvedKeptMs)
    .sort((a, b) => (a.resolvedMs ?? 0) - (b.resolvedMs ?? 0));
  const kept = new Set([
    ...recent.slice(-resolvedMax),
    ...recent.filter(awaitsResolution).slice(-firingMax),
  ]);
  const fired = candidatesOf(next, moment)
    .filter(({ alert, isDue }) => isDue && isOwn(alert))
    .map(({ alert }) => alert)
    .sort((a, b) => severities.indexOf(b.severity) - severities.indexOf(a.severity))
    .slice(0, Math.max(0, firingMax - (next.length - resolved.length)));
  return [...next.filter((alert) => alert.resolvedMs === null || kept.has(alert)), ...fired];
}

export const isSilenced = (
  { rule, node }: Subject,
  silences: readonly StoredSilence[],
  wallMs: Ms,
): boolean =>
  silences.some(
    (one) => one.rule === rule && (one.node === null || one.node === node) && one.untilMs > wallMs,
  );

/**
 * Whether a receiver has yet to get this alert's state. It gets a resolution exactly if it got the
 * alert, even during a silence.
 */
export function isUnsent(
  alert: StoredAlert,
  receiver: { readonly id: string; readonly severity: Severity },
  silenced: boolean,
): boolean {
  const sent = alert.sent[receiver.id];
  if (alert.resolvedMs !== null) return sent === 'firing';
  const isWanted = severities.indexOf(alert.severity) >= severities.indexOf(receiver.severity);
  return sent === undefined && isWanted && !silenced;
}
