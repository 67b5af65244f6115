/** The commands that edit the files of a name in place: `put`, `rm`, `mv`, `cp` and `mkdir`. */
import { basename, posix, resolve } from 'node:path';
import { Readable } from 'node:stream';
import type { Command } from 'commander';
import { ClientError, type NameWritten } from '#api/client/index.ts';
import type { AskedChange as Change } from '#base/wire/files/edit-message.ts';
import { readNames } from '#content/ipld/entry-path.ts';
import { nameReferenceOf, versionReferenceOf } from '#content/ipld/name-reference.ts';
import type { Act, Context } from '../command.ts';
import { ExitError } from '../exit-code.ts';
import {
  localTreeOf,
  readLocalFile,
  type Tree,
  type TreeFilter,
  tarOfLocalTree,
} from '../local-tree.ts';
import { parseWholeNumber, repeated } from '../option-values.ts';
import { withNewestPin } from '../pin-name.ts';
import { createProgressBar } from '../progress.ts';
import { isConfirmed } from '../prompt.ts';
import { guardDestination, guardTree, secretQuery, withSecretOption } from '../publish-guard.ts';
import { warnOfRules } from '../site-options.ts';
import { clean, firstOf } from '../table.ts';
import { currentOf, movedText } from './name.ts';

const pathsShownMax = 5;

interface Options extends Pick<TreeFilter, 'hidden' | 'exclude'> {
  readonly ifVersion?: number;
  readonly recursive?: true;
  readonly yes?: true;
}

/** A path in a name. With `isInto` it was written as a folder: it is empty or ends in a slash. */
interface Place {
  readonly name: string;
  readonly path: string;
  readonly isInto: boolean;
}

function placeOf(text: string): Place {
  const reference = nameReferenceOf(text);
  if (reference === null)
    throw new ExitError(
      'usage',
      `${text} is no path in a name, such as @family/photos/a.jpg. A pin can't be edited; ` +
        "'name set NAME CID' makes a name of it, and 'pin rm' removes it",
    );
  const path = reference.path.split('/').filter(Boolean).join('/');
  readNames(path);
  return { name: reference.name, path, isInto: path === '' || text.endsWith('/') };
}

const optionsOf = ({ options }: Context): Options => options as Options;

/** `did` is for a person. In a pipe, the line with the CID stays the first. */
function report(context: Context, done: NameWritten, did: string): void {
  warnOfRules(context, done);
  const head = context.io.screen ? `${done.moved ? clean(did) : 'nothing has changed'}\n` : '';
  context.print(done, () => head + movedText(context, done));
}

const listed = (paths: Context['args']): string => firstOf(paths.map(String), pathsShownMax);

const transferText = ({ args }: Context): string =>
  `${listed(args.slice(0, -1))} to ${args.at(-1)}`;

/** The sources, and the target that follows them. */
function withTarget({ args }: Context): [sources: string[], target: Place] {
  const sources = args.map(String);
  const target = sources.pop() ?? '';
  if (sources.length === 0)
    throw new ExitError('usage', `the target is missing after ${target}, such as @family/photos/`);
  const place = placeOf(target);
  return [sources, { ...place, isInto: place.isInto || sources.length > 1 }];
}

async function isFolderAt({ client }: Context, { name, path }: Place): Promise<boolean> {
  const entry = await client.getFilePath({ cid: `@${name}`, path, limit: 1 }).catch((thrown) => {
    if (thrown instanceof ClientError && thrown.code === 'not-found') return null;
    throw thrown;
  });
  return entry?.type === 'directory';
}

