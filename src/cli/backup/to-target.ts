/**
 * `backup --to TARGET`. Only a complete snapshot is recorded in the cluster. If `prune` has asked
 * for a new generation, a second run begins it, after the night's changes are safe in the old one.
 */

import type { Client } from '#api/client/index.ts';
import { AgentError, errorText } from '#base/error.ts';
import { plural, sizeOf } from '#base/words.ts';
import { readHistory } from '#files/backup/history.ts';
import { type MadeSnapshot, makeSnapshot } from '#files/backup/make-snapshot.ts';
import { idOfTarget, openRepository, type Repository } from '#files/backup/repository.ts';
import { rangeOfAll } from '#files/backup/saved-states.ts';
import { isDamage, shortfallsOf } from '#files/backup/shortfalls.ts';
import { isComplete } from '#files/backup/snapshots.ts';
import { withContents } from '#files/backup/stored-dags.ts';
import { type CommandOutcome, withAgentClient } from '../connection.ts';
import type { Io } from '../io.ts';
import { createProgressBar, type Progress } from '../progress.ts';
import { firstOf } from '../table.ts';
import { withClusterSource } from './cluster-source.ts';
import type { BackupOptions } from './options.ts';
import { damageText, recordCondition } from './target-contents.ts';
import { lackOf, type Opened, onlyNamesOf, refuseOwnBucket, withTarget } from './target-options.ts';
import { openerOf } from './target-path.ts';

const pinsShownMax = 10;

interface Run extends Opened {
  readonly client: Client;
  readonly io: Io;
  readonly only: string[] | null;
  readonly open: () => Promise<Repository>;
}

interface Recorded extends MadeSnapshot {
  readonly lacks: string | null;
}

const isFullTarget = (thrown: unknown): thrown is AgentError =>
  thrown instanceof AgentError && thrown.code === 'disk-full';

function outcomeOf(target: string, made: Recorded): CommandOutcome {
  const { manifest, generation, sentBlocks, problems, warnings, lacks } = made;
  const { id, createdAt, names, pins, sentBytes, only, pinsMissing, pinsExcused } = manifest;
  const excused =
    `left out ${plural(pinsExcused.length, 'pin')} that the cluster never had whole, or ` +
    `has lost as an earlier version: ${firstOf(pinsExcused, pinsShownMax)}\n`;
  const text =
    problems.map((problem) => `${problem}\n`).join('') +
    warnings.map((warning) => `warning: ${warning}\n`).join('') +
    (pinsExcused.length > 0 ? excused : '') +
    `snapshot ${id} is in ${target}, generation ${generation}\n` +
    `${only === null ? '' : 'only '}${plural(names, 'name')} and ${plural(pins, 'pin')}; ` +
    `sent ${sizeOf(sentBytes)}, with ${plural(sentBlocks, 'new block')}\n`;
  const counts = { names, pins, sentBytes, sentBlocks };
  return {
    value: {
      target,
      snapshot: id,
      generation,
      createdAt,
      only,
      complete: isComplete(manifest),
      ...counts,
      pinsMissing,
      pinsExcused,
      keysLeftOut: manifest.keysLeftOut,
      s3KeysLeftOut: manifest.s3KeysLeftOut,
      problems,
      warnings,
    },
    text,
    lacks,
  };
}

/** Damage to what the cluster still needs, which a limited or incomplete run may leave. */
async function damageLeft(
  { target, passphrase, workspace }: Run,
  made: MadeSnapshot,
): Promise<string[]> {
  const { manifest, hasMarks, unhealed } = made;
  if (!hasMarks || (manifest.only === null && isComplete(manifest))) return [...unhealed];
  const history = await readHistory(await openRepository(target, passphrase), workspace.folder);
  const scope = rangeOfAll(history);
  const lacks = scope
    ? await withContents(history, workspace, (one) => shortfallsOf(one, scope))
    : [];
  return [...unhealed, ...lacks.filter(isDamage).map(({ what }) => `${what} has lost blocks`)];
}

