/** `backup prune` shows what it will delete, and asks if that harms a name or a running backup. */

import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { plural, sizeOf } from '#base/words.ts';
import { readHistory } from '#files/backup/history.ts';
import { bytesOfGeneration, bytesOfGenerations, currentOf } from '#files/backup/layout.ts';
import { filesToDelete, prune } from '#files/backup/prune.ts';
import { type PrunePlan, planPrune } from '#files/backup/prune-plan.ts';
import type { Repository } from '#files/backup/repository.ts';
import type { CommandOutcome } from '../connection.ts';
import type { Io } from '../io.ts';
import { createProgressBar } from '../progress.ts';
import { isConfirmed } from '../prompt.ts';
import { firstOf } from '../table.ts';
import type { BackupOptions } from './options.ts';
import { disputeOf, passOnDamage } from './target-contents.ts';
import { snapshotText, type Unlocked, withRepository } from './target-options.ts';

const namesShownMax = 20;
/** A run writes a pack more often than this, even on a thin uplink. */
const inProgressMs: Ms = 3_600_000;

const namesLostText = ({ namesLost }: PrunePlan): string =>
  `${firstOf(
    namesLost.map((name) => `@${name}`),
    namesShownMax,
  )} will be in no snapshot any more`;

function planText(plan: PrunePlan): string {
  const lines = [
    ...plan.snapshots.toReversed().map((one) => `to delete: ${snapshotText(one)}`),
    ...plan.leftovers.map(({ manifest }) => `to delete: the rest of snapshot ${manifest.id}`),
    ...plan.generations.map((one) => {
      const kind = one.snapshots.length === 0 ? 'unfinished generation' : 'generation';
      return `to delete: ${kind} ${one.number}, ${sizeOf(bytesOfGeneration(one))}`;
    }),
    ...plan.kept,
    plan.namesLost.length > 0 && namesLostText(plan),
    plan.hasClockJump &&
      'the dates of the snapshots jump; a pause or a wrong clock ages none of them',
    plan.renewal &&
      `the next backup is to begin a new generation of ${sizeOf(plan.renewal.bytes)}, ` +
        'so that old content can go',
  ];
  return lines
    .filter(Boolean)
    .map((line) => `${line}\n`)
    .join('');
}

async function planOf(
  { repository, passphrase, workspace }: Unlocked,
  options: BackupOptions,
  io: Io,
): Promise<PrunePlan> {
  const history = await readHistory(repository, workspace.folder);
  // The plan keeps the newest snapshot, and would delete the cluster's own in its favour.
  const dispute = await disputeOf(history, options, io);
  if (dispute !== null) throw new AgentError('conflict', `${dispute.text}. Nothing was deleted`);
  const keepForMs = options.keepFor ?? null;
  const progress = createProgressBar(
    io,
    'verify',
    bytesOfGenerations(repository.generations.slice(-1)),
  );
  try {
    return await planPrune(history, {
      passphrase,
      workspace,
      onProgress: progress.add,
      keepForMs,
      nowMs: Date.now(),
    });
  } finally {
    progress.end();
    await passOnDamage(repository, options, io);
  }
}

function inProgressText({ generations }: Repository, plan: PrunePlan): string | null {
  const current = currentOf(generations)?.number ?? 0;
  const running = plan.generations.find(
    ({ number, writtenAtMs }) => number > current && Date.now() - writtenAtMs < inProgressMs,
  );
  if (running === undefined) return null;
  return `generation ${running.number} is unfinished, and a backup may still be writing it`;
}

async function confirm({ repository }: Unlocked, plan: PrunePlan, options: BackupOptions, io: Io) {
  const risks = [
    plan.namesLost.length > 0 && namesLostText(plan),
    inProgressText(repository, plan),
  ];
  const text = risks.filter(Boolean).join('; ');
  if (text === '' || options.yes || (await isConfirmed(io, text))) return;
  throw new AgentError('needs-confirmation', `${text}. Nothing was deleted; --yes confirms`);
}

export function pruneTarget(options: BackupOptions, io: Io): Promise<CommandOutcome> {
  return withRepository(options, io, async (unlocked) => {
    const { repository } = unlocked;
    const plan = await planOf(unlocked, options, io);
    const { snapshots, generations, kept, namesLost } = plan;
    const bytes = [...filesToDelete(plan).values()].reduce((sum, one) => sum + one, 0);
    const value = {
      target: repository.target.shown,
      generations: generations.map(({ number }) => number),
      snapshots: snapshots.length,
      snapshotIds: snapshots.map(({ manifest }) => manifest.id),
      bytes,
      kept,
      namesLost,
      dryRun: options.dryRun === true,
    };
    const isByAge = options.keepFor !== undefined;
    if (!options.json) io.out(planText(plan));
    const amount =
      `${plural(snapshots.length, 'snapshot')} and ` +
      `${plural(generations.length, 'generation')}, ${sizeOf(bytes)}`;
    if (options.dryRun) return { value, text: `would delete ${amount}\n` };
    await confirm(unlocked, plan, options, io);
    const { isOnlyHidden } = await prune(repository, plan);
    const idle = isByAge
      ? 'there is nothing to delete yet\n'
      : 'nothing is unfinished. To delete snapshots, give their age, as in --keep-for 30d\n';
    const hidden =
      'the bucket keeps versions, so this frees nothing until a lifecycle rule expires them\n';
    return {
      value: { ...value, isOnlyHidden },
      text: bytes === 0 ? idle : `deleted ${amount}\n${isOnlyHidden ? hidden : ''}`,
    };
  });
}