/** One edit. All places must be in one name. */
async function edit(
  context: Context,
  places: readonly Place[],
  changes: Change[],
  did: string,
): Promise<void> {
  const [name = '', other] = new Set(places.map((place) => place.name));
  if (other !== undefined)
    throw new ExitError('usage', `one command changes one name, not @${name} and @${other}`);
  const { ifVersion: expectedVersion, yes } = optionsOf(context);
  const send = (confirmPublic: boolean): Promise<NameWritten> =>
    context.client.editNameFiles({
      name,
      expectedVersion,
      confirmPublic,
      ...secretQuery(context),
      body: { changes },
    });
  const done = await send(yes === true).catch(async (thrown: unknown) => {
    if (!(thrown instanceof ClientError)) throw thrown;
    // If the name itself is missing, this says so.
    if (thrown.code === 'not-found' && changes.every(({ type }) => type !== 'put'))
      await context.client.getName({ name });
    if (thrown.code !== 'needs-confirmation') throw thrown;
    const problem = `@${name} is public, so what is copied into it becomes public too`;
    if (await isConfirmed(context.io, problem)) return send(true);
    throw thrown;
  });
  report(context, done, did);
}

interface Upload {
  readonly local: string;
  /** null for standard input. */
  readonly tree: Tree | null;
  readonly path: string;
}

async function uploadOf(context: Context, local: string, target: Place, isPublic: boolean) {
  const { hidden = !isPublic, exclude } = optionsOf(context);
  // As with `cp -r`, `FOLDER/.` stands for the entries of the folder.
  const last = basename(local) === '.' ? '' : basename(resolve(local));
  const keepsWellKnown = target.path === '' && last === '';
  const tree = local === '-' ? null : await localTreeOf(local, { hidden, exclude, keepsWellKnown });
  const isInto = target.isInto || (!tree?.isFolder && (await isFolderAt(context, target)));
  if (tree === null && isInto)
    throw new ExitError('usage', `standard input needs a file name, such as @${target.name}/a.txt`);
  const path = [target.path, isInto ? last : ''].filter(Boolean).join('/');
  for (const each of tree?.skipped ?? [])
    context.io.err(`bellwether: left out ${clean(each)}: put stores no links or devices\n`);
  for (const each of tree?.hiddenLeftOut ?? [])
    context.io.err(`bellwether: left out ${clean(each)}: hidden; --hidden includes it\n`);
  if (isPublic && tree !== null) guardTree(context, local, tree, undefined, 'Put it elsewhere');
  if (isPublic && tree !== null) guardDestination(context, path, resolve(local));
  return { local, tree, path };
}

/** Refuses two sources that would overwrite each other. */
function checkDistinct(paths: readonly string[], { name, path: folder }: Place): void {
  const seen = new Set<string>();
  const twice = paths.find((path) => path !== folder && seen.size === seen.add(path).size);
  if (twice !== undefined)
    throw new ExitError('usage', `two of the sources would become @${name}/${clean(twice)}`);
}

async function put(context: Context): Promise<void> {
  const { client, io } = context;
  const [sources, target] = withTarget(context);
  const { name } = target;
  const isPublic = (await currentOf(context, name))?.public === true;
  // List all paths first, so that a wrong one stops the command before anything is sent.
  const uploads: Upload[] = [];
  for (const local of sources) uploads.push(await uploadOf(context, local, target, isPublic));
  checkDistinct(
    uploads.map(({ path }) => path),
    target,
  );
  let expectedVersion = optionsOf(context).ifVersion;
  for (const [at, { local, tree, path }] of uploads.entries()) {
    const progress = createProgressBar(io, local, tree?.bytes ?? null);
    const allowed = secretQuery(context, isPublic && tree !== null);
    const file = tree === null ? process.stdin : readLocalFile(local, progress.add);
    const body = tree?.isFolder ? tarOfLocalTree(local, tree, progress.add) : Readable.from(file);
    let localFailure: Error | null = null;
    body.on('error', (error) => {
      if (error instanceof ExitError) localFailure = error;
    });
    const contentType = tree?.isFolder ? 'application/x-tar' : 'application/octet-stream';
    const done = await client
      .putNameFile({ name, path, expectedVersion, ...allowed, contentType, body })
      .catch((thrown: unknown) => Promise.reject(localFailure ?? thrown))
      .finally(() => {
        progress.end();
        body.destroy();
        if (tree === null) process.stdin.destroy();
      });
    if (expectedVersion !== undefined) expectedVersion = done.version;
    if (at === uploads.length - 1)
      report(context, done, `wrote ${listed(uploads.map((one) => `@${name}/${one.path}`))}`);
  }
}

