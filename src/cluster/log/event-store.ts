/**
 * This node's local history of ballots and events, one JSON line each, in rotated files of bounded
 * size. The lines are hash-chained, so that a change or a gap is detected. Events are not fsynced
 * individually: a crash may lose the newest lines, but a number is never reused.
 */
import { constants, promises as fs } from 'node:fs';
import { join } from 'node:path';
import type { Ms } from '#base/brand.ts';
import { AgentError, systemCode } from '#base/error.ts';
import { pause } from '#base/system/deadline.ts';
import { type LoopEntry, recorded } from '#base/system/loop-registry.ts';
import type { Disk } from './disk.ts';
import { createDisk, diskError } from './disk.ts';
import {
  eventLinesOf,
  hashStart,
  type ReadLine,
  readLine,
  type StoredEvent,
  type Waiting,
} from './event-line.ts';

export interface EventStore {
  readonly notes: readonly string[];
  /** The number of the newest event. */
  lastSeq(): number;
  /** The number of the next event; none from here on was ever given. */
  nextSeq(): number;
  /** Appends in memory at once and to the file soon after; answers the event with its number. */
  append(event: Omit<StoredEvent, 'seq'>): StoredEvent;
  /** The events after `afterSeq`, oldest first, at most `limit`. */
  list(afterSeq: number, limit: number): Promise<StoredEvent[]>;
  /** Events that could not be written, and why the last of them could not. */
  lost(): { readonly count: number; readonly reason: string | null };
  /** Resolves when everything appended has been written. */
  flush(): Promise<void>;
  close(): Promise<void>;
}

export interface EventStoreOptions {
  readonly dir: string;
  /** All files together. @default 16 MiB */
  readonly bytesMax?: number;
  /** After a write, later events gather for this long, or until they are read. @default 0 */
  readonly gatherMs?: Ms;
  /** Learns how each write ends. */
  readonly loop?: LoopEntry;
}

const filesMax = 8;
const eventBytesMax = 256 * 1024;
const waitingMax = 10_000;
const batchMax = 256;
/** Numbers reserved ahead, more than any burst needs. A crash leaves a gap of this size. */
const numbersAhead = 4096;

interface File {
  readonly path: string;
  readonly firstSeq: number;
  bytes: number;
}

const pathOf = (dir: string, firstSeq: number): string =>
  join(dir, `events-${String(firstSeq).padStart(12, '0')}.jsonl`);

interface Found {
  readonly files: File[];
  readonly lastSeq: number;
  readonly lastHash: string;
  readonly notes: string[];
}

/** Null if the disk cannot read the file. Its numbers are recorded elsewhere and never reused. */
async function textOf(path: string): Promise<string | null> {
  try {
    return await fs.readFile(path, 'utf8');
  } catch (thrown) {
    if (systemCode(thrown) === 'EIO') return null;
    throw thrown;
  }
}

/**
 * Reads what is there. A torn last line is cut; a line that was changed elsewhere stays where it is
 * and is noted.
 */
async function findFiles(dir: string): Promise<Found> {
  const files: File[] = [];
  const notes: string[] = [];
  let lastSeq = 0;
  let lastHash = hashStart;
  let previous: string | null = null;
  const names = (await fs.readdir(dir))
    .filter((name) => /^events-\d{12}\.jsonl$/.test(name))
    .sort();
  for (const name of names) {
    const path = join(dir, name);
    const text = await textOf(path);
    if (text === null) {
      notes.push(`${path}: the disk can't read it`);
      previous = null;
      continue;
    }
    let at = 0;
    for (let end = text.indexOf('\n'); end >= 0; end = text.indexOf('\n', at)) {
      const read: ReadLine | null = readLine(text.slice(at, end), previous);
      if (read === null || !read.chained) notes.push(`${path}: changed at character ${at}`);
      previous = read?.hash ?? null;
      lastSeq = read?.event.seq ?? lastSeq;
      lastHash = read?.hash ?? lastHash;
      at = end + 1;
    }
    const bytes = Buffer.byteLength(text.slice(0, at));
    if (at < text.length) {
      const torn = Buffer.byteLength(text) - bytes;
      notes.push(`${path}: a torn last line of ${torn} bytes was cut at offset ${bytes}`);
      await fs.truncate(path, bytes);
    }
    files.push({ path, firstSeq: Number(name.slice(7, 19)), bytes });
  }
  return { files, lastSeq, lastHash, notes };
}

