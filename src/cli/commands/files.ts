/** The `ls`, `cat` and `du` commands. Each takes a CID or a pin's name, optionally with a path. */

import { pipeline } from 'node:stream/promises';
import { type Command, Option } from 'commander';
import { type Client, ClientError, type FilePage } from '#api/client/index.ts';
import { AgentError } from '#base/error.ts';
import { plural } from '#base/words.ts';
import {
  asVersionReference,
  isNameReference,
  versionReferenceOf,
} from '#content/ipld/name-reference.ts';
import { asMissing } from '../client/failure.ts';
import type { Act, Context } from '../command.ts';
import { ExitError } from '../exit-code.ts';
import {
  pageSize,
  readEntries,
  sortedEntriesOf,
  type TreeOrder,
  topLevelOf,
  type Usage,
  usageOf,
} from '../listings.ts';
import { parseWholeNumber } from '../option-values.ts';
import {
  cidPlaceOf,
  contentAt,
  newestPlaceOf,
  type Place,
  rootOfVersion,
  suggestPinName,
} from '../pin-name.ts';
import { warnIfStale } from '../staleness.ts';
import { clean, sizeOf, tableOf } from '../table.ts';

const largestShown = 20;
const targetHelp = "a CID, @NAME[:VERSION] or a pin's name, optionally with a path: photos/2019";

/** A pin's own name may begin with `@` too, so only an existing name is replaced. */
async function placeInName(context: Context, text: string): Promise<Place | null> {
  const reference = asVersionReference(text);
  if (reference === null) return null;
  const { name, version, path } = reference;
  const found = await context.client.getName({ name }).catch(asMissing);
  if (!('cid' in found)) return null;
  if (version !== undefined) return cidPlaceOf((await rootOfVersion(context, reference)) + path);
  warnIfStale(context, [found.staleMs]);
  const place = cidPlaceOf(found.cid + path);
  return place && { ...place, name };
}

async function placeOf(context: Context, text: string): Promise<Place> {
  const place =
    (await placeInName(context, text)) ??
    cidPlaceOf(text) ??
    (await newestPlaceOf(context, text).catch((thrown: unknown) => {
      // A token for one name may not list pins, and its name does not exist before the first write.
      if (!isNameReference(text) || !(thrown instanceof ClientError) || thrown.code !== 'forbidden')
        throw thrown;
      return null;
    }));
  if (place !== null) return place;
  // This says what is wrong with a version that is no number.
  if (/^@[^/]*:/.test(text)) versionReferenceOf(text);
  const isName = isNameReference(text);
  const [word = ''] = isName ? text.slice(1).split(/[/:]/) : text.split('/');
  const what = isName ? `no name ${word}` : `${word} is no CID`;
  const hint = await suggestPinName(context.client, word);
  throw new AgentError('not-found', `${what}, and no pin has that name${hint}`);
}

const shownName = ({ name, isName }: FilePage['pins'][number]): string =>
  isName ? `@${name}` : name;

async function listTop({ client, io, options, print }: Context): Promise<void> {
  const { sort = 'name', limit = pageSize } = options as TreeOrder & { limit?: number };
  const page = await topLevelOf(client, { sort, descending: sort !== 'name' }, limit);
  warnIfStale({ io }, [page.staleMs]);
  const hasPublic = page.pins.some((pin) => pin.public);
  const byDate = page.pins.toSorted((a, b) => (a.createdAt < b.createdAt ? -1 : 1));
  const newest = new Map(byDate.map((pin) => [shownName(pin), pin.createdAt]));
  const rows = page.pins.map((pin) => {
    const { bytes, createdAt, given, public: isPublic } = pin;
    const mark = hasPublic ? [isPublic ? 'yes' : 'no'] : [];
    const isOlder = pin.name !== '' && createdAt < (newest.get(shownName(pin)) ?? '');
    const name = `${shownName(pin) || '(no name)'}${isOlder ? ' (older)' : ''}`;
    return [name, sizeOf(bytes), createdAt.slice(0, 10), given, ...mark];
  });
  // Only its CID reaches a pin that has no name of its own.
  const needsCid = newest.has('') || newest.size < rows.length;
  const titles = ['NAME', 'SIZE', 'ADDED', 'CID', ...(hasPublic ? ['PUBLIC'] : [])];
  print(page, () => tableOf(titles, rows, needsCid ? [] : ['CID']));
  if (rows.length < page.total)
    io.err(`bellwether: ${plural(rows.length, 'row')} shown; --limit ${page.total} shows all\n`);
}

