/** The monitoring module's interface, with the schemas of what the HTTP API returns from it. */
import { z } from 'zod';
import type { Ms } from '../base/brand.ts';
import type { Setting } from '../node/config/setting-list.ts';
import { type RuleName, severities } from '../wire/alert-rules.ts';
import type { SettingValue } from '../wire/monitoring-rows.ts';

const time = z.string().meta({ format: 'date-time' });

export const timeOf = (wallMs: Ms): string => new Date(wallMs).toISOString();

const alertSchema = z.object({
  /** The same in an alert's firing and resolved notifications. */
  id: z.string(),
  rule: z.string(),
  state: z.enum(['pending', 'firing', 'resolved']),
  severity: z.enum(severities),
  /** null: the whole cluster. */
  node: z.string().nullable(),
  /** When the condition began. */
  since: time,
  resolvedAt: time.nullable(),
  detail: z.string(),
  silenced: z.boolean(),
});
export type Alert = z.infer<typeof alertSchema>;

export const silenceSchema = z.object({
  id: z.string(),
  rule: z.string(),
  node: z.string().nullable(),
  until: time,
  reason: z.string(),
});
export type Silence = z.infer<typeof silenceSchema>;

export const alertReportSchema = z.object({
  alerts: z.array(alertSchema),
  silences: z.array(silenceSchema),
  /** The last attempt for each receiver. `node` sent it. */
  deliveries: z.array(
    z.object({
      receiver: z.string(),
      type: z.string(),
      ok: z.boolean(),
      at: time,
      detail: z.string(),
      node: z.string(),
    }),
  ),
  /** The receivers in this node's configuration. */
  receivers: z.array(z.object({ receiver: z.string(), type: z.string() })),
});
export type AlertReport = z.infer<typeof alertReportSchema>;

export interface SilenceRequest {
  readonly rule: RuleName;
  readonly node: string | null;
  readonly durationMs: Ms;
  readonly reason: string;
}

export const trialsSchema = z.object({
  trials: z.array(
    z.object({ receiver: z.string(), type: z.string(), ok: z.boolean(), detail: z.string() }),
  ),
});
export type Trials = z.infer<typeof trialsSchema>;

export interface Alerts {
  /** Sends a test notification to this node's receivers, or to the one with this name. */
  test(receiver: string | null): Promise<Trials>;
  report(): Promise<AlertReport>;
  /** Replaces the silence for the same rule and node, if there is one. */
  silence(request: SilenceRequest, timeoutMs: Ms): Promise<Silence>;
  unsilence(id: string, timeoutMs: Ms): Promise<Silence>;
}

export interface SettingChange {
  readonly key: string;
  /** null: unset. */
  readonly value: SettingValue | null;
  readonly previous: SettingValue | null;
  readonly at: string;
  readonly node: string;
}

export interface Settings {
  list(): Promise<Setting[]>;
  /** Sets a cluster-wide setting. Returns it as this node now uses it. */
  set(key: string, value: unknown, timeoutMs: Ms): Promise<Setting>;
  unset(key: string, timeoutMs: Ms): Promise<Setting>;
  /** Newest first. */
  history(): Promise<SettingChange[]>;
}

export type Point = [wallMs: Ms, value: number];

export interface HistoryQuery {
  readonly metric: string;
  /** null: this node. */
  readonly node: string | null;
  readonly fromMs: Ms;
  readonly toMs: Ms;
  readonly stepMs: Ms;
}

export interface Monitoring {
  readonly alerts: Alerts;
  readonly settings: Settings;
  history(query: HistoryQuery): Promise<Point[]>;
}
