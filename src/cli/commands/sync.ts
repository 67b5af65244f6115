/** The `sync` command: makes a folder the next version of a name. */

import type { Command } from 'commander';
import { unmatchedText } from '#base/system/exclude.ts';
import { limitYoungGeneration } from '#base/system/young-generation.ts';
import { nameReferenceOf } from '#content/ipld/name-reference.ts';
import type { Act, Context } from '../command.ts';
import { reportError } from '../connection.ts';
import { ExitError } from '../exit-code.ts';
import { ownsProcess } from '../io.ts';
import { localTreeOf, type TreeFilter } from '../local-tree.ts';
import { durationMs, parseWholeNumber, repeated } from '../option-values.ts';
import { keepOption, withWaitOptions } from '../pin-options.ts';
import { withSecretOption } from '../publish-guard.ts';
import { withSiteOptions } from '../site-options.ts';
import { gitFilterOf } from '../sync/git-files.ts';
import type { Listing } from '../sync/local-dag.ts';
import { clean, firstOf } from '../table.ts';
import { unpreservedText } from '../unpreserved.ts';

const leftOutShownMax = 20;
const restMsDefault = 2000;

/** Returns a function that lists the folder. It reports each excluded entry only once. */
function listerOf({ io, options }: Context, folder: string): () => Promise<Listing> {
  const { hidden = false, exclude, preserve } = options as TreeFilter;
  let told = new Set<string>();
  function tell(paths: readonly string[], why: string): void {
    const fresh = paths.filter((path) => !told.has(path));
    if (fresh.length === 0) return;
    io.err(`bellwether: left out ${clean(firstOf(fresh, leftOutShownMax))}: ${why}\n`);
  }
  return async () => {
    const listedMs = Date.now();
    const includes = options.gitignore === true ? await gitFilterOf(folder) : undefined;
    const tree = await localTreeOf(folder, {
      hidden,
      exclude,
      includes,
      preserve,
      keepsWellKnown: true,
    });
    if (!tree.isFolder)
      throw new ExitError('usage', `${folder} is a file; add it, then run 'bellwether name set'`);
    tell(tree.hiddenLeftOut, 'hidden; --hidden includes such entries');
    io.err(unpreservedText(tree, told));
    told = new Set([...tree.hiddenLeftOut, ...tree.skipped, ...tree.executables]);
    return { folder, tree, listedMs };
  };
}

async function sync(context: Context): Promise<void> {
  const [folder = '', given = ''] = context.args;
  const { name = '', path } = nameReferenceOf(`@${given.replace(/^@/, '')}`) ?? {};
  if (path !== '')
    throw new ExitError('usage', `${given} has a path, but a sync moves a whole name`);
  const { watch, rest, gitignore, allowEmpty } = context.options;
  if (rest !== undefined && watch !== true)
    throw new ExitError('usage', '--rest is the wait of a watch, so it needs --watch');
  // With the young generation of a short command, collections take a quarter of a sync's time.
  if (ownsProcess(context.io)) limitYoungGeneration({ startsBusy: true });
  const list = listerOf(context, folder);
  const first = await list();
  if (gitignore === true && allowEmpty !== true && first.tree.files === 0)
    throw new ExitError('usage', `git would add no file of ${folder}; leave out --gitignore`);
  for (const glob of first.tree.unmatched)
    context.io.err(`bellwether: ${clean(unmatchedText(glob))}\n`);
  const { createSync } = await import('../sync/sync-folder.ts');
  const syncFolder = createSync(context, name);
  if (watch !== true) return syncFolder(first);
  const { watchFolder } = await import('../sync/watch-folder.ts');
  const { createStoredVersion } = await import('../sync/stored-version.ts');
  const exit = await watchFolder({
    restMs: (rest as number | undefined) ?? restMsDefault,
    allowsLoss: allowEmpty === true,
    stored: createStoredVersion(context, name),
    tell: (text) => context.io.err(`bellwether: ${clean(text)}\n`),
    list,
    sync: syncFolder,
    report: (thrown) => reportError(thrown, context.io, context.json),
  });
  context.exit(exit);
}

export function addSyncCommand(program: Command, act: Act): void {
  const command = withSecretOption(program.command('sync'))
    .description('make a folder the next version of a name, sending only what changed')
    .argument('<path>', 'the folder')
    .argument('<name>', 'lower-case letters, digits and hyphens')
    .option('--watch', 'sync again after each change, until Ctrl-C')
    .option(
      '--rest <duration>',
      'how long a watched folder must be unchanged (default: 2s)',
      durationMs,
    )
    .option('--public', 'let the public gateway serve the name from now on');
  withWaitOptions(withSiteOptions(command))
    .addOption(keepOption())
    .option(
      '--min <copies>',
      'copies that are enough (default: as the last version)',
      parseWholeNumber,
    )
    .option('--max <copies>', 'copies to make (default: as the last version)', parseWholeNumber)
    .option('--hidden', 'include names that start with a dot (default: only /.well-known)')
    .option(
      '--exclude <glob>',
      "leave out what matches, such as '*.map' or drafts/; repeat for each glob",
      repeated,
    )
    .option('--preserve', 'keep modes, modification times and symbolic links')
    .option('--gitignore', 'leave out what git would')
    .option('--no-index', 'do not extract, embed or search its text')
    .option(
      '--allow-empty',
      'confirm, although the folder has no files; a watch holds nothing back',
    )
    .option('--discard-edits', 'confirm, although edits that were made in the name are lost')
    .option('--full', 'read and send every file, whatever has changed')
    .action(act(sync));
}
