/** `pin import`: streams a list of pins to the agent in batches, and reports its bad lines. */

import { createReadStream } from 'node:fs';
import { legacyHookDecode } from '@exodus/bytes/encoding-lite.js';
import { AgentError, systemCode } from '#base/error.ts';
import { peek, unpacked } from '#base/system/byte-streams.ts';
import { savedTextOf } from '#base/system/saved-text.ts';
import { systemReason } from '#base/system-reason.ts';
import { plural } from '#base/words.ts';
import type { Context } from './command.ts';
import { ExitError } from './exit-code.ts';
import { linesOf } from './lines.ts';
import { documentItems, isDocument } from './pin-lists/document.ts';
import { canonicalOf, type Item, itemOf, type ListedPin, readPinLine } from './pin-lists/entry.ts';
import { headerIn, tableItems } from './pin-lists/table.ts';
import { clean } from './table.ts';

const batchPinsMax = 1000;
/** Half of the largest request body and log entry. */
const batchBytesMax = 512 * 1024;
const badKeptMax = 1000;
/** After this many bad lines without a good one, the input is taken for something else. */
const badAtStartMax = 100;
/** How often progress is printed when standard error is no terminal. */
const tellEveryMs = 5000;

const lineBytesMax = 100_000;
const startBytes = 16 * 1024;
/** The comments or Markdown fence above the list. `#,CID` is a header. */
const preamble = /^(\s*(#(?! ?[,;|\t].*(cid|hash|content ?id))|\/\/|```).*[\r\n])*/i;
const closingFence = /[\r\n]```\s*$/;
/** The start of an xlsx, ods or xls file. */
const workbook =
  /^PK.{28,}(\[Content_Types\]\.xml|xl\/|opendocument\.spreadsheet)|^\xd0\xcf.\xe0\xa1\xb1/s;
const lineEndsOf = (text: string): string => text.replace(/[^\r\n]/g, '');

async function* withoutPreamble(text: AsyncIterable<string> | string[]): AsyncGenerator<string> {
  let isFirst = true;
  let isFenced = false;
  for await (const chunk of text) {
    isFenced ||= isFirst && preamble.exec(chunk)?.[0].includes('```') === true;
    const rest = isFirst ? chunk.replace(preamble, lineEndsOf) : chunk;
    yield isFenced ? rest.replace(closingFence, lineEndsOf) : rest;
    isFirst = false;
  }
}

async function* unlessWorkbook(source: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const { head, all } = await peek(source, 512);
  if (!workbook.test(head.toString('latin1', 0, startBytes))) return yield* all;
  for await (const _ of all) break; // closes the source
  throw new AgentError('bad-request', 'the input is a workbook; save its sheet as CSV UTF-8');
}

