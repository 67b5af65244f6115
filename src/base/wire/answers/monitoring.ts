/** Alerts, the history of figures, and settings. */
import { z } from 'zod';
import { severities } from '../fleet/alert-rules.ts';
import { flag, foreignJson, int, number, scalar, text, time } from './parts.ts';

export const Alert = z.object({
  /** The same in an alert's firing and resolved notifications. */
  id: text,
  rule: text,
  state: z.enum(['pending', 'firing', 'resolved']),
  severity: z.enum(severities),
  /** null: the whole cluster. */
  node: text.nullable(),
  /** When the condition began. */
  since: time,
  resolvedAt: time.nullable(),
  detail: text,
  silenced: flag,
});

export const Silence = z.object({
  id: text,
  rule: text,
  node: text.nullable(),
  until: time,
  reason: text,
});

export const AlertReport = z.object({
  alerts: z.array(Alert),
  silences: z.array(Silence),
  /** The last attempt for each receiver. `node` sent it. */
  deliveries: z.array(
    z.object({ receiver: text, type: text, ok: flag, at: time, detail: text, node: text }),
  ),
  /** The receivers in this node's configuration. */
  receivers: z.array(z.object({ receiver: text, type: text })),
});

export const History = z.object({
  metric: text,
  unit: text,
  node: text.nullable().describe('null: the answering node'),
  from: int,
  to: int,
  step: int,
  points: z.array(z.tuple([int, number])),
  source: text.nullable().optional().describe('The member whose record this is; null: this node'),
});
export const HistoryMetricList = z.object({
  metrics: z.array(
    z.object({
      name: text,
      unit: text,
      description: text,
      perMember: flag,
      aggregation: z.enum(['mean', 'max']),
    }),
  ),
});

export const Setting = z.object({
  key: text,
  value: z.union([scalar, z.null(), z.array(z.union([scalar, foreignJson])), foreignJson]),
  unit: text.nullable(),
  source: z.enum(['default', 'cluster', 'file', 'environment', 'flag']),
  /** Whether it can be set for the whole cluster. */
  clusterWide: flag,
  /** What is set for the cluster, even if this node overrides it; null if nothing is. */
  clusterValue: scalar.nullable(),
  description: text,
});
export const SettingList = z.object({ settings: z.array(Setting) });
export const SettingChange = z.object({
  key: text,
  /** null: unset. */
  value: scalar.nullable(),
  previous: scalar.nullable(),
  at: time,
  node: text,
});
export const SettingChangeList = z.object({ changes: z.array(SettingChange) });

export const Loop = z.object({
  name: text,
  runs: int,
  lastRun: z.object({ at: time, tookMs: int }).nullable(),
  lastError: z.object({ at: time, code: text, detail: text }).nullable(),
  failures: int.describe('The rounds in a row that have failed'),
  keepsFailing: flag.describe('Five or more have, for two minutes; this is a health reason'),
});
export const LoopList = z.object({ loops: z.array(Loop) });
