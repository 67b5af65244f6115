/** `backup ls`, `backup verify` and `backup prune` on a target. They need no agent. */

import { bytesOfGeneration, type Generation } from '../../backup/layout.ts';
import { prune } from '../../backup/prune.ts';
import { isComplete, snapshotsIn } from '../../backup/snapshots.ts';
import {
  type CheckedSnapshot,
  type Verified,
  type VerifyOptions,
  verifyGeneration,
} from '../../backup/verify-target.ts';
import { plural, sizeOf } from '../../base/words.ts';
import type { Outcome } from '../connection.ts';
import type { Io } from '../io.ts';
import { createProgressBar } from '../progress.ts';
import { clean, firstOf, tableOf } from '../table.ts';
import type { Options } from './file-backup.ts';
import { type Unlocked, withRepository } from './target-options.ts';

const pinsShownMax = 20;

const totalOf = (generations: readonly Generation[]): number =>
  generations.reduce((sum, one) => sum + bytesOfGeneration(one), 0);

async function list({ repository }: Unlocked): Promise<Outcome> {
  const problems: string[] = [];
  const snapshots = [];
  for await (const { generation, manifest } of snapshotsIn(
    repository,
    repository.generations,
    (text) => problems.push(text),
  )) {
    const { id, createdAt, node, only, names, pins, sentBytes } = manifest;
    const complete = isComplete(manifest);
    snapshots.unshift({
      id,
      generation: generation.number,
      createdAt,
      node,
      only,
      complete,
      names,
      pins,
      sentBytes,
    });
  }
  const generations = repository.generations.map((one) => ({
    number: one.number,
    bytes: bytesOfGeneration(one),
  }));
  const rows = snapshots.map((one) => [
    one.id,
    one.generation,
    one.names,
    one.pins,
    sizeOf(one.sentBytes),
    (one.complete ? 'complete' : 'INCOMPLETE') +
      (one.only === null
        ? ''
        : `, only ${firstOf(
            one.only.map((name) => `@${name}`),
            3,
          )}`),
  ]);
  const table = tableOf(['SNAPSHOT', 'GENERATION', 'NAMES', 'PINS', 'SENT', 'STATE'], rows, [
    'SENT',
    'NAMES',
  ]);
  const sizes = generations.map(
    ({ number, bytes }) => `generation ${number} takes ${sizeOf(bytes)}\n`,
  );
  const { clusterId, target } = repository;
  return {
    value: { target: target.shown, clusterId, snapshots, generations, problems },
    text: `${rows.length === 0 ? 'no snapshot yet\n' : table}${sizes.join('')}`,
    lacks: problems.length === 0 ? null : `not listed: ${problems.join('; ')}`,
  };
}

async function reading<T>(
  { passphrase, workspace }: Unlocked,
  { io, generations }: { readonly io: Io; readonly generations: readonly Generation[] },
  work: (options: VerifyOptions) => Promise<T>,
): Promise<T> {
  const progress = createProgressBar(io, 'verify', totalOf(generations));
  return work({ passphrase, folder: workspace.folder, onProgress: progress.add }).finally(
    progress.end,
  );
}

function affectedText({ id, affected: { count, first } }: CheckedSnapshot): string {
  if (count === 0) return '';
  const lines = first.slice(0, pinsShownMax).map(({ cid, name }) => `  ${cid} ${clean(name)}\n`);
  const more = count > lines.length ? '  ...\n' : '';
  return `snapshot ${id} has lost blocks of ${plural(count, 'pin')}:\n${lines.join('')}${more}`;
}

async function verify(unlocked: Unlocked, io: Io): Promise<Outcome> {
  const { repository } = unlocked;
  const { generations, target } = repository;
  const all: Verified[] = [];
  await reading(unlocked, { io, generations }, async (options) => {
    for (const generation of generations.toReversed())
      all.push(await verifyGeneration(repository, generation, options));
  });
  const problems = all.flatMap((one) => one.problems);
  const snapshots = all.flatMap((one) => one.snapshots);
  const packs = all.reduce((sum, one) => sum + one.packs, 0);
  const isIntact = all.every((one) => one.isIntact);
  const bytes = totalOf(generations);
  const verdict =
    problems.length === 0 ? 'all is intact' : 'no snapshot lacks those blocks any more';
  const text =
    problems.map((problem) => `${problem}\n`).join('') +
    snapshots.map(affectedText).join('') +
    `read ${plural(snapshots.length, 'snapshot')} and ${plural(packs, 'pack')}, ${sizeOf(bytes)}` +
    `${isIntact ? `: ${verdict}` : ''}\n`;
  const damage =
    `${target.shown} is damaged. The rest restores, and the next backup sends again what ` +
    `the cluster still has. 'backup --new-generation' and 'backup prune' clear the damaged files`;
  return {
    value: { target: target.shown, packs, bytes, problems, snapshots },
    text,
    ...(!isIntact && { lacks: damage, code: 'damaged' }),
    ...(isIntact && snapshots.length === 0 && { lacks: `${target.shown} has no snapshot yet` }),
  };
}

async function pruneOld(unlocked: Unlocked, io: Io): Promise<Outcome> {
  const { repository } = unlocked;
  const generations = repository.generations.slice(-1);
  const pruned = await reading(unlocked, { io, generations }, (options) =>
    prune(repository, options),
  );
  const text =
    pruned.generations.length === 0
      ? 'there is no older generation to delete; ' +
        "'backup --to TARGET --new-generation' begins a new one\n"
      : `generation ${generations[0]?.number} is intact; ` +
        `deleted generation ${pruned.generations.join(', ')}, ` +
        `with ${plural(pruned.snapshots, 'snapshot')} and ${sizeOf(pruned.bytes)}\n`;
  return { value: { target: repository.target.shown, ...pruned }, text };
}

const onTarget =
  (work: (unlocked: Unlocked, io: Io) => Promise<Outcome>) =>
  (options: Options, io: Io): Promise<Outcome> =>
    withRepository(options, io, (unlocked) => work(unlocked, io));

export const inspections = {
  ls: onTarget(list),
  verify: onTarget(verify),
  prune: onTarget(pruneOld),
};
