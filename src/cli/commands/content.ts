/** The `add` and `get` commands, which stream files and folders to and from an agent. */

import { existsSync } from 'node:fs';
import { symlink } from 'node:fs/promises';
import { basename } from 'node:path';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { type Command, Option } from 'commander';
import type { AddedContent, Client, Download } from '#api/client/index.ts';
import { unmatchedText } from '#base/system/exclude.ts';
import { plural } from '#base/words.ts';
import { cidReferenceOf } from '#content/ipld/cid-reference.ts';
import { importProfileDefault } from '#content/ipld/import-profile.ts';
import { symlinkType } from '#content/ipld/media-type.ts';
import { versionReferenceOf } from '#content/ipld/name-reference.ts';
import { symlinkTarget } from '#content/ipld/tar-folder.ts';
import { writeAtomically } from '../atomic-output.ts';
import { askUntil } from '../client/poll.ts';
import type { Act, Context } from '../command.ts';
import {
  type FindPin,
  hasCopies,
  pinSince,
  verifiedText,
  wantedText,
  warnOfTooFewNodes,
  withCopies,
} from '../copies.ts';
import { ExitError } from '../exit-code.ts';
import {
  localTreeOf,
  readLocalFile,
  type Tree,
  type TreeFilter,
  writeFileWhole,
  writeFolderWhole,
} from '../local-tree.ts';
import { keyValue, parseWholeNumber, repeated } from '../option-values.ts';
import { contentAt, rootOfVersion, withNewestPin } from '../pin-name.ts';
import { ruleFieldsOf, withRuleOptions, withWaitOptions } from '../pin-options.ts';
import { createProgressBar } from '../progress.ts';
import { guardTree, withSecretOption } from '../publish-guard.ts';
import { attributesInHeaders, restoreMtime } from '../restore-attributes.ts';
import { clean, firstOf, sizeOf } from '../table.ts';
import { columns, widthOf, wrapText } from '../terminal.ts';
import { unpreservedText } from '../unpreserved.ts';
import { pinNameOf, type UploadOptions, upload, uploadCars, uploadStream } from '../upload.ts';
import { markAsAsked } from './public.ts';

const hiddenShownMax = 20;
/** How long the answering node may take to apply the pin of an add. */
const appliedMsMax = 10_000;
/** An upload that has sent nothing for this long has probably been stored. */
const idleMs = 500;

/** Whether the profile is meant to produce the same CID as kubo. */
const isLikeKubo = ({ profile }: UploadOptions): boolean =>
  profile !== undefined && profile !== importProfileDefault;

const namesText = (paths: readonly string[]): string => clean(firstOf(paths, hiddenShownMax));

/** Names what the user may not expect to be left out, or to be stored. */
function tellOf({ io, options }: Context, path: string, tree: Tree): void {
  const { skipped, hidden, hiddenLeftOut } = tree;
  if (!options.car) io.err(unpreservedText(tree));
  if (skipped.length > 0 && isLikeKubo(options) && !options.preserve)
    io.err(
      'bellwether: ipfs add stores symbolic links, so its CID differs; add --car keeps them\n',
    );
  if (options.public && options.hidden === undefined) {
    if (hiddenLeftOut.length > 0)
      io.err(`bellwether: left out ${namesText(hiddenLeftOut)}: hidden; --hidden includes them\n`);
  } else if (hidden.length > 0) {
    const text = `${clean(path)} includes hidden ${namesText(hidden)}`;
    io.err(`bellwether: ${text}; --no-hidden leaves them out\n`);
  }
}

type Labels = Readonly<Record<string, string>>;

/** The labels of an existing pin stay, as its other fields do. */
async function addLabels(client: Client, added: AddedContent, labels: Labels): Promise<void> {
  for (const cid of added.roots) {
    const ask = () => pinSince(client, { cid, index: added.index });
    const pin = await askUntil(await ask(), { ask, done: Boolean, limitMs: appliedMsMax });
    if (pin === null || 'detail' in pin)
      throw new ExitError('not now', `${cid} was added without its labels; pin add sets them`);
    const body = { labels: { ...pin.labels, ...labels } };
    await client.putPin({ cid, expectedVersion: pin.version, body });
  }
}

type Send = (how: UploadOptions) => Promise<AddedContent>;

