/** `index import` and `index export`, which stream rows as JSON Lines of `{key, value}`. */

import { createReadStream } from 'node:fs';
import { setTimeout as wait } from 'node:timers/promises';
import type { Command } from 'commander';
import { type Client, type IndexEntry, type IndexType, jsonText } from '#api/client/index.ts';
import { AgentError, errorText } from '#base/error.ts';
import { systemReason } from '#base/system-reason.ts';
import { indexTypes } from '#base/wire/fields.ts';
import { vectorIn } from '#search/plan/vectors.ts';
import { apiPages } from '../client/pages.ts';
import type { Act, Context } from '../command.ts';
import { ExitError } from '../exit-code.ts';
import { drained } from '../io.ts';
import { type Line, linesOf } from '../lines.ts';
import { createProgressBar } from '../progress.ts';
import { clean } from '../table.ts';

/** A request's body may have a megabyte. */
const lineBytesMax = 1_000_000;
const batchBytesMax = 400_000;
const batchLinesMax = 1000;
const batchesAtOnce = 3;
const errorsShownMax = 100;
/** Enough retries to outlast an election or a burst of writes. */
const retriesMax = 60;
const retryMs = 500;

interface Operation {
  readonly line: number;
  readonly key: string;
  /** The line's own text is sent, since parsing it here would round large numbers. */
  readonly json: string;
  readonly value: Readonly<Record<string, unknown>>;
}

/** The operation of a line, or what is wrong with it. */
function operationOf({ number, text, error }: Line): Operation | string {
  if (error !== null) return error;
  let row: unknown;
  try {
    row = JSON.parse(text);
  } catch (thrown) {
    return `not JSON (${errorText(thrown)}); each line takes one {"key": ..., "value": {...}}`;
  }
  const { key, value, ...others } = (Array.isArray(row) ? {} : (row ?? {})) as Partial<IndexEntry>;
  if (typeof key !== 'string') return 'it needs a "key" that is text';
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    return 'it needs a "value" that is an object';
  const [other] = Object.keys(others);
  if (other !== undefined) return `it has the field ${JSON.stringify(other)} beside key and value`;
  return { line: number, key, value, json: `{"op":"put",${text.trim().slice(1)}` };
}

async function commit(client: Client, type: IndexType, batch: readonly Operation[]): Promise<void> {
  const body = jsonText(`{"operations":[${batch.map(({ json }) => json).join(',')}]}`);
  for (let retries = 0; ; retries++)
    try {
      return void (await client.batchIndexEntries({ type, body }));
    } catch (thrown) {
      const code = thrown instanceof AgentError ? thrown.code : '';
      if (!['not-leader', 'no-quorum', 'overloaded'].includes(code) || retries === retriesMax)
        throw thrown;
      await wait(retryMs);
    }
}

async function* bytesOf(file: string, onBytes: (count: number) => void): AsyncIterable<Buffer> {
  try {
    for await (const chunk of file === '-' ? process.stdin : createReadStream(file)) {
      onBytes((chunk as Buffer).length);
      yield chunk as Buffer;
    }
  } catch (cause) {
    throw new ExitError('usage', `${file} can't be read: ${systemReason(cause)}`, { cause });
  }
}

