/** The `index` commands, which read and write entries of the shared index. */

import { readFileSync } from 'node:fs';
import { buffer as readBytes } from 'node:stream/consumers';
import type { Command } from 'commander';
import {
  type FreshIndexEntry,
  type IndexPage,
  type IndexType,
  type InputOf,
  jsonText,
} from '#api/client/index.ts';
import { AgentError, errorText } from '#base/error.ts';
import { expandHome } from '#base/system/home.ts';
import { savedText } from '#base/system/saved-text.ts';
import { systemReason } from '#base/system-reason.ts';
import { indexTypes } from '#base/wire/fields.ts';
import { asMissing, type Missing } from '../client/failure.ts';
import { askUntil } from '../client/poll.ts';
import type { Act, Context } from '../command.ts';
import { ExitError } from '../exit-code.ts';
import { durationMs, parseWholeNumber } from '../option-values.ts';
import { stalenessText, tableOf } from '../table.ts';
import { addIndexTransferCommands } from './index-transfer.ts';
import { addIndexingCommands } from './search.ts';

const typeHelp = `one of ${indexTypes.join(', ')}`;
const valueHelp = 'a JSON object, @FILE, or - for standard input';
const valueCharactersShown = 80;
const waitMsDefault = 600_000;
/** The limit of one long poll, since proxies close idle requests. */
const requestMsMax = 30_000;

/** The agent checks the type. */
const entryOf = ([type, key = '']: Context['args']) => ({ type: type as IndexType, key });

function contentOf(file: string): Buffer {
  try {
    return readFileSync(file);
  } catch (cause) {
    throw new ExitError('usage', `the value can't be read: ${file}: ${systemReason(cause)}`, {
      cause,
    });
  }
}

/** Returns the JSON text unchanged; the agent checks that it can store it exactly. */
async function valueFrom({ io }: Context, given = ''): Promise<string> {
  const bytes =
    given === '-'
      ? await readBytes(process.stdin)
      : given.startsWith('@')
        ? contentOf(expandHome(given.slice(1), io.env))
        : Buffer.from(given);
  const text = savedText(bytes, 'the value');
  try {
    JSON.parse(text);
  } catch (cause) {
    const why = errorText(cause);
    throw new ExitError('usage', `the value is not JSON: ${why}. It takes ${valueHelp}`, { cause });
  }
  return text;
}

async function put(context: Context, given: string | undefined, version?: string) {
  const { client, args, print } = context;
  if (version !== undefined && !/^\d+$/.test(version))
    throw new ExitError('usage', `VERSION: got '${version}'. It takes a whole number from 0`);
  const body = jsonText(await valueFrom(context, given));
  const expectedVersion = version === undefined ? undefined : Number(version);
  const done = await client.putIndexEntry({ ...entryOf(args), expectedVersion, body });
  print(done, () => `${done.key} is at version ${done.version}\n`);
}

const freshText = ({
  appliedIndex,
  staleMs,
}: Pick<IndexPage, 'appliedIndex' | 'staleMs'>): string =>
  `(this node's copy at log index ${appliedIndex}, ${stalenessText(staleMs)})`;

const consistencyOf = (options: Context['options']): 'linearizable' | undefined =>
  options.linearizable === true ? 'linearizable' : undefined;

type Answer = FreshIndexEntry | Missing;
type Read = (wait: { unlessVersion?: number; waitMs?: number }) => Promise<Answer>;

/** Polls until the entry's version differs from `known`; with 0, until the entry exists. */
async function otherThan(known: number, limitMs: number, read: Read): Promise<Answer> {
  const endMs = performance.now() + limitMs;
  const ask = () => {
    const leftMs = Math.max(1, Math.ceil(endMs - performance.now()));
    return read({ unlessVersion: known, waitMs: Math.min(leftMs, requestMsMax) });
  };
  // A lagging agent may return a version older than the known one.
  const isOther = (now: Answer): boolean =>
    now.appliedIndex >= known && ('detail' in now ? 0 : now.version) !== known;
  const last = await askUntil(await read({}), { ask, done: isOther, limitMs });
  if ('detail' in last || isOther(last)) return last;
  const text = `${last.key} got no version other than ${known} within ${limitMs / 1000} s`;
  throw new ExitError('not now', text);
}

