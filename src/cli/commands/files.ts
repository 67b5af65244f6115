/** The `ls`, `cat` and `du` commands. Each takes a CID or a pin's name, optionally with a path. */

import { json } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { type Command, Option } from 'commander';
import { AgentError } from '../../base/error.ts';
import { plural } from '../../base/words.ts';
import type { Client, ContentListing, FileEntry, FilePage, InputOf } from '../../client/index.ts';
import { isName } from '../../content/formats/name-reference.ts';
import { asMissing } from '../client/failure.ts';
import type { Act, Context } from '../command.ts';
import { ExitError } from '../exit-code.ts';
import { wholeNumber } from '../option-values.ts';
import { cidPlaceOf, contentAt, namedPlaceOf, type Place, readAt } from '../pin-name.ts';
import { clean, sizeOf, tableOf } from '../table.ts';

const pageSize = 1000;
const largestShown = 20;
const targetHelp = "a CID, @NAME or a pin's name, optionally with a path: photos/2019";

type Order = Pick<InputOf<'listFiles'>, 'sort' | 'descending'>;

/** A pin's own name may begin with `@` too, so only an existing name is replaced. */
async function placeInName(client: Client, text: string): Promise<Place | null> {
  const [, name = '', path = ''] = /^@([^/]+)(.*)$/s.exec(text) ?? [];
  if (!isName(name)) return null;
  const found = await client.getName({ name }).catch(asMissing);
  const place = 'cid' in found ? cidPlaceOf(found.cid + path) : null;
  return place && { ...place, name };
}

async function placeOf(client: Client, text: string): Promise<Place> {
  const place =
    (await placeInName(client, text)) ?? cidPlaceOf(text) ?? (await namedPlaceOf(client, text));
  if (place !== null) return place;
  throw new AgentError('not-found', `${text.split('/')[0]} is no CID, and no pin has that name`);
}

const entryAt = (client: Client, place: Place, offset: number, limit: number) =>
  readAt(place, (cid) =>
    place.path === ''
      ? client.getFile({ cid, offset, limit })
      : client.getFilePath({ cid, path: place.path, offset, limit }),
  );

async function pinsIn(client: Client, order: Order, limit: number): Promise<FilePage> {
  const page = (after: string | undefined, known: number): Promise<FilePage> =>
    client.listFiles({ ...order, after, limit: Math.min(pageSize, limit - known) });
  const all = await page(undefined, 0);
  while (all.next && all.pins.length < limit) {
    const { pins, next } = await page(all.next, all.pins.length);
    all.pins.push(...pins);
    all.next = next;
  }
  return all;
}

async function listPins({ client, io, options, print }: Context): Promise<void> {
  const { sort = 'name', limit = pageSize } = options as Order & { limit?: number };
  const page = await pinsIn(client, { sort, descending: sort !== 'name' }, limit);
  const hasPublic = page.pins.some((pin) => pin.public);
  const rows = page.pins.map(({ name, bytes, createdAt, given, public: isPublic }) => {
    const mark = hasPublic ? [isPublic ? 'yes' : 'no'] : [];
    return [name || '(no name)', sizeOf(bytes), createdAt.slice(0, 10), given, ...mark];
  });
  const titles = ['NAME', 'SIZE', 'ADDED', 'CID', ...(hasPublic ? ['PUBLIC'] : [])];
  print(page, () => tableOf(titles, rows));
  if (rows.length < page.total)
    io.err(`bellwether: ${plural(rows.length, 'pin')} shown; --limit ${page.total} shows all\n`);
}

const marks = { directory: '/', symlink: '@', file: '', object: '' } as const;

/** A place with its first `limit` entries, in their stored order. */
async function readEntries(client: Client, place: Place, limit: number): Promise<FileEntry> {
  const found: FileEntry = await entryAt(client, place, 0, Math.min(pageSize, limit));
  while (found.next !== null && found.next < limit) {
    const more = await entryAt(client, place, found.next, Math.min(pageSize, limit - found.next));
    if (more.cid !== found.cid)
      throw new ExitError('conflict', 'the folder changed while it was listed; try again');
    found.entries.push(...more.entries);
    found.next = more.next;
  }
  return found;
}

