/** `backup ls` and `backup verify` on a target. They need no agent. */
import { readHistory } from '../../backup/history.ts';
import { bytesOfGeneration, bytesOfGenerations } from '../../backup/layout.ts';
import { counts } from '../../backup/shortfalls.ts';
import { isComplete, isFull } from '../../backup/snapshots.ts';
import { withContents } from '../../backup/stored-dags.ts';
import {
  type CheckedSnapshot,
  judgeByKnownDamage,
  type Verdict,
  verifyTarget,
} from '../../backup/verify-target.ts';
import { plural, sizeOf } from '../../base/words.ts';
import type { Outcome } from '../connection.ts';
import type { Io } from '../io.ts';
import { createProgressBar } from '../progress.ts';
import { clean, firstOf, tableOf } from '../table.ts';
import type { Options } from './file-backup.ts';
import { lacksText, shownLack } from './shortfall-text.ts';
import { damageText, reportDamage, vanishedText } from './target-contents.ts';
import { incompleteText, type Unlocked, withRepository } from './target-options.ts';

const pinsShownMax = 20;

const forecastText = ({ lacks }: Verdict, options: Options): string =>
  lacksText(lacks?.filter(counts) ?? [], options, 'If the cluster loses them');

function stateText({ snapshot: { manifest }, isIntact }: CheckedSnapshot): string {
  const made = isComplete(manifest) ? 'complete' : 'INCOMPLETE';
  const names = manifest.only?.map((name) => `@${name}`);
  return (isIntact ? made : 'DAMAGED') + (names ? `, only ${firstOf(names, 3)}` : '');
}

async function list(
  { repository, workspace }: Unlocked,
  options: Options,
  io: Io,
): Promise<Outcome> {
  const history = await readHistory(repository, workspace.folder);
  const verdict = await withContents(history, workspace, judgeByKnownDamage);
  const checked = verdict.snapshots.toReversed();
  const snapshots = checked.map(({ snapshot: { generation, manifest }, isIntact }) => {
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
  const problems = verdict.isIntact ? [] : verdict.problems;
  const lacking = verdict.lacks?.map(shownLack) ?? [];
  const { clusterId, target } = repository;
  return {
    value: { target: target.shown, clusterId, snapshots, generations, problems, lacking },
    text: table + sizes.join('') + forecastText(verdict, options),
    lacks:
      verdict.awaitsRun || history.unread.length > 0
        ? damageText(repository, problems)
        : await vanishedText(history, options, io),
  };
}

function affectedText({ snapshot, affected: { count, first } }: CheckedSnapshot): string {
  if (count === 0) return '';
  const lines = first.slice(0, pinsShownMax).map(({ cid, name }) => `  ${cid} ${clean(name)}\n`);
  const more = count > lines.length ? '  ...\n' : '';
  const head = `snapshot ${snapshot.manifest.id} has lost blocks of ${plural(count, 'pin')}`;
  return `${head}:\n${lines.join('')}${more}`;
}

function summaryOf({ isIntact, problems, lacks }: Verdict, isIncomplete: boolean): string {
  if (!isIntact || isIncomplete) return '';
  if (problems.length > 0) return ': no snapshot lacks those blocks any more';
  return lacks?.some(counts) ? ': what was saved is intact' : ': all is intact';
}

async function verify(
  { repository, workspace, passphrase }: Unlocked,
  options: Options,
  io: Io,
): Promise<Outcome> {
  const { generations, target } = repository;
  const history = await readHistory(repository, workspace.folder);
  const bytes = bytesOfGenerations(generations);
  const progress = createProgressBar(io, 'verify', bytes);
  const how = { passphrase, workspace, onProgress: progress.add };
  const verdict = await verifyTarget(history, how).finally(progress.end);
  const { problems } = verdict;
  const packs = generations.flatMap(history.packsOf).length;
  const snapshots = verdict.snapshots.map(({ snapshot, ...checked }) => ({
    id: snapshot.manifest.id,
    generation: snapshot.generation.number,
    isFull: isFull(snapshot),
    ...checked,
  }));
  const incomplete =
    snapshots.length === 0
      ? `${target.shown} has no snapshot yet`
      : ((await vanishedText(history, options, io)) ?? incompleteText(history.snapshots));
  const text =
    problems.map((problem) => `${problem}\n`).join('') +
    verdict.snapshots.map(affectedText).join('') +
    forecastText(verdict, options) +
    `read ${plural(snapshots.length, 'snapshot')} and ${plural(packs, 'pack')}, ${sizeOf(bytes)}` +
    `${summaryOf(verdict, incomplete !== null)}\n`;
  const lacking = verdict.lacks?.map(shownLack) ?? [];
  const value = { target: target.shown, packs, bytes, problems, snapshots, lacking };
  if (verdict.isIntact) return { value, text, lacks: incomplete };
  if (verdict.awaitsRun) await reportDamage(repository, problems, options, io);
  const rest = verdict.lacks === null ? "Its newest snapshot can't be read" : 'The rest restores';
  const damage =
    `${target.shown} is damaged. ${rest}, and the next backup sends again what ` +
    `the cluster still has. 'backup --new-generation' and 'backup prune' clear the damaged files`;
  return { value, text, lacks: [damage, incomplete].filter(Boolean).join('; '), code: 'damaged' };
}

const onTarget =
  (work: (unlocked: Unlocked, options: Options, io: Io) => Promise<Outcome>) =>
  (options: Options, io: Io): Promise<Outcome> =>
    withRepository(options, io, (unlocked) => work(unlocked, options, io));

export const inspections = { ls: onTarget(list), verify: onTarget(verify) };
