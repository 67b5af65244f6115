/**
 * Commits a job's results in batches. Each batch also changes the job's row by compare-and-set, so
 * it is refused once the job has been reassigned, and the row records where to resume.
 */
import type { CidText } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { Command, CommandResult, SimpleCommand } from '#base/wire/cluster/command.ts';
import { cidIn, putRow, type Row, removeRow } from '../plan/rows.ts';

export interface JobLog {
  readonly cid: CidText;
  /** Where an earlier attempt stopped; null if nothing is committed. */
  readonly resumeAfter: string | null;
  add(command: SimpleCommand): Promise<void>;
  /** All work up to this cursor has been added. */
  reach(cursor: string): Promise<void>;
  /** Commits what has been added, if anything. */
  flush(): Promise<void>;
  /** Commits these commands now, in one entry with the cursor if one is given. */
  commit(commands: readonly SimpleCommand[], cursor?: string): Promise<void>;
  /** Commits the rest with these commands, and ends the job. */
  finish(...commands: SimpleCommand[]): Promise<void>;
}

const commandsMax = 500;
/** Well below the size of a log entry, even if each character takes three bytes. */
const charactersMax = 200_000;
/** Results become searchable at least this often. */
const commitEveryMs = 2000;

export function createJobLog(
  job: Row<'job'>,
  /** `characters` is about the size of the command. */
  propose: (command: Command, characters: number) => Promise<CommandResult>,
): JobLog {
  const cid = cidIn(job.key);
  let { version } = job;
  let { cursor } = job.value;
  let batch: SimpleCommand[] = [];
  let characters = 0;
  let committedMs = performance.now();

  async function commit(...last: SimpleCommand[]): Promise<void> {
    const commands = [...batch, ...last];
    const size = characters;
    batch = [];
    characters = 0;
    const result = await propose({ type: 'batch', commands }, size);
    if (!result.ok) throw new AgentError('conflict', result.detail);
    version = result.index;
    committedMs = performance.now();
  }

  const flush = (...more: SimpleCommand[]): Promise<void> =>
    commit(putRow('job', cid, { ...job.value, cursor }, version), ...more);

  return {
    cid,
    resumeAfter: cursor,
    add: async (command) => {
      batch.push(command);
      characters += JSON.stringify(command).length;
      if (batch.length >= commandsMax || characters >= charactersMax) await flush();
    },
    reach: async (reached) => {
      cursor = reached;
      if (performance.now() - committedMs > commitEveryMs) await flush();
    },
    flush: async () => {
      if (batch.length > 0) await flush();
    },
    commit: (commands, reached) => {
      cursor = reached ?? cursor;
      return flush(...commands);
    },
    finish: (...commands) => commit(removeRow('job', job.key, version), ...commands),
  };
}
