/**
 * A node's update files. Programs of different releases read and write them, so unknown fields are
 * kept. `state.json` has one writer at a time: the agent, or the trial that runs in its place.
 */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import { writeDurably } from '#base/system/durable-file.ts';
import { bootId, pidExists, readProcFile, statFields } from '#base/system/process-identity.ts';
import { releaseIdPattern, shortId, updateFolder, updateStateFile } from '#base/system/release.ts';
import { readStoredJson } from '#base/system/stored-file.ts';

export const updateDetailCharactersMax = 500;

const releaseId = z.string().regex(releaseIdPattern);
const release = z.looseObject({ id: releaseId, version: z.string().max(64) });
export interface Release {
  readonly id: string;
  readonly version: string;
}

export const releaseText = ({ id, version }: Release): string => `${version} (${shortId(id)})`;

const processMark = z.looseObject({ pid: z.int().min(1), started: z.string() });
type ProcessMark = z.infer<typeof processMark>;

/** What `bellwether update` has installed and asks the agent to run. */
const stagedSchema = z.looseObject({
  /** Names this run of the command. */
  run: z.string(),
  release,
  readyMs: z.int().min(0),
  settleMs: z.int().min(0),
});
export type Staged = z.infer<typeof stagedSchema>;

const attemptSchema = stagedSchema.extend({
  /** The version that ran before. */
  from: z.string(),
  /** The agent's process, which keeps its pid throughout. */
  owner: processMark,
  /** The new release's process during the trial. */
  child: processMark.nullable(),
  /**
   * null until the trial has ended. `broken`: the release exited or did not answer. `unready`: it
   * answered but was not ready. `stopped`: the trial ended for another reason.
   */
  verdict: z.enum(['passed', 'broken', 'unready', 'stopped']).nullable(),
  detail: z.string(),
});
export type Attempt = z.infer<typeof attemptSchema>;

const outcomeSchema = z.looseObject({
  run: z.string(),
  release,
  result: z.enum(['updated', 'rolled-back', 'failed']),
  detail: z.string(),
});
export type UpdateOutcome = z.infer<typeof outcomeSchema>;

const stateSchema = z.looseObject({
  /** The program that was installed by hand, and that the operator starts. */
  installed: z.looseObject({
    node: z.string(),
    program: z.string(),
    version: z.string(),
    stamp: z.string(),
  }),
  /** The release that runs in its place, for as long as the installed program is unchanged. */
  current: release.nullable(),
  previous: release.nullable(),
  /** The release that an installation by hand replaced. */
  superseded: releaseId.nullable(),
  attempt: attemptSchema.nullable(),
  last: outcomeSchema.nullable(),
});
export type UpdateState = z.infer<typeof stateSchema>;

export const readState = (data: string): UpdateState | null =>
  readStoredJson(updateStateFile(data), stateSchema);

export const writeState = (data: string, state: UpdateState): Promise<void> =>
  writeDurably(updateStateFile(data), `${JSON.stringify(state, null, 1)}\n`);

const stagedFile = (data: string): string => join(updateFolder(data), 'staged.json');

export const readStaged = (data: string): Staged | null =>
  readStoredJson(stagedFile(data), stagedSchema);

export const writeStaged = (data: string, staged: Staged): Promise<void> =>
  writeDurably(stagedFile(data), `${JSON.stringify(staged)}\n`);

/** Changes whenever the program is built or installed again; empty if it is missing. */
export function programStampOf(program: string): string {
  const found = statSync(program, { throwIfNoEntry: false });
  return found === undefined ? '' : `${found.size}@${found.mtimeMs}`;
}

/** The boot and the start time of a live process. Both outlast an exec. */
function startOf(pid: number): string {
  const fields = statFields(readProcFile(`/proc/${pid}/stat`) ?? '');
  return fields[0] === 'Z' ? 'ended' : `${bootId()} ${fields[19] ?? ''}`;
}

export const processMarkOf = (pid: number): ProcessMark => ({ pid, started: startOf(pid) });

export const isRunning = ({ pid, started }: ProcessMark): boolean =>
  pidExists(pid) && started !== 'ended' && startOf(pid) === started;

/**
 * Tells a process its part in a trial: `watch` runs the trial in place of the agent, and `tried` is
 * the new release under it.
 */
export const trialVariable = 'BELLWETHER_TRIAL';
