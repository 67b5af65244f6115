/**
 * `index put|get|ls|rm|cas`: the entries of the shared index.
 */
import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';
import { buffer as readBytes } from 'node:stream/consumers';
import type { Command } from 'commander';
import { AgentError, errorText } from '../../base/error.ts';
import { indexTypes } from '../../wire/command.ts';
import { askUntil } from '../client/poll.ts';
import type { Act, Context } from '../command.ts';
import { ExitError } from '../exit-code.ts';
import { durationMs, wholeNumber } from '../option-values.ts';
import { asOf, tableOf } from '../table.ts';

interface Written {
  readonly key: string;
  readonly version: number | null;
  readonly index: number;
}

interface Entry {
  readonly key: string;
  readonly value: unknown;
  readonly version: number;
}

interface Page {
  readonly entries: readonly Entry[];
  readonly next: string | null;
}

interface Fresh {
  readonly appliedIndex: number;
  readonly staleMs: number | null;
}

const typeHelp = `one of ${indexTypes.join(', ')}`;
const valueHelp = 'a JSON object, @FILE, or - for standard input';
const valueCharactersShown = 80;
const waitMsDefault = 600_000;
/** One request waits no longer: proxies between here and the agent end silent ones. */
const requestMsMax = 30_000;

const entryPath = (type: string | undefined, key: string | undefined): string =>
  `/v1/index/${encodeURIComponent(type ?? '')}/${encodeURIComponent(key ?? '')}`;

function contentOf(file: string): Buffer {
  try {
    return readFileSync(file);
  } catch (cause) {
    throw new ExitError('usage', `the value can't be read: ${(cause as Error).message}`, { cause });
  }
}

/** The JSON as it was given: the agent judges what it can keep of it. */
async function valueFrom(given = ''): Promise<string> {
  const bytes =
    given === '-'
      ? await readBytes(process.stdin)
      : given.startsWith('@')
        ? contentOf(given.slice(1))
        : Buffer.from(given);
  if (!isUtf8(bytes)) throw new ExitError('usage', 'the value has bytes that are no UTF-8');
  const text = bytes.toString('utf8');
  try {
    JSON.parse(text);
  } catch (cause) {
    const why = errorText(cause);
    throw new ExitError('usage', `the value is not JSON: ${why}. It takes ${valueHelp}`, { cause });
  }
  return text;
}

async function put({ client, args, tell }: Context, given: string | undefined, version?: string) {
  const [type, key] = args;
  if (version !== undefined && !/^\d+$/.test(version))
    throw new ExitError('usage', `VERSION: got '${version}'. It takes a whole number from 0`);
  const done = await client.write<Written>('PUT', entryPath(type, key), {
    jsonText: await valueFrom(given),
    query: { expectedVersion: version },
  });
  tell(done, () => `${done.key} is at version ${done.version}\n`);
}

const freshText = ({ appliedIndex, staleMs }: Fresh): string =>
  `(this node's copy at log index ${appliedIndex}, ${asOf(staleMs)})`;

const consistencyOf = (options: Context['options']): string | undefined =>
  options.linearizable === true ? 'linearizable' : undefined;

type Answer = Fresh & (Entry | { readonly detail: string });
type Read = (wait: { unlessVersion?: number; waitMs?: number }) => Promise<Answer>;

/** Asks until the entry has another version than the known one; 0: until there is one. */
async function otherThan(known: number, limitMs: number, read: Read): Promise<Answer> {
  const endMs = performance.now() + limitMs;
  const ask = () => {
    const leftMs = Math.max(1, Math.ceil(endMs - performance.now()));
    return read({ unlessVersion: known, waitMs: Math.min(leftMs, requestMsMax) });
  };
  // An agent whose copy is behind the known version tells an older one.
  const isOther = (now: Answer): boolean =>
    now.appliedIndex >= known && ('detail' in now ? 0 : now.version) !== known;
  const last = await askUntil(await read({}), { ask, done: isOther, limitMs });
  if ('detail' in last || isOther(last)) return last;
  const text = `${last.key} got no version other than ${known} within ${limitMs / 1000} s`;
  throw new ExitError('not now', text);
}

async function get({ client, args: [type, key], options, tell }: Context): Promise<void> {
  const { unlessVersion, wait } = options as { unlessVersion?: number; wait?: true | number };
  const read: Read = (more) => {
    const query = { consistency: consistencyOf(options), ...more };
    return client.call('GET', entryPath(type, key), { query, acceptProblem: [404] });
  };
  const limitMs = typeof wait === 'number' ? wait : waitMsDefault;
  const waits = unlessVersion !== undefined || wait !== undefined;
  const entry = waits ? await otherThan(unlessVersion ?? 0, limitMs, read) : await read({});
  if ('detail' in entry) throw new AgentError('not-found', entry.detail);
  const value = () => JSON.stringify(entry.value, null, 2);
  tell(entry, () => `${value()}\nversion ${entry.version} ${freshText(entry)}\n`);
}

async function list({ client, args: [type = ''], options, tell }: Context): Promise<void> {
  const { prefix, limit, after } = options as Record<string, string | undefined>;
  const query = { prefix, limit, after, consistency: consistencyOf(options) };
  const path = `/v1/index/${encodeURIComponent(type)}`;
  const page = await client.call<Page & Fresh>('GET', path, { query });
  tell(page, () => {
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
  const index = program.command('index').description('the entries of the shared index');
  index
    .command('put')
    .description('writes one entry')
    .argument('<type>', typeHelp)
    .argument('<key>')
    .argument('<value>', valueHelp)
    .action(act((context) => put(context, context.args[2])));
  index
    .command('cas')
    .description(
      'writes one entry if it is at VERSION (0: if it does not exist); ends with 4 if not',
    )
    .argument('<type>', typeHelp)
    .argument('<key>')
    .argument('<version>')
    .argument('<value>', valueHelp)
    .action(act((context) => put(context, context.args[3], context.args[2])));
  index
    .command('get')
    .description('reads one entry; ends with 3 if it does not exist')
    .argument('<type>', typeHelp)
    .argument('<key>')
    .option('--linearizable', 'see every write acknowledged before: asks the leader')
    .option('--wait [duration]', 'until it exists (default: at most 10m)', durationMs)
    .option(
      '--unless-version <version>',
      'waits until it has another version than this one; ends with 9 if that took too long',
      wholeNumber,
    )
    .action(act(get));
  index
    .command('ls')
    .description('entries in the order of their keys')
    .argument('<type>', typeHelp)
    .option('--prefix <text>', 'only keys that start with it')
    .option('--limit <count>', 'at most so many, up to 1000', wholeNumber, 100)
    .option('--after <key>', 'go on after this key')
    .option('--linearizable', 'see every write acknowledged before: asks the leader')
    .action(act(list));
  index
    .command('rm')
    .description('removes one entry; ends with 3 if it does not exist')
    .argument('<type>', typeHelp)
    .argument('<key>')
    .option('--if-version <version>', 'only if it is at this version', wholeNumber)
    .action(
      act(async ({ client, args: [type, key], options, tell }) => {
        const query = { expectedVersion: options.ifVersion as number | undefined };
        const done = await client.write<Written>('DELETE', entryPath(type, key), { query });
        tell(done, () => `removed ${done.key}\n`);
      }),
    );
}