async function ls(context: Context): Promise<void> {
  const { client, io, args, options, print } = context;
  if (args[0] === undefined) return listPins(context);
  if (options.sort === 'date')
    throw new ExitError('usage', '--sort date is for pins; the entries of a folder have no date');
  const place = await placeOf(client, args[0]);
  const all = Number.POSITIVE_INFINITY;
  const limit = (options.limit as number | undefined) ?? all;
  // A large folder is stored in the order of hashes, so the first in any other order can be last.
  const found = await readEntries(client, place, options.sort === undefined ? limit : all);
  const { compare } = new Intl.Collator();
  found.entries.sort((a, b) =>
    options.sort === 'size' ? (b.bytes ?? 0) - (a.bytes ?? 0) : compare(a.name, b.name),
  );
  if (found.entries.splice(limit).length > 0) found.next = limit;
  const rows = (found.type === 'directory' ? found.entries : [found]).map(
    ({ name, type, bytes, cid }) => [`${name}${marks[type]}`, sizeOf(bytes), cid],
  );
  print(found, () => tableOf(['NAME', 'SIZE', 'CID'], rows, ['CID']));
  if (found.next !== null) io.err('bellwether: the folder has more; --limit shows them\n');
}

async function cat({ client, args }: Context): Promise<void> {
  for (const text of args.map(String)) {
    const place = await placeOf(client, text);
    const { type } = await entryAt(client, place, 0, 1);
    if (type !== 'file') throw new ExitError('usage', `${text} is a ${type}, not a file`);
    const { body } = await contentAt(client, place);
    await pipeline(body, process.stdout, { end: false });
  }
}

interface Usage {
  readonly bytes: number;
  readonly count: number;
  /** The largest first. */
  readonly entries: readonly {
    readonly name: string;
    readonly bytes: number | null;
    readonly public?: boolean;
  }[];
}

/** The bytes of the files below each entry of a folder. */
async function folderUsage(client: Client, text: string): Promise<Usage> {
  const { body } = await contentAt(client, await placeOf(client, text), true);
  const { items } = (await json(body)) as ContentListing;
  const sizes = new Map<string, number>();
  for (const item of items) {
    const [first = ''] = item.path.split('/');
    const isFolder = item.type === 'directory' || first !== item.path;
    if (first === '' && isFolder) continue;
    const name = first === '' ? text : `${first}${isFolder ? '/' : ''}`;
    sizes.set(name, (sizes.get(name) ?? 0) + (item.type === 'file' ? item.bytes : 0));
  }
  const entries = [...sizes].map(([name, bytes]) => ({ name, bytes }));
  const bytes = entries.reduce((sum, entry) => sum + entry.bytes, 0);
  return { bytes, count: entries.length, entries: entries.sort((a, b) => b.bytes - a.bytes) };
}

async function pinUsage(client: Client, limit: number): Promise<Usage> {
  const { pins, total, bytes } = await pinsIn(client, { sort: 'size', descending: true }, limit);
  const entries = pins.map((pin) => ({
    name: pin.name || pin.given,
    bytes: pin.bytes,
    public: pin.public,
  }));
  return { bytes, count: total, entries };
}

/** A pin that was made by CID has no size until a node has a complete copy. */
async function hasUnmeasuredPins(client: Client): Promise<boolean> {
  const { pins } = await client.listFiles({ sort: 'size', limit: 1 });
  return pins[0]?.bytes === null;
}

async function du({ client, io, args: [text], options, print }: Context): Promise<void> {
  const limit = options.limit as number;
  const usage = await (text === undefined ? pinUsage(client, limit) : folderUsage(client, text));
  const entries = usage.entries.slice(0, limit);
  const counted =
    text === undefined ? plural(usage.count, 'pin') : plural(usage.count, 'entry', 'entries');
  const total = { name: `in ${counted}`, bytes: usage.bytes, public: false };
  const lines = [...entries, total].map(({ name, bytes, public: isPublic }) => {
    return `${sizeOf(bytes).padStart(8)}  ${clean(name)}${isPublic ? ' (public)' : ''}\n`;
  });
  print({ ...usage, entries }, () => lines.join(''));
  if (text === undefined && (await hasUnmeasuredPins(client)))
    io.err('bellwether: the total leaves out pins that no node has fetched yet\n');
}

export function addFileCommands(program: Command, act: Act): void {
  program
    .command('ls')
    .description('list the pins by name, or the entries of a folder')
    .argument('[target]', targetHelp)
    .addOption(
      new Option('--sort <order>', 'size and date begin with the largest and newest').choices([
        'name',
        'size',
        'date',
      ]),
    )
    .option(
      '--limit <count>',
      'at most this many (default: 1000 pins, or all entries)',
      wholeNumber,
    )
    .action(act(ls));
  program
    .command('cat')
    .description('write files to standard output')
    .argument('<target...>', targetHelp)
    .action(act(cat));
  program
    .command('du')
    .description("show the largest pins, or a folder's largest entries; sizes are of one copy")
    .argument('[target]', targetHelp)
    .option(
      '--limit <count>',
      'at most this many lines before the total',
      wholeNumber,
      largestShown,
    )
    .action(act(du));
}