function send(run: Run, open: Run['open'], isNewGeneration: boolean): Promise<MadeSnapshot> {
  const { client, passphrase, only, workspace, io, target } = run;
  let progress: Progress | undefined;
  return withClusterSource(client, passphrase, (source) =>
    makeSnapshot(open, source, {
      only,
      isNewGeneration,
      workspace,
      onBegin: (bytes, sent) => {
        const figuresOf = (done: number): string =>
          `${Math.floor((100 * done) / Math.max(1, bytes, done))}%, ${sizeOf(sent.bytes)} sent`;
        progress = createProgressBar(io, target.shown, bytes, figuresOf);
        return progress.add;
      },
    }),
  ).finally(() => progress?.end());
}

/** Resolves with the reason why the snapshot is not recorded, or null. */
async function record(
  { client, only }: Run,
  { manifest }: MadeSnapshot,
  tookMs: number,
  targetId: string,
): Promise<string | null> {
  if (!isComplete(manifest))
    return `the snapshot is incomplete: ${lackOf(manifest)}. The rest is in it`;
  const body = { snapshot: manifest.id, tookMs, only, targetId };
  return client.recordBackup({ body }).then(
    () => null,
    (thrown: unknown) => `the snapshot is complete, but was not recorded: ${errorText(thrown)}`,
  );
}

const abandonedText = ({ abandoned }: MadeSnapshot): string | null =>
  abandoned.length === 0
    ? null
    : `this cluster does not continue the history of snapshot ${firstOf(abandoned, 3)}: an epoch ` +
      'was given up, or a data folder was set back. Only --snapshot restores that history now. ' +
      'If it still runs somewhere, stop its backups to this target';

async function sendAndRecord(run: Run, isNewGeneration: boolean): Promise<Recorded> {
  let opening: Promise<Repository> | undefined;
  function open(): Promise<Repository> {
    opening ??= run.open();
    return opening;
  }
  const begunMs = performance.now();
  const made = await send(run, open, isNewGeneration).catch(async (thrown: unknown) => {
    if (isFullTarget(thrown))
      await recordCondition(run.client, await open(), { shortage: `${run.target.shown} is full` });
    throw thrown;
  });
  const repository = await open();
  const tookMs = Math.round(performance.now() - begunMs);
  const lacks = await record(run, made, tookMs, idOfTarget(repository));
  const left = await damageLeft(run, made);
  const damage = left.length === 0 ? null : damageText(repository, left);
  const { shortage } = made.space;
  // Without a leader, this would only wait for its timeout.
  if (made.manifest.linearizable)
    await recordCondition(run.client, repository, { damage, shortage });
  const warnings = [...made.warnings, abandonedText(made) ?? [], damage ?? [], shortage ?? []];
  return { ...made, lacks, warnings: warnings.flat() };
}

async function renew(run: Run, first: Recorded): Promise<Recorded> {
  try {
    const second = await sendAndRecord(run, true);
    const warnings = [abandonedText(first) ?? [], second.warnings].flat();
    return { ...second, warnings, problems: [...first.problems, ...second.problems] };
  } catch (thrown) {
    if (!isFullTarget(thrown)) throw thrown;
    return { ...first, warnings: [...first.warnings, thrown.message] };
  }
}

export function backUpToTarget(options: BackupOptions, io: Io): Promise<CommandOutcome> {
  const only = onlyNamesOf(options);
  return withTarget(options, io, (opened) =>
    withAgentClient(options, io, async (client) => {
      const { target } = opened;
      await refuseOwnBucket(client, target, io);
      const open = await openerOf(client, opened, options, io);
      const run: Run = { ...opened, client, io, only, open };
      const first = await sendAndRecord(run, options.newGeneration === true);
      return outcomeOf(target.shown, first.space.isRenewalDue ? await renew(run, first) : first);
    }),
  );
}
