/** `backup --to TARGET`. Only a complete snapshot is recorded in the cluster. */

import { type MadeSnapshot, makeSnapshot } from '../../backup/make-snapshot.ts';
import { claimRepository, reopenRepository } from '../../backup/repository.ts';
import { isComplete } from '../../backup/snapshots.ts';
import { errorText } from '../../base/error.ts';
import { plural, sizeOf } from '../../base/words.ts';
import { type Outcome, withAgentClient } from '../connection.ts';
import type { Io } from '../io.ts';
import { createProgressBar, type Progress } from '../progress.ts';
import { withClusterSource } from './cluster-source.ts';
import type { Options } from './file-backup.ts';
import { lackOf, onlyNamesOf, refuseOwnBucket, withTarget } from './target-options.ts';

function outcomeOf(
  target: string,
  { manifest, generation, sentBlocks, problems }: MadeSnapshot,
): Outcome {
  const { id, createdAt, names, pins, sentBytes, only, pinsMissing, keysLeftOut } = manifest;
  const complete = isComplete(manifest);
  const text =
    problems.map((problem) => `${problem}; what is still pinned of it was sent again\n`).join('') +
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
      complete,
      ...counts,
      pinsMissing,
      keysLeftOut,
      s3KeysLeftOut: manifest.s3KeysLeftOut,
      problems,
    },
    text,
    lacks: complete ? null : `the snapshot is incomplete: ${lackOf(manifest)}. The rest is in it`,
  };
}

export function backUpToTarget(options: Options, io: Io): Promise<Outcome> {
  const only = onlyNamesOf(options);
  return withTarget(options, io, ({ target, passphrase, workspace }) =>
    withAgentClient(options, io, async (client) => {
      await refuseOwnBucket(client, target, io);
      const clusterId = (await client.getStatus()).cluster.id;
      const opener = options.existing ? reopenRepository : claimRepository;
      const open = () => opener(target, { passphrase, clusterId });
      const begunMs = performance.now();
      let progress: Progress | undefined;
      const made = await withClusterSource(client, passphrase, (source) =>
        makeSnapshot(open, source, {
          only,
          isNewGeneration: options.newGeneration === true,
          workspace,
          onBegin: (bytes, sent) => {
            const figuresOf = (done: number): string =>
              `${Math.floor((100 * done) / Math.max(1, bytes, done))}%, ${sizeOf(sent.bytes)} sent`;
            progress = createProgressBar(io, target.shown, bytes, figuresOf);
            return progress.add;
          },
        }),
      ).finally(() => progress?.end());
      const tookMs = Math.round(performance.now() - begunMs);
      const outcome = outcomeOf(target.shown, made);
      if (!isComplete(made.manifest)) return outcome;
      return client.recordBackup({ body: { snapshot: made.manifest.id, tookMs, only } }).then(
        () => outcome,
        (thrown: unknown) => ({
          ...outcome,
          lacks: `the snapshot is complete, but was not recorded: ${errorText(thrown)}`,
        }),
      );
    }),
  );
}
