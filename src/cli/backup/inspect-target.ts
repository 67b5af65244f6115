/** `backup ls` and `backup verify` on a target. They need no agent. */

import { plural, sizeOf } from '#base/words.ts';
import { readHistory } from '#files/backup/history.ts';
import { bytesOfGeneration, bytesOfGenerations } from '#files/backup/layout.ts';
import { failsRestore } from '#files/backup/shortfalls.ts';
import { isComplete, isFull, liveAmong } from '#files/backup/snapshots.ts';
import { withContents } from '#files/backup/stored-dags.ts';
import {
  type CheckedSnapshot,
  reportKnownDamage,
  type TargetReport,
  verifyTarget,
} from '#files/backup/verify-target.ts';
import type { CommandOutcome } from '../connection.ts';
import type { Io } from '../io.ts';
import { createProgressBar } from '../progress.ts';
import { clean, firstOf, tableOf } from '../table.ts';
import type { BackupOptions } from './options.ts';
import { shortfallsText, shownShortfall } from './shortfall-text.ts';
import { damageText, doubtText, passedOverText, reportDamage } from './target-contents.ts';
import { incompleteText, type Unlocked, withRepository } from './target-options.ts';

const pinsShownMax = 20;

const forecastText = ({ shortfalls }: TargetReport, options: BackupOptions): string =>
  shortfallsText(shortfalls?.filter(failsRestore) ?? [], options, 'If the cluster loses them');

function stateText({ snapshot, isIntact }: CheckedSnapshot): string {
  const { manifest, isAbandoned } = snapshot;
  const made = isComplete(manifest) ? 'complete' : 'INCOMPLETE';
  const names = manifest.only?.map((name) => `@${name}`);
  const state = (isIntact ? made : 'DAMAGED') + (isAbandoned ? ', ABANDONED' : '');
  return state + (names ? `, only ${firstOf(names, 3)}` : '');
}

async function list(
  { repository, workspace }: Unlocked,
  options: BackupOptions,
  io: Io,
): Promise<CommandOutcome> {
  const history = await readHistory(repository, workspace.folder);
  const report = await withContents(history, workspace, reportKnownDamage);
  const checked = report.snapshots.toReversed();
  const snapshots = checked.map(({ snapshot: { generation, manifest, isAbandoned }, isIntact }) => {
    const { id, createdAt, node, only, names, pins, sentBytes } = manifest;
    const complete = isIntact && isComplete(manifest);
    return {
      id,
      generation: generation.number,
      createdAt,
      node,
      only,
      complete,
      isIntact,
      isAbandoned,
      names,
      pins,
      sentBytes,
    };
  });
  const rows = checked.map((one) => {
    const { id, names, pins, sentBytes } = one.snapshot.manifest;
    return [id, one.snapshot.generation.number, names, pins, sizeOf(sentBytes), stateText(one)];
  });
  const heads = ['SNAPSHOT', 'GENERATION', 'NAMES', 'PINS', 'SENT', 'STATE'];
  const table = rows.length === 0 ? 'no snapshot yet\n' : tableOf(heads, rows, ['SENT', 'NAMES']);
  const generations = repository.generations.map((one) => ({
    number: one.number,
    bytes: bytesOfGeneration(one),
  }));
  const sizes = repository.generations.map((one) => {
    const state = one.snapshots.length === 0 ? ', and is unfinished' : '';
    return `generation ${one.number} takes ${sizeOf(bytesOfGeneration(one))}${state}\n`;
  });
  const problems = report.isIntact ? [] : report.problems;
  const lacking = report.shortfalls?.map(shownShortfall) ?? [];
  const { clusterId, target } = repository;
  return {
    value: { target: target.shown, clusterId, snapshots, generations, problems, lacking },
    text: table + sizes.join('') + forecastText(report, options),
    lacks:
      report.awaitsRun || history.unread.length > 0
        ? damageText(repository, problems)
        : await doubtText(history, options, io),
  };
}

function affectedText({ snapshot, affected: { count, first } }: CheckedSnapshot): string {
  if (count === 0) return '';
  const lines = first.slice(0, pinsShownMax).map(({ cid, name }) => `  ${cid} ${clean(name)}\n`);
  const more = count > lines.length ? '  ...\n' : '';
  const head = `snapshot ${snapshot.manifest.id} has lost blocks of ${plural(count, 'pin')}`;
  return `${head}:\n${lines.join('')}${more}`;
}

function summaryOf(
  { isIntact, problems, shortfalls }: TargetReport,
  isIncomplete: boolean,
): string {
  if (!isIntact || isIncomplete) return '';
  if (problems.length > 0) return ': no snapshot lacks those blocks any more';
  return shortfalls?.some(failsRestore) ? ': what was saved is intact' : ': all is intact';
}

async function verify(
  { repository, workspace, passphrase }: Unlocked,
  options: BackupOptions,
  io: Io,
): Promise<CommandOutcome> {
  const { generations, target } = repository;
  const history = await readHistory(repository, workspace.folder);
  const bytes = bytesOfGenerations(generations);
  const progress = createProgressBar(io, 'verify', bytes);
  const how = { passphrase, workspace, onProgress: progress.add };
  const report = await verifyTarget(history, how).finally(progress.end);
  const { problems } = report;
  const packs = generations.flatMap(history.packsOf).length;
  const snapshots = report.snapshots.map(({ snapshot, ...checked }) => ({
    id: snapshot.manifest.id,
    generation: snapshot.generation.number,
    isFull: isFull(snapshot),
    isAbandoned: snapshot.isAbandoned,
    ...checked,
  }));
  const live = liveAmong(history.snapshots);
  const passedOver = passedOverText(history);
  const incomplete =
    live.length === 0
      ? (passedOver ?? `${target.shown} has no snapshot yet`)
      : ((await doubtText(history, options, io)) ?? incompleteText(live));
  const text =
    problems.map((problem) => `${problem}\n`).join('') +
    report.snapshots.map(affectedText).join('') +
    forecastText(report, options) +
    (passedOver === null ? '' : `${passedOver}\n`) +
    `read ${plural(snapshots.length, 'snapshot')} and ${plural(packs, 'pack')}, ${sizeOf(bytes)}` +
    `${summaryOf(report, incomplete !== null)}\n`;
  const lacking = report.shortfalls?.map(shownShortfall) ?? [];
  const value = { target: target.shown, packs, bytes, problems, snapshots, lacking };
  if (report.isIntact) return { value, text, lacks: incomplete };
  if (report.awaitsRun) await reportDamage(repository, problems, options, io);
  const rest =
    report.shortfalls === null ? "Its newest snapshot can't be read" : 'The rest restores';
  const damage =
    `${target.shown} is damaged. ${rest}, and the next backup sends again what ` +
    `the cluster still has. The damaged files go with their generation: ` +
    "run 'backup --new-generation', and then 'backup prune --keep-for'";
  return { value, text, lacks: [damage, incomplete].filter(Boolean).join('; '), code: 'damaged' };
}

const onTarget =
  (work: (unlocked: Unlocked, options: BackupOptions, io: Io) => Promise<CommandOutcome>) =>
  (options: BackupOptions, io: Io): Promise<CommandOutcome> =>
    withRepository(options, io, (unlocked) => work(unlocked, options, io));

export const inspections = { ls: onTarget(list), verify: onTarget(verify) };
