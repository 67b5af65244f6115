/** The `add` and `get` commands, which stream files and folders to and from an agent. */
import { existsSync } from 'node:fs';
import { basename } from 'node:path';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import type { Command } from 'commander';
import { cidReferenceOf } from '../../http/cid-reference.ts';
import type { Act, Context } from '../command.ts';
import { ExitError } from '../exit-code.ts';
import {
  type Tree,
  type TreeFilter,
  treeOf,
  writeFileWhole,
  writeFolderWhole,
} from '../local-tree.ts';
import { repeated, waitMs, wholeNumber } from '../option-values.ts';
import { createProgress } from '../progress.ts';
import { clean, sizeOf } from '../table.ts';
import { type UploadOptions, upload, uploadStream, waitForCopies } from '../upload.ts';

/** For `--wait` without a value. */
const waitMsDefault = 3_600_000;
const hiddenShownMax = 20;

/** Names what the user may not expect to be left out, or to be stored. */
function tellOf({ io }: Context, path: string, { skipped, hidden }: Tree): void {
  for (const each of skipped)
    io.err(`bellwether: left out ${clean(each)}: neither a file nor a folder\n`);
  if (hidden.length === 0) return;
  const more = hidden.length - hiddenShownMax;
  const names = hidden.slice(0, hiddenShownMax).join(', ') + (more > 0 ? ` and ${more} more` : '');
  io.err(`bellwether: ${clean(`${path} includes hidden ${names}`)}; --no-hidden leaves them out\n`);
}

/** A null tree stands for standard input. */
async function addOne(context: Context, path: string, tree: Tree | null): Promise<void> {
  const { client, io, options, print } = context;
  const { wait = 0 } = options as { wait?: true | number };
  const limitMs = wait === true ? waitMsDefault : wait;
  if (tree !== null) tellOf(context, path, tree);
  const progress = createProgress(io, path, tree?.bytes ?? null);
  const { name, min, max } = options as UploadOptions;
  const how = { name, min, max, onBytes: progress.add };
  const sending = tree ? upload(client, path, tree, how) : uploadStream(client, process.stdin, how);
  const added = await sending.finally(() => {
    progress.end();
    // After a refusal, an open pipe would keep the process alive.
    if (tree === null) process.stdin.destroy();
  });
  const pin = limitMs > 0 ? await waitForCopies(client, added, limitMs) : null;
  print({ ...added, verified: pin?.verified ?? null, hidden: tree?.hidden ?? [] }, () => {
    const wanted = `${added.min} to ${added.max} copies`;
    const copies = pin ? `${pin.verified} copies verified` : `pinned for ${wanted}`;
    const what = `${added.files} files, ${sizeOf(added.bytes)}, ${copies}`;
    return `${added.cid}  ${clean(added.name)}  ${what}\n`;
  });
}

async function add(context: Context): Promise<void> {
  const paths = context.args.map(String);
  if (paths.length > 1 && context.options.name !== undefined)
    throw new ExitError('usage', `--name names one pin, but ${paths.length} paths make one each`);
  if (paths.indexOf('-') !== paths.lastIndexOf('-'))
    throw new ExitError('usage', '- is given twice, but standard input can be read only once');
  // List all paths first, so that a wrong one stops the command before anything is sent.
  const listed: [string, Tree | null][] = [];
  for (const path of paths)
    listed.push([path, path === '-' ? null : await treeOf(path, context.options as TreeFilter)]);
  for (const [path, tree] of listed) await addOne(context, path, tree);
}

async function get({ client, io, args: [what = ''], options, print }: Context): Promise<void> {
  const { cid, spelling, names } = cidReferenceOf(what);
  const path = ['/v1/content', cid, ...names.map(encodeURIComponent)].join('/');
  const name = basename(names.at(-1) ?? (spelling.includes('/') ? cid : spelling));
  // A stored file named `-` is not standard output.
  const target = (options.output as string | undefined) ?? (name === '-' ? './-' : name);
  if (target !== '-' && existsSync(target))
    throw new ExitError('failure', `${target} already exists; give another name with --output`);
  const { headers, body } = await client.open(path);
  if (target === '-') {
    await pipeline(body, process.stdout, { end: false });
    return;
  }
  const length = Number(headers['content-length']);
  const progress = createProgress(io, target, Number.isFinite(length) ? length : null);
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
  const writing = isFolder
    ? writeFolderWhole(target, Readable.from(body, { objectMode: false }), onBytes)
    : writeFileWhole(target, body, onBytes);
  await writing.finally(progress.end);
  print({ path: target, folder: isFolder, bytes }, () => `${target}  ${sizeOf(bytes)}\n`);
}

export function addContentCommands(program: Command, act: Act): void {
  program
    .command('add')
    .description('store files or folders, with one pin for each path')
    .argument('<path...>', 'file or folder whose names are UTF-8, or - for standard input')
    .option('--name <name>', 'name of the pin (default: the name of the file or folder)')
    .option(
      '--min <copies>',
      'repair below this many (default: 2, or unchanged for an existing pin)',
      wholeNumber,
    )
    .option(
      '--max <copies>',
      'copies to make (default: 3, or unchanged for an existing pin)',
      wholeNumber,
    )
    .option(
      '--wait [duration]',
      'wait until the minimum of copies is verified (default: at most 1h)',
      waitMs,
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
    .argument('<cid>', 'CID, /ipfs/CID, ipfs://CID or gateway URL, optionally with a path')
    .option('-o, --output <path>', 'output path; - writes to standard output (a folder as tar)')
    .action(act(get));
}