const marks = { directory: '/', symlink: '@', file: '', object: '' } as const;

async function ls(context: Context): Promise<void> {
  const { client, io, args, options, print } = context;
  if (args[0] === undefined) return listTop(context);
  if (options.sort === 'date')
    throw new ExitError('usage', '--sort date is for pins; the entries of a folder have no date');
  const place = await placeOf(context, args[0]);
  const limit = (options.limit as number | undefined) ?? Number.POSITIVE_INFINITY;
  const entry = await sortedEntriesOf(client, place, options.sort as 'name' | 'size', limit);
  // The agent knows a pin by the name of its latest add.
  const found = place.path === '' && place.pinName ? { ...entry, name: place.pinName } : entry;
  const rows = (found.type === 'directory' ? found.entries : [found]).map(
    ({ name, type, bytes, cid }) => [`${name}${marks[type]}`, sizeOf(bytes), cid],
  );
  print(found, () => tableOf(['NAME', 'SIZE', 'CID'], rows, ['CID']));
  if (found.next !== null) io.err('bellwether: the folder has more; --limit shows them\n');
}

async function cat(context: Context): Promise<void> {
  const { client, args } = context;
  for (const text of args.map(String)) {
    const place = await placeOf(context, text);
    const { type } = await readEntries(client, place, {}, 1);
    if (type !== 'file') throw new ExitError('usage', `${text} is a ${type}, not a file`);
    const { body } = await contentAt(client, place);
    await pipeline(body, process.stdout, { end: false });
  }
}

async function topUsage(client: Client, limit: number): Promise<Usage> {
  const { pins, total, bytes } = await topLevelOf(
    client,
    { sort: 'size', descending: true },
    limit,
  );
  const entries = pins.map((pin) => ({
    name: shownName(pin) || pin.given,
    bytes: pin.bytes,
    public: pin.public,
  }));
  return { bytes, count: total, entries };
}

/** A pin that was made by CID has no size until a node has a complete copy. */
async function hasUnmeasuredPins(client: Client): Promise<boolean> {
  const { pins } = await topLevelOf(client, { sort: 'size' }, 1);
  return pins[0]?.bytes === null;
}

async function du(context: Context): Promise<void> {
  const { client, io, args, options, print } = context;
  const [text] = args;
  const limit = options.limit as number;
  const usage = await (text === undefined
    ? topUsage(client, limit)
    : usageOf(client, await placeOf(context, text), text, limit));
  const entries = usage.entries.slice(0, limit);
  const counted = plural(usage.count, 'entry', 'entries');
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
    .description('list the names and the loose pins, or the entries of a folder')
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
      'at most this many (default: 1000, or all entries of a folder)',
      parseWholeNumber,
    )
    .action(act(ls));
  program
    .command('cat')
    .description('write files to standard output')
    .argument('<target...>', targetHelp)
    .action(act(cat));
  program
    .command('du')
    .description(
      "show the largest names and pins, or a folder's largest entries; sizes are of one copy, " +
        'and the overall total counts shared blocks once',
    )
    .argument('[target]', targetHelp)
    .option(
      '--limit <count>',
      'at most this many lines before the total',
      parseWholeNumber,
      largestShown,
    )
    .action(act(du));
}