async function get({ client, io, args, options, json, print }: Context): Promise<void> {
  const { unlessVersion, wait } = options as { unlessVersion?: number; wait?: true | number };
  const read: Read = (more) => {
    const query = { consistency: consistencyOf(options), ...more };
    return client.getIndexEntry({ ...entryOf(args), ...query }).catch(asMissing);
  };
  const limitMs = typeof wait === 'number' ? wait : waitMsDefault;
  const waits = unlessVersion !== undefined || wait !== undefined;
  const entry = waits ? await otherThan(unlessVersion ?? 0, limitMs, read) : await read({});
  if ('detail' in entry) throw new AgentError('not-found', entry.detail);
  if (!json) io.out(`${JSON.stringify(entry.value, null, 2)}\n`);
  print(entry, () => `version ${entry.version} ${freshText(entry)}\n`);
}

async function list({ client, args: [type = ''], options, print }: Context): Promise<void> {
  const { prefix, limit, after, derived } = options as Partial<InputOf<'listIndexEntries'>>;
  const query = { prefix, limit, after, derived, consistency: consistencyOf(options) };
  const page = await client.listIndexEntries({ type: type as IndexType, ...query });
  print(page, () => {
    const rows = page.entries.map((entry) => [
      entry.key,
      entry.version,
      JSON.stringify(entry.value).slice(0, valueCharactersShown),
    ]);
    const more = page.next === null ? '' : `more: --after '${page.next}'\n`;
    return `${tableOf(['KEY', 'VERSION', 'VALUE'], rows)}${more}${freshText(page)}\n`;
  });
}

export function addIndexCommands(program: Command, act: Act): void {
  const index = program.command('index').description('read and write the shared index');
  index
    .command('put')
    .description('write an entry')
    .argument('<type>', typeHelp)
    .argument('<key>')
    .argument('<value>', valueHelp)
    .action(act((context) => put(context, context.args[2])));
  index
    .command('cas')
    .description('write an entry if it is at VERSION (0: absent); exits with 4 if not')
    .argument('<type>', typeHelp)
    .argument('<key>')
    .argument('<version>')
    .argument('<value>', valueHelp)
    .action(act((context) => put(context, context.args[3], context.args[2])));
  index
    .command('get')
    .description('read an entry; exits with 3 if it does not exist')
    .argument('<type>', typeHelp)
    .argument('<key>')
    .option('--linearizable', "confirm the read with the leader, whatever the node's setting is")
    .option('--wait [duration]', 'wait until the entry exists (default: at most 10m)', durationMs)
    .option(
      '--unless-version <version>',
      'wait until the version differs from this one; exits with 9 on timeout',
      parseWholeNumber,
    )
    .action(act(get));
  index
    .command('ls')
    .description('list entries in key order')
    .argument('<type>', typeHelp)
    .option('--prefix <text>', 'only keys that start with it')
    .option('--derived', 'include the rows that indexing wrote')
    .option('--limit <count>', 'maximum number of entries, up to 1000', parseWholeNumber, 100)
    .option('--after <key>', 'continue after this key')
    .option('--linearizable', "confirm the read with the leader, whatever the node's setting is")
    .action(act(list));
  index
    .command('rm')
    .description('remove an entry; exits with 3 if it does not exist')
    .argument('<type>', typeHelp)
    .argument('<key>')
    .option('--if-version <version>', 'only if it is at this version', parseWholeNumber)
    .action(
      act(async ({ client, args, options, print }) => {
        const expectedVersion = options.ifVersion as number | undefined;
        const done = await client.deleteIndexEntry({ ...entryOf(args), expectedVersion });
        print(done, () => `removed ${done.key}\n`);
      }),
    );
  addIndexTransferCommands(index, act);
  addIndexingCommands(index, act);
}