/** A null tree stands for standard input. */
async function addOne(context: Context, path: string, tree: Tree | null): Promise<void> {
  const { client } = context;
  if (tree !== null) tellOf(context, path, tree);
  // After a refusal, an open pipe would keep the process alive.
  const sendInput: Send = (how) =>
    uploadStream(client, process.stdin, how).finally(() => process.stdin.destroy());
  const send: Send = tree ? (how) => upload(client, path, tree, how) : sendInput;
  await store(context, { title: path, path }, tree, send);
}

/** Files that each hold whole DAGs of their own get a pin name each. Others are one import. */
async function addCars(context: Context, files: readonly [string, Tree][]): Promise<void> {
  const { areSeparate, rootsInHeader } = await import('#content/ipld/car-roots.ts');
  const { client, options } = context;
  const paths = files.map(([path]) => path);
  const headers: string[][] = [];
  for (const path of paths) headers.push(await rootsInHeader(readLocalFile(path, () => undefined)));
  let done = 0;
  if (options.name === undefined && options.root === undefined && areSeparate(headers))
    try {
      for (const [path, tree] of files) {
        await addOne(context, path, tree);
        done += 1;
      }
      return;
    } catch (thrown) {
      // The other files may have the blocks that this one lacks.
      if ((thrown as { code?: unknown }).code !== 'bad-request') throw thrown;
    }
  const roots = done === 0 ? {} : { root: headers.slice(done).flat() };
  const bytes = files.reduce((sum, [, tree]) => sum + tree.bytes, 0);
  const ordered = [...paths.slice(done), ...paths.slice(0, done)];
  const send: Send = (how) => uploadCars(client, ordered, { ...how, ...roots });
  const source = { title: plural(paths.length, 'file'), path: ordered[0] ?? '' };
  await store(context, source, { bytes, hidden: [] }, send);
}

/** Only the answer has the CID. Until then, the pin is the newest of its name that lacks copies. */
function pinOfUpload(client: Client, name: string, isSending: () => boolean): FindPin {
  let found: string | undefined;
  return async (signal) => {
    if (isSending()) return null;
    const newest = { name, sort: 'date', descending: true, limit: 1 } as const;
    const cid = found ?? (await client.listFiles(newest, { signal })).pins[0]?.cid;
    const pin = cid === undefined ? null : await client.getPin({ cid }, { signal });
    if (pin !== null && !hasCopies(pin)) found = cid;
    return pin;
  };
}

/** Runs an upload with its progress, labels and wait, and prints the result. */
async function store(
  context: Context,
  { title, path }: { readonly title: string; readonly path: string },
  tree: Pick<Tree, 'bytes' | 'hidden'> | null,
  send: Send,
): Promise<void> {
  const { client, io, options, print } = context;
  const progress = createProgressBar(io, title, tree?.bytes ?? null);
  const { name, min, max, profile, car, root, index } = options as UploadOptions;
  const rule = ruleFieldsOf(options);
  let sentMs = performance.now();
  const onBytes = (count: number): void => {
    sentMs = performance.now();
    progress.add(count);
  };
  const how = { name, min, max, rule, profile, car, root, index, onBytes };
  const isSending = (): boolean => performance.now() - sentMs < idleMs;
  const added = await withCopies(context, {
    send: (wait) => send({ ...how, wait }),
    find: pinOfUpload(client, name ?? pinNameOf(path), isSending),
  }).finally(progress.end);
  const { cid, given = cid, roots = [cid] } = added;
  if (added.renamedFrom !== undefined) {
    const names = clean(`'${added.renamedFrom}' and '${added.name}'`);
    io.err(`bellwether: ${names} have the same content, and share one pin\n`);
  }
  if (options.label !== undefined)
    await addLabels(client, { ...added, roots }, options.label as Labels);
  let marked = '';
  for (const root of roots) marked += await markAsAsked(context, root, tree !== null && !car);
  if (min !== undefined) await warnOfTooFewNodes(context, added.min);
  print({ ...added, hidden: tree?.hidden ?? [] }, () => {
    if (options.quiet === true) return [given, ...roots.slice(1), ''].join('\n');
    const copies =
      added.verified === null
        ? `pinned for ${wantedText(added)} ${added.max === 1 ? 'copy' : 'copies'}`
        : verifiedText(added.verified);
    const count = car ? plural(added.blocks, 'block') : plural(added.files, 'file');
    const others = roots.slice(1).map((root) => `${root}  ${clean(added.name)}  another root\n`);
    const what = `${count}, ${sizeOf(added.bytes)}, ${copies}`;
    const line = `${given}  ${clean(added.name)}  ${what}`;
    const fits = widthOf(line) <= (columns() ?? Number.POSITIVE_INFINITY);
    return `${fits ? line : wrapText(line.replace('  ', '\n  '))}\n${others.join('')}${marked}`;
  });
}