/** Tells the format of a list of pins from its start, and reads it in bounded memory. */
export async function* pinItems(source: AsyncIterable<Uint8Array>): AsyncGenerator<Item> {
  const { head, all } = await peek(unpacked(unlessWorkbook(source)), startBytes);
  let start = '';
  for await (const chunk of withoutPreamble([`${legacyHookDecode(head)}\n`])) start += chunk;
  if (isDocument(start)) return yield* documentItems(withoutPreamble(savedTextOf(all)));
  const header = /^\s*\{/.test(start) ? null : headerIn(start);
  if (header !== null) return yield* tableItems(withoutPreamble(savedTextOf(all)), header);
  for await (const { number: line, text, error } of linesOf(all, lineBytesMax))
    yield error === null ? itemOf(line, () => readPinLine(text, Date.now())) : { line, error };
}

async function* fileBytes(path: string): AsyncGenerator<Uint8Array> {
  try {
    yield* createReadStream(path);
  } catch (cause) {
    const exit = systemCode(cause) === 'ENOENT' ? 'not found' : 'failure';
    throw new ExitError(exit, `${path}: ${systemReason(cause)}`, { cause });
  }
}

async function sourceOf({
  client,
  args: [path],
  options,
}: Context): Promise<AsyncIterable<Uint8Array>> {
  if ((path === undefined) !== (options.fromKubo === true))
    throw new ExitError('usage', 'give one of: a file, - for standard input, or --from-kubo');
  if (path === undefined) return (await client.listKuboPins()).body;
  return path === '-' ? process.stdin : fileBytes(path);
}

export async function importPins(context: Context): Promise<void> {
  const { client, io, options, print } = context;
  const { min, max } = options as Pick<ListedPin, 'min' | 'max'>;
  if (min !== undefined && max !== undefined && min > max)
    throw new ExitError('usage', `--min ${min} is above --max ${max}`);
  const copies = min === undefined && max === undefined ? {} : { min, max };
  const counts = { pinned: 0, skipped: 0, bad: 0, partial: 0 };
  const errors: { line: number; detail: string }[] = [];
  const batch = new Map<string, { line: number; pin: ListedPin }>();
  const erase = io.watched ? '\r\x1b[K' : '';
  let batchBytes = 0;
  let isEmpty = true;
  let toldMs = performance.now();

  const tell = (line: number, text: string): void =>
    io.err(`${erase}bellwether: line ${line}: ${clean(text)}\n`);

  function refuse(line: number, detail: string): void {
    if (counts.bad++ < badKeptMax) errors.push({ line, detail });
    tell(line, detail);
  }

  async function send(): Promise<void> {
    const items = [...batch.values()];
    batch.clear();
    batchBytes = 0;
    if (items.length === 0) return;
    const body = { pin: items.map(({ pin }) => ({ ...pin, ...copies })) };
    const { results } = await client.batchPins({ body });
    for (const [i, { line }] of items.entries())
      if (results[i]?.ok) counts.pinned += 1;
      else refuse(line, results[i]?.detail ?? 'the agent gave no result');
    if (!io.watched && performance.now() - toldMs < tellEveryMs) return;
    toldMs = performance.now();
    io.err(`${erase}${plural(counts.pinned, 'pin')} imported${io.watched ? '' : '\n'}`);
  }

  function read(item: Item): ListedPin | null {
    isEmpty &&= 'pin' in item && item.pin === 'blank';
    if ('error' in item) refuse(item.line, item.error);
    else if ('note' in item) tell(item.line, item.note);
    else if (item.pin === 'skipped') counts.skipped += 1;
    else if (item.pin !== 'blank') return withoutLeftOut(item.line, item.pin);
    return null;
  }

  function withoutLeftOut(line: number, { leftOut, ...pin }: ListedPin): ListedPin {
    if (leftOut === undefined) return pin;
    counts.partial += 1;
    tell(line, `${pin.cid} is imported without ${leftOut.join(' and ')}`);
    return pin;
  }

  try {
    for await (const item of pinItems(await sourceOf(context))) {
      const { line } = item;
      const pin = read(item);
      if (counts.bad >= badAtStartMax && counts.pinned + counts.skipped + batch.size === 0)
        throw new ExitError(
          'usage',
          `the first ${counts.bad} lines are bad; this is no list of pins`,
        );
      if (pin === null) continue;
      const cid = canonicalOf(pin.cid);
      const earlier = batch.get(cid);
      if (earlier !== undefined) counts.skipped += 1;
      // A later line for the same CID changes only the fields that it has.
      const fields = Object.entries(pin).filter(([, value]) => value !== undefined);
      batch.set(cid, {
        line,
        pin: { ...earlier?.pin, ...Object.fromEntries(fields), cid: pin.cid },
      });
      batchBytes += Buffer.byteLength(JSON.stringify(pin)) + 200;
      if (batch.size >= batchPinsMax || batchBytes >= batchBytesMax) await send();
    }
    await send();
  } catch (thrown) {
    if (counts.pinned > 0)
      io.err(
        `${erase}bellwether: stopped after ${plural(counts.pinned, 'pin')}; ` +
          `it is safe to run this again\n`,
      );
    throw thrown;
  }
  io.err(erase);
  if (isEmpty && options.fromKubo !== true)
    throw new ExitError('usage', 'the input has no pins; did the command that writes it fail?');
  const { pinned, skipped, bad, partial } = counts;
  const lacking = partial === 0 ? '' : ` (${partial} without a name or label)`;
  const imported = `${plural(pinned, 'pin')} imported${lacking}`;
  print(
    { ...counts, errors },
    () => `${imported}, ${plural(skipped, 'line')} skipped, ${bad} bad\n`,
  );
  if (bad > 0)
    throw new ExitError('failure', `${plural(bad, 'line was', 'lines were')} not imported`);
}
