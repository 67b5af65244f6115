/** Alerts, the history of figures, and settings. */
import { z } from 'zod';
import { alertReportSchema, silenceSchema } from '../../monitoring/api.ts';
import { flag, foreignJson, int, number, scalar, text, time } from './parts.ts';

export const AlertReport = alertReportSchema;
export const Alert = alertReportSchema.shape.alerts.element;
export const Silence = silenceSchema;

export const History = z.object({
  metric: text,
  unit: text,
  node: text.nullable().describe('null: the answering node'),
  from: int,
  to: int,
  step: int,
  points: z.array(z.tuple([int, number])),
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
  clusterWide: flag,
  clusterValue: scalar.nullable(),
  description: text,
});
export const SettingList = z.object({ settings: z.array(Setting) });
export const SettingChange = z.object({
  key: text,
  value: scalar.nullable(),
  previous: scalar.nullable(),
  at: time,
  node: text,
});
export const SettingChangeList = z.object({ changes: z.array(SettingChange) });
