/**
 * Persists supervision state across restarts of the agent: the desired state, auto-heal, the
 * counters and the time of the last heal. That time is wall time, so a cool-down outlives the
 * agent.
 */
import { join } from 'node:path';
import { z } from 'zod';
import type { Clock } from '#base/clock.ts';
import { asAgentError } from '#base/error.ts';
import { writeDurably } from '#base/system/durable-file.ts';
import { readJsonFile } from './process.ts';
import type { SuperviseRecord } from './supervise/api.ts';

const fileSchema = z.object({
  desired: z.enum(['started', 'stopped']),
  autoHeal: z.boolean(),
  /** The configured value when `autoHeal` was stored. A changed configuration overrides it. */
  configured: z.boolean(),
  failures: z.int().min(0),
  restarts: z.int().min(0),
  lastHealAt: z.number().nullable(),
});

export interface SupervisionFile {
  restored(): SuperviseRecord;
  /**
   * Writes the record in the background if it changed. If the disk is full, the desired state still
   * applies to this run. The failure is reported, and every call retries the write.
   */
  save(record: SuperviseRecord): void;
  /** Resolves when the last save is on the disk, or is known to have failed. */
  written(): Promise<void>;
  /** Describes what could not be written and why; empty if everything is on disk. */
  unsaved(): readonly string[];
}

export function createSupervisionFile(
  folder: string,
  configured: boolean,
  clock: Clock,
  onUnsaved: (why: string) => void,
): SupervisionFile {
  const path = join(folder, 'supervision.json');
  /** Add this to this run's monotonic time to get wall time. */
  const offsetMs = clock.wallMs() - clock.now().monoMs;
  let stored: string | null = null;
  let latest = { text: '', desired: '' };
  let writing: Promise<void> | null = null;
  let unsaved: readonly string[] = [];

  async function write(): Promise<void> {
    try {
      while (latest.text !== stored) {
        const { text } = latest;
        await writeDurably(path, text);
        stored = text;
      }
      unsaved = [];
    } catch (thrown) {
      const isNew = unsaved.length === 0;
      const { message } = asAgentError(thrown);
      const why = `could not save the desired state ${latest.desired}: ${message}`;
      unsaved = [why];
      if (isNew) onUnsaved(why);
    }
    writing = null;
  }

  return {
    written: () => writing ?? Promise.resolve(),
    unsaved: () => unsaved,
    restored: () => {
      const stored = readJsonFile(path, fileSchema);
      if (stored === null)
        return {
          desired: 'started',
          autoHeal: configured,
          failures: 0,
          restarts: 0,
          lastHealMs: null,
        };
      const { lastHealAt, desired, failures, restarts } = stored;
      const autoHeal = stored.configured === configured ? stored.autoHeal : configured;
      // A clock that was set back must not stretch the cool-down.
      const healedAt = lastHealAt === null ? null : Math.min(lastHealAt, clock.wallMs());
      const lastHealMs = healedAt === null ? null : healedAt - offsetMs;
      return { desired, autoHeal, failures, restarts, lastHealMs };
    },
    save: (record) => {
      const { lastHealMs, ...kept } = record;
      const lastHealAt = lastHealMs === null ? null : Math.round(lastHealMs + offsetMs);
      const text = JSON.stringify({ ...kept, configured, lastHealAt });
      latest = { text, desired: record.desired };
      if (writing !== null) return;
      if (text !== stored) writing = write();
      else unsaved = []; // the unsaved change was reverted
    },
  };
}
