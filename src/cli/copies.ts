/**
 * The agent answers a write once its content has its copies. This file passes `--wait` and
 * `--no-wait` on, shows the progress of a long wait, and says when the cluster is too small.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type {
  AddedContent,
  Client,
  FreshPin,
  InputOf,
  Pin,
  PinWritten,
} from '#api/client/index.ts';
import { AgentError, withoutCode } from '#base/error.ts';
import { everywhereMax } from '#base/wire/files/pin-rule.ts';
import { supports } from '#base/wire/releases.ts';
import { listOf, plural } from '#base/words.ts';
import { asMissing, type Missing } from './client/failure.ts';
import { askUntil } from './client/poll.ts';
import type { Context } from './command.ts';
import { ExitError } from './exit-code.ts';
import { progressColumns } from './progress.ts';
import { clean, sizeOf } from './table.ts';
import { shortenMiddle, wrapText } from './terminal.ts';

const tellEveryMs = 1000;
/** A log gets no lines of progress from a shorter wait, unless `--wait` asks for them. */
const quietMs = 10_000;
/** For `--wait` without a value, on an agent of release 0.7. */
const pollMsDefault = 3_600_000;

export const wantedText = ({ min, max }: Pick<Pin, 'min' | 'max'>): string =>
  min === max ? `${min}` : `${min} to ${max === everywhereMax ? 'all' : max}`;

/** `3 (2 to 3 wanted)`: the verified copies, or `?` while no leader knows. */
export const copiesText = (pin: Pin): string =>
  `${pin.verified ?? (pin.checking ? 'checking' : '?')} (${wantedText(pin)} wanted)`;

export const verifiedText = (verified: number): string =>
  `${plural(verified, 'copy', 'copies')} verified`;

/** The end of the line that reports a write. */
export function outcomeText({ verified, queued }: Pick<PinWritten, 'verified' | 'queued'>): string {
  if (queued) return ', queued';
  return typeof verified === 'number' ? `, ${verifiedText(verified)}` : '';
}

/** A pin or a not-found problem, each with the applied index of the answering node. */
type PinAnswer = FreshPin | Missing;

/** The pin as of log entry `index`; null if this node has not applied that entry yet. */
export async function pinSince(
  client: Client,
  { cid, index }: Pick<AddedContent, 'cid' | 'index'>,
): Promise<PinAnswer | null> {
  const now = await client.getPin({ cid }).catch(asMissing);
  return now.appliedIndex < index ? null : now;
}

/** Whether the pin has its minimum of verified copies. */
export const hasCopies = ({ verified, min }: Pin): boolean => verified !== null && verified >= min;

/** Why a copy does not arrive, or null. */
function obstacleOf({ copies }: Pin): string | null {
  const stuck = copies.find(({ status }) => status?.lastError && status.state !== 'pinned');
  return stuck?.status?.lastError ? `${stuck.node}: ${withoutCode(stuck.status.lastError)}` : null;
}

/** For a command that was given `--min`. Says nothing if the members are not known. */
export async function warnOfTooFewNodes({ client, io }: Context, min: number): Promise<void> {
  const answer = await client.listMembers().catch(() => null);
  if (answer === null) return;
  const storing = answer.members.filter(
    ({ role, draining }) => (role === 'master' || role === 'worker') && !draining,
  );
  const down = storing.filter(({ state }) => state === 'failed' || state === 'left');
  const holders = storing.length - down.length;
  if (holders >= min) return;
  const names = clean(listOf(down.map(({ name }) => name)));
  const absent = down.length === 0 ? '' : ` (down: ${names})`;
  const nodes = plural(min, 'master or worker', 'masters or workers');
  const need = `${plural(min, 'copy needs', 'copies need')} ${nodes}`;
  const text = `${need}, and the cluster has ${holders} in service${absent}`;
  io.err(wrapText(`bellwether: ${text}; add a machine, or lower --min\n`));
}

