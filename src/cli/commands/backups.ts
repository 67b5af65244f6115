/**
 * The `backup` and `restore` commands. Each works on one file, or on a target, which is a folder or
 * a bucket. The code for targets is loaded on demand.
 */

import { existsSync } from 'node:fs';
import type { Command } from 'commander';
import { present } from '#base/assert.ts';
import { runBackup } from '../backup/backup-forms.ts';
import { restore } from '../backup/file-backup.ts';
import { type BackupOptions, type RestoreOptions, takesOnly } from '../backup/options.ts';
import type { Run } from '../command.ts';
import { type CommandOutcome, runAndReport, withConnection } from '../connection.ts';
import { ExitError } from '../exit-code.ts';
import { versionsAdvice } from '../help-texts.ts';
import type { Io } from '../io.ts';
import { bytesPerSecond, durationMsOrNever, repeated } from '../option-values.ts';
import { passphraseOf, withPassphraseOptions, withSpellings } from '../passphrase.ts';

const restoreFlags: readonly (keyof RestoreOptions)[] = [
  'only',
  'missing',
  'snapshot',
  'name',
  'blocks',
  'yes',
];

async function runRestore(
  file: string | undefined,
  options: RestoreOptions,
  io: Io,
): Promise<CommandOutcome> {
  const takes = (form: string, ...taken: (keyof RestoreOptions)[]): void =>
    takesOnly(`restore ${form}`, taken, restoreFlags, options);
  if (file?.startsWith('@') && options.from === undefined && !existsSync(file))
    throw new ExitError('usage', `restore reads a backup, and ${file} is none. ${versionsAdvice}`);
  if ((file === undefined) === (options.from === undefined))
    throw new ExitError('usage', 'restore takes either a backup FILE or --from TARGET');
  if (file === undefined && (options.only !== undefined || options.missing)) {
    if (options.missing) takes('--missing', 'missing', 'snapshot');
    else takes('--only', 'only', 'snapshot', 'yes');
    const { restoreOnly } = await import('../backup/restore-only.ts');
    const { restoreMissing } = await import('../backup/restore-missing.ts');
    return (options.missing ? restoreMissing : restoreOnly)(options, io);
  }
  if (file === undefined) takes('--from', 'snapshot', 'name', 'blocks');
  else takes('FILE', 'name', 'blocks');
  if (options.data === undefined)
    throw new ExitError(
      'usage',
      "restore: required option '--data <folder>' not specified; it takes a new folder",
    );
  if (file === undefined)
    return (await import('../backup/restore-cluster.ts')).restoreCluster(options, io);
  const given = await passphraseOf(options, io, { isNew: false });
  return withSpellings(given, (passphrase) => restore(file, options, { passphrase }));
}

export function addBackupCommands(program: Command, io: Io, exit: Run): void {
  const backup = program
    .command('backup')
    .argument('[file]', 'file to write, or one of `ls`, `verify`, `prune` and `schedule`')
    .argument(
      '[backup-file]',
      'the file to verify; for `ls`: a snapshot, or @NAME[/path] for its changes',
    )
    .option('--to <target>', 'send what is new, encrypted, to a folder or to s3://BUCKET/PREFIX')
    .option('--from <target>', 'the target for `ls`, `verify` and `prune`')
    .option('--only <@name>', 'with --to: only the content of this name; may be repeated', repeated)
    .option(
      '--limit-rate <size>',
      'with --to: send at most this much a second, such as 20MB',
      bytesPerSecond,
    )
    .option('--new-generation', 'with --to: send everything again')
    .option('--existing', 'with --to: never begin a new target')
    .option('--at <time>', 'for `schedule`: local time (default: 02:20)')
    .option('--remove', 'for `schedule`: end the job and backup-stale')
    .option(
      '--keep-for <duration>',
      'for `prune` and `schedule`: delete older snapshots',
      durationMsOrNever,
    )
    .option('--dry-run', 'for `prune`: delete nothing')
    .option(
      '--yes',
      "for `prune`: delete a name's last snapshot, or a generation in progress; " +
        'with --to: begin a new target where one has vanished',
    )
    .option('--catalog-only', 'for a file: leave the content out')
    .option('--with-blocks', 'for a file: include the content, which is the default')
    .description(
      'back up a running cluster to a target or a file; list, verify or schedule backups',
    )
    .action((file: string | undefined, other: string | undefined, options: BackupOptions) => {
      const words = [file, other].filter((word) => word !== undefined);
      return runAndReport(io, exit, options, () => runBackup(words, options, io));
    });
  withConnection(withPassphraseOptions(backup, 'encrypt or open the target or the file'));
  const restoreCommand = program
    .command('restore')
    .argument('[file]', 'a backup file')
    .option('--from <target>', 'a folder or s3://BUCKET/PREFIX, in place of the file')
    .option('--snapshot <id>', 'one that `backup ls` shows (default: the newest)')
    .option(
      '--only <what>',
      "bring @NAME[/path], a CID or a pin's name back into the running cluster; may be repeated",
      repeated,
    )
    .option('--yes', 'with --only: confirm, although a name that was private is public now')
    .option('--missing', 'send the running cluster its pins that have no copy')
    .option('--name <name>', 'name of the first master (default: the node that made the backup)')
    .option('--no-blocks', 'skip the blocks, if other nodes have them or space is short')
    .description('create the first master of a new cluster from a backup, or bring content back')
    .action((file: string | undefined, options: RestoreOptions) =>
      runAndReport(io, exit, options, () => runRestore(file, options, io)),
    );
  withConnection(withPassphraseOptions(restoreCommand, 'open the target or the file'));
  const data = restoreCommand.options.find(({ long }) => long === '--data');
  present(data, 'the option --data').description =
    'for a new cluster: a new or empty folder, or one reset by `repair --as-new-node`; with ' +
    "--only or --missing: the running agent's";
}