/** `ipfs add` leaves all hidden entries out. So does `--public`, apart from `/.well-known`. */
function filterOf(options: Context['options']): TreeFilter {
  const { hidden, exclude, preserve } = options as TreeFilter;
  if (hidden !== undefined || isLikeKubo(options))
    return { hidden: hidden ?? false, exclude, preserve };
  return { hidden: options.public !== true, keepsWellKnown: true, exclude, preserve };
}

/** Checks all paths before any is sent. A glob need match in only one of them. */
function checkTrees(context: Context, listed: readonly [string, Tree | null][]): void {
  const { io, options } = context;
  const unmatched = (filterOf(options).exclude ?? []).filter((glob) =>
    listed.every(([, tree]) => tree?.unmatched.includes(glob) ?? true),
  );
  for (const glob of unmatched) io.err(`bellwether: ${clean(unmatchedText(glob))}\n`);
  if (options.public !== true || options.car === true) return;
  for (const [path, tree] of listed) if (tree) guardTree(context, path, { ...tree, unmatched });
}

async function add(context: Context): Promise<void> {
  const paths = context.args.map(String);
  const areCarFiles = context.options.car === true && paths.length > 1 && !paths.includes('-');
  if (context.options.root !== undefined && context.options.car !== true)
    throw new ExitError('usage', '--root names the root of a CAR, so it needs --car');
  if (paths.length > 1 && !areCarFiles && context.options.name !== undefined)
    throw new ExitError('usage', `--name names one pin, but ${paths.length} paths make one each`);
  if (paths.indexOf('-') !== paths.lastIndexOf('-'))
    throw new ExitError('usage', '- is given twice, but standard input can be read only once');
  if (context.options.preserve === true && paths.includes('-'))
    throw new ExitError('usage', 'standard input has no mode or time for --preserve to keep');
  // List all paths first, so that a wrong one stops the command before anything is sent.
  const listed: [string, Tree | null][] = [];
  const { options } = context;
  const filter = filterOf(options);
  for (const path of paths) {
    const tree = path === '-' ? null : await localTreeOf(path, filter);
    if (options.car === true && tree?.isFolder)
      throw new ExitError('usage', `${path} is a folder, but --car takes a CAR file`);
    listed.push([path, tree]);
  }
  checkTrees(context, listed);
  if (areCarFiles) return addCars(context, listed as [string, Tree][]);
  for (const [path, tree] of listed) await addOne(context, path, tree);
}

function download(client: Client, what: string, isCar: boolean, name?: string): Promise<Download> {
  const { cid, spelling, names } = cidReferenceOf(what);
  const path = names.join('/');
  if (!isCar) return contentAt(client, { cid, path, name });
  const car = { cid: spelling.startsWith('Qm') ? spelling : cid, format: 'car' } as const;
  return path === '' ? client.getGatewayContent(car) : client.getGatewayPath({ ...car, path });
}

/** The pin's name as the name of a new file here, or null. Whoever pinned it chose that name. */
async function fileNameOf(client: Client, cid: string): Promise<string | null> {
  const pin = await client.getPin({ cid }).catch(() => null);
  const name = basename(pin?.name ?? '');
  const isPlain = /^[^.-]/.test(name) && clean(name) === name && Buffer.byteLength(name) <= 200;
  return isPlain ? name : null;
}