function progressText(pin: Pin): string {
  const copies = pin.copies.map(({ node, status }) => {
    if (status?.state !== 'fetching')
      return `${node} ${status?.source ?? status?.state ?? 'queued'}`;
    const total = status.bytesTotal === null ? '' : ` of ${sizeOf(status.bytesTotal)}`;
    return `${node} ${sizeOf(status.bytesDone)}${total}`;
  });
  return clean([`verified copies: ${copiesText(pin)}`, ...copies].join(', '));
}

/** Finds the pin whose copies the agent waits for; null while that is not known. */
export type FindPin = (signal: AbortSignal) => Promise<Pin | null>;

export const pinOfCid =
  (client: Client, cid: string): FindPin =>
  (signal) =>
    client.getPin({ cid }, { signal });

/** One line on a terminal, and else a line for each change. */
async function showProgress({ io, options }: Context, find: FindPin, signal: AbortSignal) {
  const erase = io.watched ? '\r\x1b[K' : '';
  const told = { text: '', obstacle: '' };
  const isOver = (ms: number): Promise<boolean> => sleep(ms, false, { signal }).catch(() => true);
  const firstMs = io.watched || options.wait ? tellEveryMs : quietMs;
  for (let ms = firstMs; !(await isOver(ms)); ms = tellEveryMs) {
    const pin = await find(signal).catch(() => null);
    if (pin === null || hasCopies(pin) || signal.aborted) continue;
    const isFetched = pin.copies.some(({ status }) => status?.state === 'fetching');
    const obstacle = obstacleOf(pin) ?? (isFetched ? undefined : pin.why) ?? told.obstacle;
    if (obstacle !== told.obstacle) io.err(erase + wrapText(`bellwether: ${clean(obstacle)}\n`));
    const text = progressText(pin);
    if (io.watched) io.err(`${erase}${shortenMiddle(text, progressColumns())}`);
    else if (text !== told.text) io.err(`${text}\n`);
    Object.assign(told, { text, obstacle });
  }
  if (told.text !== '') io.err(erase);
}

export type WaitFields = Pick<InputOf<'putPin'>, 'wait' | 'waitMs'>;

type Written = Pick<AddedContent, 'cid' | 'version' | 'verified'>;

interface Write<T> {
  readonly send: (fields: WaitFields) => Promise<T>;
  readonly find: FindPin;
  /** Stands in for `--wait` or `--no-wait` if neither is given. */
  readonly wait?: boolean | undefined;
}

/** An agent of release 0.7 answers at once, and refuses the fields of the wait. */
async function isAnsweredAtOnce(client: Client): Promise<boolean> {
  const version = (await client.getStatus().catch(() => null))?.node?.version;
  return version !== undefined && !supports(version, 'awaited-writes');
}

async function pollCopies(client: Client, { cid, version }: Written, limitMs: number) {
  const pin = await askUntil<PinAnswer | null>(null, {
    ask: () => pinSince(client, { cid, index: version ?? 0 }),
    done: (now) => now !== null && ('detail' in now || hasCopies(now)),
    limitMs,
  });
  if (pin !== null && 'detail' in pin) throw new AgentError('not-found', pin.detail);
  if (pin !== null && hasCopies(pin)) return pin.verified;
  const count = `${pin?.verified ?? 'no known'} verified copies after ${limitMs / 1000} s`;
  throw new ExitError('not now', `${cid} is pinned, but has ${count}`);
}

/** Sends a write of new content. `verified` is null if nobody has waited for the copies. */
export async function withCopies<T extends Written>(
  context: Context,
  { send, find, wait }: Write<T>,
): Promise<T & { readonly verified: number | null }> {
  const { client, options } = context;
  const asked = (options.wait as boolean | number | undefined) ?? wait;
  const waitMs = typeof asked === 'number' && asked > 0 ? Math.ceil(asked) : undefined;
  const hasFields = asked !== undefined && !(await isAnsweredAtOnce(client));
  const over = new AbortController();
  const shown = showProgress(context, find, over.signal);
  try {
    const done = await send(hasFields ? { wait: Boolean(asked), waitMs } : {});
    if (hasFields || !options.wait) return { ...done, verified: done.verified ?? null };
    return { ...done, verified: await pollCopies(client, done, waitMs ?? pollMsDefault) };
  } finally {
    over.abort();
    await shown;
  }
}
