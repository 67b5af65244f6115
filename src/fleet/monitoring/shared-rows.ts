/** This node's copy of the monitoring rows, and changes to them by compare-and-set. */

import { isDeepStrictEqual } from 'node:util';
import type { LogIndex, Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { createMutex } from '#base/system/mutex.ts';
import type { Command, CommandResult, SimpleCommand } from '#base/wire/cluster/command.ts';
import {
  type MonitoringRowName,
  type MonitoringRows,
  monitoringRowOf,
  monitoringRowSchemas,
} from '#base/wire/fleet/monitoring-rows.ts';
import type { ChangedRow } from '#cluster/catalog/fleet/query-monitoring.ts';
import type { IndexedQuery } from '#cluster/log/api.ts';
import { commit, type Plan } from '#cluster/replica/commit.ts';

export interface SharedRowsDeps {
  readonly appliedIndex: () => LogIndex;
  readonly query: IndexedQuery;
  /** Resolves once this node has applied every acknowledged write. */
  readonly catchUp: (timeoutMs: Ms) => Promise<unknown>;
  readonly propose: (command: Command, timeoutMs: Ms) => Promise<CommandResult>;
  /** `before` is null at the first reading. */
  readonly onChange: (rows: MonitoringRows, before: MonitoringRows | null) => void;
}

export interface SharedRows {
  /** As last read. */
  now(): MonitoringRows;
  /** The applied index of the last reading. */
  index(): LogIndex;
  /** Reads the local catalog if it has changed. Needs no leader. */
  refresh(): Promise<void>;
  /** Writes a row if it is still as last read, and returns whether it was. */
  put<Name extends MonitoringRowName>(
    name: Name,
    value: MonitoringRows[Name],
    timeoutMs: Ms,
  ): Promise<boolean>;
  /** Applies `change` to the cluster's current row. It may be called several times. */
  update<Name extends MonitoringRowName>(
    name: Name,
    change: (row: MonitoringRows[Name]) => MonitoringRows[Name],
    timeoutMs: Ms,
  ): Promise<void>;
}

export function createSharedRows(deps: SharedRowsDeps): SharedRows {
  const versions = { settings: 0, silences: 0, alerts: 0, backup: 0 };
  let rows: MonitoringRows = {
    settings: { values: {}, changes: [] },
    silences: { silences: [] },
    alerts: { alerts: [], deliveries: [] },
    backup: { last: null, schedule: null, targets: [] },
  };
  let readIndex = -1;

  async function refresh(): Promise<void> {
    if (deps.appliedIndex() <= readIndex) return;
    const { value, appliedIndex } = await deps.query('monitoring.changed', { ...versions });
    // A concurrent reading may have come first.
    if (appliedIndex <= readIndex) return;
    const before = readIndex < 0 ? null : rows;
    readIndex = appliedIndex;
    for (const { name, version, value: stored } of value as ChangedRow[]) {
      if (version === versions[name]) continue;
      versions[name] = version;
      rows = { ...rows, [name]: monitoringRowSchemas[name].parse(stored) };
    }
    if (rows !== before) deps.onChange(rows, before);
  }

  const putCommand = (
    name: MonitoringRowName,
    value: MonitoringRows[MonitoringRowName],
  ): SimpleCommand => ({
    type: 'index.put',
    ...monitoringRowOf(name),
    value,
    expectedVersion: versions[name],
  });

  async function propose(command: Command, timeoutMs: Ms): Promise<CommandResult> {
    const result = await deps.propose(command, timeoutMs);
    // A follower may get the result before the entry. The result stands even if it can't catch up.
    if (deps.appliedIndex() < result.index) await deps.catchUp(timeoutMs).catch(() => undefined);
    await refresh();
    return result;
  }

  // This node's own updates would otherwise use up each other's attempts.
  const exclusive = createMutex();

  return {
    now: () => rows,
    index: () => readIndex,
    refresh,
    put: async (name, value, timeoutMs) => {
      const result = await propose(putCommand(name, value), timeoutMs);
      if (result.ok || result.code === 'conflict') return result.ok;
      throw new AgentError(result.code, result.detail);
    },
    update: (name, change, timeoutMs) => {
      const endMs = performance.now() + timeoutMs;
      const leftMs = (): Ms => Math.max(1, Math.ceil(endMs - performance.now()));
      async function plan(): Promise<Plan<void>> {
        await deps.catchUp(leftMs());
        await refresh();
        const next = change(rows[name]);
        const commands = isDeepStrictEqual(next, rows[name]) ? [] : [putCommand(name, next)];
        return { commands, result: () => undefined };
      }
      return exclusive(() => commit((command) => propose(command, leftMs()), plan));
    },
  };
}