function remove(context: Context): Promise<void> {
  const places = context.args.map((text) => placeOf(String(text)));
  const recursive = optionsOf(context).recursive === true;
  const changes = places.map(({ path }): Change => ({ type: 'remove', path, recursive }));
  return edit(context, places, changes, `removed ${listed(context.args)}`);
}

function mkdir(context: Context): Promise<void> {
  const places = context.args.map((text) => placeOf(String(text)));
  const changes = places.map(({ path }): Change => ({ type: 'mkdir', path }));
  return edit(context, places, changes, `made ${listed(context.args)}`);
}

/** A target that was written as a folder is one afterwards. */
const folderFor = ({ path, isInto }: Place): Change[] =>
  isInto && path !== '' ? [{ type: 'mkdir', path }] : [];

function move(context: Context): Promise<void> {
  const [sources, target] = withTarget(context);
  const places = sources.map(placeOf);
  if (places.some(({ name }) => name !== target.name))
    throw new ExitError('usage', "mv works within one name; between two, use 'cp' and then 'rm'");
  checkDistinct(
    places.map(({ path }) => posix.join(target.path, posix.basename(path))),
    target,
  );
  const moves = places.map(({ path }): Change => ({ type: 'move', from: path, to: target.path }));
  return edit(
    context,
    [target],
    [...folderFor(target), ...moves],
    `moved ${transferText(context)}`,
  );
}

async function copyOf(context: Context, text: string, target: Place): Promise<Change> {
  const reference = versionReferenceOf(text);
  const place = reference && placeOf(`@${reference.name}${reference.path}`);
  const isOwn = place?.name === target.name;
  if (isOwn && reference?.version === undefined)
    return { type: 'copy', from: place.path, to: target.path };
  const source = place === null ? await withNewestPin(context, text) : text;
  const isInto = target.isInto || (await isFolderAt(context, target));
  const last = posix.basename(place === null ? text : `${place.name}/${place.path}`);
  // An earlier version of a folder returns to its place, and not into itself.
  const isReturn = isOwn && place.path === target.path;
  const path = isInto && !isReturn ? posix.join(target.path, last) : target.path;
  return { type: 'put', path, source };
}

async function copy(context: Context): Promise<void> {
  const [sources, target] = withTarget(context);
  checkDistinct(
    sources.map((text) => posix.join(target.path, posix.basename(text))),
    target,
  );
  const changes = folderFor(target);
  for (const source of sources) changes.push(await copyOf(context, source, target));
  return edit(context, [target], changes, `copied ${transferText(context)}`);
}

export function addEditCommands(program: Command, act: Act): void {
  const command = (name: string, description: string): Command =>
    program
      .command(name)
      .description(description)
      .option('--if-version <number>', 'only if the name is at this version', parseWholeNumber);
  withSecretOption(command('put', 'upload files or folders into a name'))
    .argument('<path...>', 'local paths, or - for standard input, and then @NAME/path')
    .option('--hidden', 'include names that start with a dot (default, unless the name is public)')
    .option('--no-hidden', 'leave out names that start with a dot')
    .option('--exclude <glob>', 'leave out what matches; repeat for each glob', repeated)
    .action(act(put));
  command('rm', 'remove files or folders from a name')
    .argument('<path...>', '@NAME/path')
    .option('-r, --recursive', 'remove folders with all that is in them')
    .action(act(remove));
  command('mv', 'move or rename files or folders within a name')
    .argument('<path...>', 'sources and then the target, each as @NAME/path')
    .action(act(move));
  withSecretOption(command('cp', 'copy stored files or folders into a name, without an upload'))
    .argument(
      '<path...>',
      "sources (@NAME[:VERSION], a CID or a pin's name, with a path), then @NAME/path",
    )
    .option('-r, --recursive', 'has no effect: folders are always copied whole')
    .option('--yes', 'confirm that a copy into a public name becomes public')
    .action(act(copy));
  command('mkdir', 'make folders in a name, with their parents')
    .argument('<path...>', '@NAME/path')
    .option('-p, --parents', 'has no effect: parents are always made')
    .action(act(mkdir));
}