async function get({
  client,
  io,
  args: [what = ''],
  options,
  json,
  print,
}: Context): Promise<void> {
  const named = versionReferenceOf(what);
  const source = named
    ? (await rootOfVersion({ client, io }, named)) + named.path
    : await withNewestPin({ client, io }, what);
  const { cid, spelling, names } = cidReferenceOf(source);
  const isCar = options.car === true;
  // A script expects the file under the CID that it gave.
  const isPerson = io.screen !== undefined && !json && options.output === undefined;
  const asked = named?.name ?? (source === what ? null : what);
  const own = names.at(-1) ?? asked ?? (isPerson ? await fileNameOf(client, cid) : null);
  const name = basename(own ?? (spelling.includes('/') ? cid : spelling)) + (isCar ? '.car' : '');
  // A stored file named `-` is not standard output.
  const target = (options.output as string | undefined) ?? (name === '-' ? './-' : name);
  if (target !== '-' && existsSync(target))
    throw new ExitError('failure', `${target} already exists; give another name with --output`);
  const { headers, body } = await download(client, source, isCar, named?.name);
  if (target === '-') {
    await pipeline(body, process.stdout, { end: false });
    return;
  }
  const length = Number(headers['content-length']);
  const progress = createProgressBar(io, target, Number.isFinite(length) ? length : null);
  let bytes = 0;
  const onBytes = (count: number): void => {
    bytes += count;
    progress.add(count);
  };
  const isFolder = headers['content-type'] === 'application/x-tar' && !Number.isFinite(length);
  if (!isFolder && target.endsWith('/'))
    throw new ExitError(
      'usage',
      `${target} names a folder, but ${what.trim()} is a file; name the file to write`,
    );
  const attributes = attributesInHeaders(headers);
  if (headers['content-type'] === symlinkType) {
    progress.end();
    const link = await symlinkTarget({ path: target, bytes: length }, () => body);
    await writeAtomically(target, () => symlink(link, target));
    restoreMtime(target, attributes);
    print(
      { path: target, folder: false, bytes: length, link },
      () => `${target} -> ${clean(link)}\n`,
    );
    return;
  }
  const writing = isFolder
    ? writeFolderWhole(target, Readable.from(body, { objectMode: false }), onBytes)
    : writeFileWhole(target, body, onBytes, attributes);
  await writing.finally(progress.end);
  print({ path: target, folder: isFolder, bytes }, () => `${target}  ${sizeOf(bytes)}\n`);
}

export function addContentCommands(program: Command, act: Act): void {
  withWaitOptions(withSecretOption(withRuleOptions(program.command('add'))))
    .description('store files or folders, with one pin for each path')
    .argument('<path...>', 'file or folder whose names are UTF-8, or - for standard input')
    .option('--name <name>', 'name of the pin (default: the name of the file or folder)')
    .option(
      '--min <copies>',
      'copies that are enough (default: replication.min, or unchanged for an existing pin)',
      parseWholeNumber,
    )
    .option(
      '--max <copies>',
      'copies to make (default: replication.max, or unchanged for an existing pin)',
      parseWholeNumber,
    )
    .addOption(
      new Option('--car', 'the paths are CAR files, or parts of one: store their DAGs').conflicts(
        'profile',
      ),
    )
    .option(
      '--root <cid>',
      "pin this root of the CARs, not the header's; may be repeated",
      repeated,
    )
    .option(
      '--profile <name>',
      'unixfs-v1-2025 (default), unixfs-v0-2015 (the CID of ipfs add), ' +
        'kubo-cidv1 (with --cid-version=1) or kubo-raw-leaves (with --raw-leaves)',
    )
    .addOption(
      new Option('--preserve', 'keep modes, modification times and symbolic links').conflicts(
        'car',
      ),
    )
    .option('--label <key=value>', 'label the pin; repeat for each label', keyValue)
    .option('--public', 'let the public gateway serve it; of hidden names only /.well-known')
    .option('-Q, --quiet', 'print only the CID')
    .option('--no-index', 'do not extract, embed or search its text')
    .option(
      '--hidden',
      'include names that start with a dot (default, except with --public or a kubo profile)',
    )
    .option('--no-hidden', 'leave out files and folders whose name starts with a dot')
    .option(
      '--exclude <glob>',
      "leave out what matches, such as '*.log' or build/; repeat for each glob",
      repeated,
    )
    .action(act(add));
  program
    .command('get')
    .description('download a file or folder')
    .argument(
      '<cid>',
      "CID, @NAME[:VERSION], a pin's name, /ipfs/CID or a URL, optionally with a path",
    )
    .option(
      '-o, --output <path>',
      "output path; - writes to standard output, a folder as tar (default: the file's name, " +
        "else on a terminal the pin's name, else the CID)",
    )
    .option('--car', 'download the whole DAG of pinned content as a CAR file')
    .action(act(get));
}
