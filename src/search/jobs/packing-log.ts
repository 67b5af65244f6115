/**
 * A job's log that stores derived rows in packs, and commits only a row for each pack. Packs are
 * cut where the job reaches a cursor and are committed with it, so a resumed job repeats no row.
 */
import type { Ms } from '#base/brand.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import {
  charactersOf,
  divide,
  type PackedRow,
  packCharactersMax,
  packCharactersMin,
  packedKindOf,
  packRowsMax,
} from '../plan/packs.ts';
import type { JobLog } from './job-log.ts';

type Put = Extract<SimpleCommand, { type: 'index.put' }>;

/** Stores the rows as one pack, and returns the command that puts its row. */
export type WritePack = (rows: readonly PackedRow[]) => Promise<SimpleCommand>;

/** First results are searchable soon. The wait then doubles, so that slow jobs make few packs. */
const firstPackMs: Ms = 2000;
const packMsMax: Ms = 60_000;
/** A pack is cut a little early, so that the next file or section seldom needs one of its own. */
const fullShare = 0.8;

export function createPackingLog(log: JobLog, writePack: WritePack): JobLog {
  let puts: Put[] = [];
  let characters = 0;
  let waitMs = firstPackMs;
  let packedMs = performance.now();

  async function pack(): Promise<SimpleCommand[]> {
    const commands: SimpleCommand[] = [];
    for (const rows of divide(puts)) commands.push(await writePack(rows));
    puts = [];
    characters = 0;
    packedMs = performance.now();
    waitMs = Math.min(packMsMax, 2 * waitMs);
    return commands;
  }

  return {
    ...log,
    add: async (command) => {
      if (command.type !== 'index.put' || packedKindOf(command.key) === null)
        return log.add(command);
      puts.push(command);
      characters += charactersOf(command);
    },
    reach: async (cursor) => {
      const share = Math.max(puts.length / packRowsMax, characters / packCharactersMax);
      const isLate = performance.now() - packedMs > waitMs && characters >= packCharactersMin;
      if (share >= fullShare || isLate) await log.commit(await pack(), cursor);
    },
    finish: async (...commands) =>
      log.finish(...commands, ...(characters < packCharactersMin ? puts : await pack())),
  };
}
