/** The monitoring module's interface. */

import { z } from 'zod';
import type { Ms } from '#base/brand.ts';
import type { Answer } from '#base/wire/answers/answer.ts';
import type { RuleName } from '#base/wire/fleet/alert-rules.ts';
import type { TargetCondition } from '#base/wire/fleet/monitoring-rows.ts';
import type { Setting } from '#cluster/config/setting-list.ts';

export type Alert = Answer<'Alert'>;
export type Silence = Answer<'Silence'>;
export type AlertReport = Answer<'AlertReport'>;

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

export type SettingChange = Answer<'SettingChange'>;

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

export type BackupStatus = Answer<'BackupStatus'>;

export interface CompleteBackup {
  readonly snapshot: string;
  readonly targetId?: string | undefined;
  /** The time since its snapshot was taken. */
  readonly tookMs: Ms;
  /** The names that it is limited to, or null. */
  readonly only: readonly string[] | null;
}

/** An absent field stays as it is. */
interface ConditionChange {
  /** Stands for a path at which the target was found. */
  readonly pathId?: string | undefined;
  readonly damage?: string | null | undefined;
  readonly shortage?: string | null | undefined;
}

export interface BackupRecords {
  /** null until a backup is recorded or scheduled. It is answered from memory. */
  status(): BackupStatus | null;
  record(backup: CompleteBackup, timeoutMs: Ms): Promise<void>;
  schedule(only: string[] | null, timeoutMs: Ms): Promise<void>;
  /** The ids of the paths that have had a target. */
  paths(): readonly string[];
  /** The targets that are damaged or short of room. */
  conditions(): readonly TargetCondition[];
  setCondition(id: string, change: ConditionChange, timeoutMs: Ms): Promise<void>;
  /** Forgets the last backup and the conditions too. */
  unschedule(timeoutMs: Ms): Promise<void>;
}

export interface Monitoring {
  readonly backups: BackupRecords;
  readonly alerts: Alerts;
  readonly settings: Settings;
  history(query: HistoryQuery): Promise<Point[]>;
}