async function importRows({ client, io, args, print }: Context) {
  const [type, file] = args as [IndexType, string];
  // A wrong type fails here once, and not on every line.
  await client.listIndexEntries({ type, limit: 1 });
  const progress = createProgressBar(io, file, null);
  const total = { imported: 0, failed: 0, errors: [] as { line: number; error: string }[] };
  const fail = (line: number, error: string): void => {
    if (total.failed++ >= errorsShownMax) return;
    total.errors.push({ line, error });
    progress.end();
    io.err(`bellwether: line ${line}: ${clean(error)}\n`);
  };

  let withoutVector = 0;
  let firstWithout = { line: Number.POSITIVE_INFINITY, why: '' };
  function checkVector({ line, value }: Operation): void {
    const why = vectorIn(value) ?? 'it has no such field';
    if (typeof why !== 'string') return;
    withoutVector += 1;
    if (line < firstWithout.line) firstWithout = { line, why };
  }

  /** A refused batch is halved until the lines at fault are found. */
  async function send(batch: readonly Operation[]): Promise<void> {
    try {
      await commit(client, type, batch);
      total.imported += batch.length;
      if (type === 'embeddings') batch.forEach(checkVector);
    } catch (thrown) {
      if (!(thrown instanceof AgentError) || !['bad-request', 'too-large'].includes(thrown.code))
        throw thrown;
      const why = thrown.message.replace(/^body\.operations\.0\./, '');
      if (batch.length === 1) return fail(batch[0]?.line ?? 0, why);
      await send(batch.slice(0, batch.length >> 1));
      await send(batch.slice(batch.length >> 1));
    }
  }

  const sending: { keys: Set<string>; done: Promise<void> }[] = [];
  let [batch, bytes]: [Operation[], number] = [[], 0];
  async function flush(): Promise<void> {
    // The last line of a key must win, so batches that share one go in order.
    const overlaps = () => sending.some(({ keys }) => batch.some(({ key }) => keys.has(key)));
    while (sending.length >= batchesAtOnce || overlaps()) await sending.shift()?.done;
    const done = send(batch);
    // The failure is thrown when this batch is awaited.
    done.catch(() => undefined);
    sending.push({ keys: new Set(batch.map(({ key }) => key)), done });
    [batch, bytes] = [[], 0];
  }

  try {
    for await (const line of linesOf(bytesOf(file, progress.add), lineBytesMax)) {
      const operation = operationOf(line);
      if (typeof operation === 'string') {
        fail(line.number, operation);
        continue;
      }
      const size = Buffer.byteLength(operation.json);
      if (batch.length === batchLinesMax || (batch.length > 0 && bytes + size > batchBytesMax))
        await flush();
      batch.push(operation);
      bytes += size;
    }
    if (batch.length > 0) await flush();
    await Promise.all(sending.map(({ done }) => done));
  } finally {
    progress.end();
  }
  if (withoutVector > 0)
    io.err(
      `bellwether: ${withoutVector} rows have no usable vector, and no search finds them. ` +
        `It belongs in the field "vector" or "vectorBase64". ` +
        `Line ${firstWithout.line}: ${firstWithout.why}\n`,
    );
  if (total.failed === 0)
    return print({ ...total, withoutVector }, () => `${total.imported} rows imported\n`);
  throw new ExitError('usage', `${total.imported} rows imported; ${total.failed} lines refused`);
}

/** The rows of an index, a page at a time. */
export async function* entryPages(
  client: Client,
  type: IndexType,
  query: { readonly prefix?: string | undefined; readonly derived?: true | undefined },
): AsyncIterable<readonly IndexEntry[]> {
  const pages = apiPages((after) => client.listIndexEntries({ type, ...query, after, limit: 200 }));
  for await (const { entries } of pages) {
    yield entries;
    await drained();
  }
}

async function exportRows({ client, io, args, options }: Context): Promise<void> {
  const [type] = args as [IndexType];
  const { prefix, derived } = options as { prefix?: string; derived?: true };
  const progress = process.stdout.isTTY ? null : createProgressBar(io, type, null);
  for await (const entries of entryPages(client, type, { prefix, derived })) {
    const text = entries.map(({ key, value }) => `${JSON.stringify({ key, value })}\n`).join('');
    io.out(text);
    progress?.add(text.length);
  }
  progress?.end();
}

export function addIndexTransferCommands(index: Command, act: Act): void {
  const typeHelp = `one of ${indexTypes.join(', ')}`;
  index
    .command('import')
    .description('write rows from JSON Lines; bad lines are reported, and the rest is imported')
    .argument('<type>', typeHelp)
    .argument('<file>', 'lines of {"key": ..., "value": {...}}, or - for standard input')
    .action(act(importRows));
  index
    .command('export')
    .description('print rows as JSON Lines')
    .argument('<type>', typeHelp)
    .option('--prefix <text>', 'only keys that start with it')
    .option('--derived', 'include the rows that indexing wrote')
    .action(act(exportRows));
}