async function readEvents(file: File, afterSeq: number, limit: number): Promise<StoredEvent[]> {
  const found: StoredEvent[] = [];
  for (const line of (await fs.readFile(file.path, 'utf8')).split('\n')) {
    if (found.length >= limit) break;
    // A paging reader passes each line many times, so check the number before parsing.
    if (Number(/^\{"seq":(\d+)/.exec(line)?.[1] ?? 0) <= afterSeq) continue;
    const read = readLine(line, null);
    if (read !== null) found.push(read.event);
  }
  return found;
}

const digits = 16;

interface EventNumbers {
  /** Numbers up to here may have been given by an earlier run; 0: none. */
  readonly given: number;
  /** Durable when it resolves. Writes in place, so it needs no free space. */
  write(limit: number): Promise<void>;
  close(): Promise<void>;
}

/**
 * Persists an upper bound on the event numbers in use. Subscribers see an event before it is on
 * disk, so a crash may lose it, and its number must not be reused. A limit is therefore durable
 * before numbers up to it are assigned, and after a crash numbering continues above it. After a
 * clean shutdown the limit is the last number, so there is no gap.
 */
export async function openEventNumbers(
  dir: string,
  disk: Pick<Disk, 'syncDir'>,
): Promise<EventNumbers> {
  const { O_RDWR, O_CREAT } = constants;
  const file = await fs.open(join(dir, 'numbers'), O_RDWR | O_CREAT, 0o600);
  const bytes = Buffer.alloc(digits);
  // Numbering then goes on from the last stored event, and the next write replaces the sector.
  const { bytesRead } = await file.read(bytes, 0, digits, 0).catch(() => ({ bytesRead: 0 }));
  const text = bytes.toString('latin1', 0, bytesRead);
  /** Whether the file's name is durable; an earlier run may have ended before it was. */
  let named = false;
  return {
    given: /^\d{16}$/.test(text) ? Number(text) : 0,
    write: async (limit) => {
      await file.write(`${String(limit).padStart(digits, '0')}\n`, 0);
      await file.datasync();
      if (!named) await disk.syncDir(dir);
      named = true;
    },
    close: () => file.close(),
  };
}

/** Opens the history in `dir`. */
export async function openEventStore(options: EventStoreOptions): Promise<EventStore> {
  const { dir, gatherMs = 0, loop } = options;
  const fileBytesMax = Math.ceil((options.bytesMax ?? 16 * 1024 * 1024) / filesMax);
  const disk = createDisk();
  await disk.makeDir(dir);
  const { files, notes, ...end } = await findFiles(dir);
  const numbers = await openEventNumbers(dir, disk);
  let { lastSeq, lastHash } = end;
  let nextSeq = Math.max(lastSeq, numbers.given) + 1;
  let waiting: Waiting[] = [];
  let writing: Promise<void> | null = null;
  let flushing = new AbortController();
  let lostCount = 0;
  let lostReason: string | null = null;
  let closed = false;
  /** A file that may end with half a line, since a write into it failed. */
  let torn: File | null = null;
  let numbersMax = 0;

  const lose = (count: number, reason: string) => {
    lostCount += count;
    lostReason = reason;
  };

  /** The history must not stop the agent: events that cannot be written are dropped and counted. */
  const losing = async (count: number, work: () => Promise<void>) => {
    try {
      await work();
    } catch (thrown) {
      lose(count, diskError(thrown, 'events were not written').message);
    }
  };

  /** Takes away what a failed write may have left. */
  const cutBack = async () => {
    if (torn === null) return;
    if (files.includes(torn)) await fs.truncate(torn.path, torn.bytes);
    else await fs.rm(torn.path, { force: true });
    torn = null;
  };

  const setNumbersAside = async () => {
    const wanted = nextSeq - 1 + numbersAhead;
    if (wanted - numbersMax < numbersAhead / 2) return;
    await numbers.write(wanted);
    numbersMax = wanted;
  };

  const writeOnce = async (batch: readonly Waiting[]) => {
    const first = batch[0];
    if (first === undefined) return;
    await setNumbersAside();
    await cutBack();
    const last = files.at(-1);
    const full = last === undefined || last.bytes >= fileBytesMax;
    const file = full ? { path: pathOf(dir, first.seq), firstSeq: first.seq, bytes: 0 } : last;
    const { text, hash } = eventLinesOf(batch, lastHash);
    torn = file;
    await fs.appendFile(file.path, text, { mode: 0o600 });
    torn = null;
    lastHash = hash;
    file.bytes += Buffer.byteLength(text);
    if (full) files.push(file);
    while (files.length > filesMax) {
      const oldest = files.shift();
      if (oldest !== undefined) await fs.rm(oldest.path, { force: true });
    }
  };

  const drain = async () => {
    if (flushing.signal.aborted) flushing = new AbortController();
    while (waiting.length > 0) {
      const batch = waiting.splice(0, batchMax);
      const write = (): Promise<void> => writeOnce(batch);
      await losing(batch.length, () => (loop ? recorded(loop, write) : write()));
      if (gatherMs > 0 && waiting.length < batchMax) await pause(gatherMs, flushing.signal);
    }
    writing = null;
  };

  const append: EventStore['append'] = (input) => {
    if (closed) throw new AgentError('stopped', 'the event store is closed');
    const { at, type, data } = input;
    const event: StoredEvent = { seq: nextSeq, at, type, data };
    const body = JSON.stringify(event);
    if (body.length > eventBytesMax)
      throw new AgentError('too-large', `an event of ${body.length} bytes`);
    lastSeq = event.seq;
    nextSeq += 1;
    if (waiting.length >= waitingMax) lose(1, `${waitingMax} events wait to be written`);
    else waiting.push({ seq: event.seq, body });
    writing ??= drain();
    return event;
  };

  const flush = async () => {
    while (writing !== null) {
      flushing.abort();
      await writing;
    }
  };

  await losing(0, setNumbersAside);
  return {
    notes,
    lastSeq: () => lastSeq,
    nextSeq: () => nextSeq,
    append,
    list: async (afterSeq, limit) => {
      await flush();
      const found: StoredEvent[] = [];
      for (const [i, file] of files.entries()) {
        const next = files[i + 1];
        if (next !== undefined && next.firstSeq <= afterSeq + 1) continue;
        found.push(...(await readEvents(file, afterSeq, limit - found.length)));
        if (found.length >= limit) break;
      }
      return found;
    },
    lost: () => ({ count: lostCount, reason: lostReason }),
    flush,
    close: async () => {
      closed = true;
      await flush();
      waiting = [];
      await losing(0, () => numbers.write(nextSeq - 1));
      await numbers.close();
    },
  };
}
