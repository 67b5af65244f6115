/**
 * The reserved index rows of the cluster-wide settings, the silences, the alerts and the backups.
 * Names of rules and settings are plain text here, so that a row of a newer release still reads.
 */
import { z } from 'zod';
import { reservedPrefix } from '../reserved-keys.ts';
import { severities } from './alert-rules.ts';

/** Unix milliseconds, within the range of a date. */
const wallMs = z.number().min(0).max(8.64e15);
const settingValue = z.union([z.number(), z.string(), z.boolean()]);
export type SettingValue = z.infer<typeof settingValue>;

const settingChange = z.looseObject({
  key: z.string(),
  /** null: unset. */
  value: settingValue.nullable(),
  previous: settingValue.nullable(),
  atMs: wallMs,
  /** The node that took the request. */
  node: z.string(),
});

const silence = z.looseObject({
  id: z.string(),
  rule: z.string(),
  /** null: all nodes. */
  node: z.string().nullable(),
  untilMs: wallMs,
  reason: z.string(),
});
export type StoredSilence = z.infer<typeof silence>;

/** One period in which a rule fired for one node, or for the cluster. */
const alert = z.looseObject({
  rule: z.string(),
  node: z.string().nullable(),
  severity: z.enum(severities),
  sinceMs: wallMs,
  resolvedMs: wallMs.nullable(),
  detail: z.string(),
  /** The last state that each receiver has accepted, by receiver id. */
  sent: z.record(z.string(), z.enum(['firing', 'resolved'])),
});
export type StoredAlert = z.infer<typeof alert>;

const delivery = z.looseObject({
  id: z.string(),
  receiver: z.string(),
  type: z.string(),
  ok: z.boolean(),
  atMs: wallMs,
  detail: z.string(),
  /** The sender. */
  node: z.string(),
});
export type StoredDelivery = z.infer<typeof delivery>;

export const conditionTextMax = 600;

/** What is wrong with a backup target. Each text begins with the target's path. */
const targetCondition = z.looseObject({
  id: z.string(),
  damage: z.string().nullable(),
  shortage: z.string().nullable(),
});
export type TargetCondition = z.infer<typeof targetCondition>;

/** A missing or unreadable field counts as empty. */
const listOf = <Item extends z.ZodType>(item: Item) => z.array(item).catch(() => []);

export const monitoringRowSchemas = {
  settings: z.looseObject({
    values: z.record(z.string(), settingValue).catch(() => ({})),
    changes: listOf(settingChange),
  }),
  silences: z.looseObject({ silences: listOf(silence) }),
  alerts: z.looseObject({ alerts: listOf(alert), deliveries: listOf(delivery) }),
  backup: z.looseObject({
    last: z
      .looseObject({ snapshot: z.string(), atMs: wallMs, targetId: z.string().optional() })
      .nullable()
      .catch(null),
    /** `only`: the names that the timer's backups are limited to. */
    schedule: z
      .looseObject({ sinceMs: wallMs, only: z.array(z.string()).nullable() })
      .nullable()
      .catch(null),
    targets: listOf(targetCondition),
    /** Hashes of the paths that have had a target. Release 0.7 keeps and ignores it. */
    paths: z.array(z.string()).optional().catch(undefined),
  }),
};
export type MonitoringRowName = keyof typeof monitoringRowSchemas;
export type MonitoringRows = {
  readonly [Name in MonitoringRowName]: z.infer<(typeof monitoringRowSchemas)[Name]>;
};

export const monitoringRowNames = ['settings', 'silences', 'alerts', 'backup'] as const;

export const monitoringRowOf = (name: MonitoringRowName) =>
  ({ index: 'content_metadata', key: `${reservedPrefix}monitoring/${name}` }) as const;
