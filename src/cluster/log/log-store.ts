/**
 * The durable log and hard state of one node, in one folder. Opening it checks the log's owner and
 * reads everything. It then either reports exactly what it found or fails with a specific error.
 * After that, the log writer owns the files. The caller holds the data folder's lock.
 */
import { randomInt } from 'node:crypto';
import { join } from 'node:path';
import { z } from 'zod';
import type { ClusterId, EpochId, PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { firstIssues } from '#base/first-issues.ts';
import { chainStart } from '#base/wire/cluster/entry.ts';
import type { HardState, SnapshotMeta } from '../consensus/api.ts';
import type { LogStore } from './api.ts';
import { createDisk, type Disk, diskError } from './disk.ts';
import {
  emptyHardState,
  type LogEnd,
  noEnd,
  openEndMark,
  parseHardState,
  readEndMark,
  type StoredHardState,
} from './hard-state.ts';
import { type RecoveryInput, recoverLog, settleEnd } from './log-recovery.ts';
import { openLogWriter } from './log-writer.ts';
import { batchHeadBytes } from './record.ts';
import {
  createRedundantFile,
  type FoundRedundantFile,
  openRedundantFile,
} from './redundant-file.ts';
import { createSegment, segmentHeadBytes, segmentName, segmentNumber } from './segment.ts';
import { parseStart, type StoredStart } from './start-position.ts';

export interface LogStoreOptions {
  readonly dir: string;
  readonly clusterId: ClusterId;
  readonly epoch: EpochId;
  /** Peer id of the identity key that this log belongs to. */
  readonly identity: PeerId;
  /** True when the identity key was there before this start: then the log must be there too. */
  readonly mustExist?: boolean;
  /** What a log that isn't there yet begins with. @default nothing */
  readonly seed?: LogSeed;
  /** @default 8 MiB */
  readonly segmentBytes?: number;
  readonly disk?: Disk;
  readonly nowMs?: () => number;
}

const segmentBytesDefault = 8 * 1024 * 1024;
const hardStateName = 'hard-state';
const startName = 'start';

/** The initial state of a new log: empty, or the state of an existing catalog. */
export interface LogSeed {
  readonly meta: SnapshotMeta | null;
  readonly hardState: HardState;
}

const emptySeed: LogSeed = { meta: null, hardState: emptyHardState };

/**
 * The log's header names its owner: cluster, epoch and the peer id of the identity key. Key and log
 * belong together, so a log of another identity, cluster or epoch is refused. The header is written
 * last when a log is created; without it, the log does not exist yet.
 */
export const headerName = 'header';

const headerSchema = z.object({
  format: z.literal(1),
  clusterId: z.string(),
  epoch: z.string(),
  identity: z.string(),
});
type StoreHeader = Readonly<z.infer<typeof headerSchema>>;

export function parseHeader(value: unknown): StoreHeader {
  const parsed = headerSchema.safeParse(value);
  if (!parsed.success)
    throw new AgentError('damaged', `the log's header: ${firstIssues(parsed.error)}`);
  return parsed.data;
}

/** Refuses a log of another identity, cluster or epoch; the text names both sides. */
export function checkStoreHeader(
  found: StoreHeader,
  own: Omit<StoreHeader, 'format'>,
  dir: string,
): void {
  if (found.identity !== own.identity)
    throw new AgentError(
      'damaged',
      `the log in ${dir} belongs to the identity ${found.identity}, but this node's key is ` +
        `${own.identity}: a key and its log belong together`,
    );
  if (found.clusterId !== own.clusterId)
    throw new AgentError(
      'cluster-mismatch',
      `the log in ${dir} belongs to the cluster ${found.clusterId}, not ${own.clusterId}`,
    );
  if (found.epoch !== own.epoch)
    throw new AgentError(
      'epoch-mismatch',
      `the log in ${dir} belongs to the epoch ${found.epoch}, not ${own.epoch}`,
    );
}

/** Makes a log without entries; the header comes last, so an interrupted creation starts over. */
async function createLog(disk: Disk, options: LogStoreOptions, seed: LogSeed): Promise<void> {
  const { dir, clusterId, epoch, identity } = options;
  const bytes = options.segmentBytes ?? segmentBytesDefault;
  const hardState: StoredHardState = { hardState: seed.hardState, end: noEnd };
  const start: StoredStart = { meta: seed.meta, firstSegment: 1 };
  await createRedundantFile({ disk, dir, name: hardStateName }, hardState);
  await createRedundantFile({ disk, dir, name: startName }, start);
  await createSegment(disk, dir, {
    number: 1,
    bytes,
    salt: randomInt(2 ** 32),
    firstSeq: 1,
    link: 0,
    previousEnd: 0,
    baseIndex: seed.meta?.index ?? 0,
    baseHash: seed.meta?.hash ?? chainStart,
  });
  const header: StoreHeader = { format: 1, clusterId, epoch, identity };
  await createRedundantFile({ disk, dir, name: headerName }, header);
  await disk.syncDir(dir);
}

/** Whether a folder without a header holds no more than an interrupted creation. */
async function neverUsed(disk: Disk, dir: string): Promise<boolean> {
  const numbers = (await disk.list(dir)).map(segmentNumber).filter((number) => number !== null);
  if (numbers.length === 0) return true;
  const bytes = await disk.read(join(dir, segmentName(1)));
  const after = bytes?.subarray(segmentHeadBytes, segmentHeadBytes + batchHeadBytes);
  return numbers.length === 1 && after?.every((byte) => byte === 0) === true;
}

async function removeTempFiles(disk: Disk, dir: string): Promise<string[]> {
  const left = (await disk.list(dir)).filter((name) => name.endsWith('.tmp'));
  for (const name of left) await disk.remove(join(dir, name));
  return left.map((name) => `${name}, left by an interrupted write, was removed`);
}

async function openHeader(disk: Disk, options: LogStoreOptions): Promise<readonly string[]> {
  const { dir, identity } = options;
  const location = { disk, dir, name: headerName };
  let found = await openRedundantFile(location, parseHeader);
  if (found === null) {
    if (options.mustExist === true)
      throw new AgentError(
        'damaged',
        `the identity ${identity} exists but its log in ${dir} is missing: they belong together`,
      );
    if (!(await neverUsed(disk, dir)))
      throw new AgentError('damaged', `${join(dir, headerName)}.a and .b are missing`);
    await createLog(disk, options, options.seed ?? emptySeed);
    found = await openRedundantFile(location, parseHeader);
  }
  if (found === null) throw new AgentError('internal', `${dir}: the new log has no header`);
  await found.file.close();
  checkStoreHeader(found.file.value(), options, dir);
  return found.notes;
}

async function requireRedundantFile<T>(
  disk: Disk,
  dir: string,
  name: string,
  parse: (value: unknown) => T,
): Promise<FoundRedundantFile<T>> {
  const found = await openRedundantFile({ disk, dir, name }, parse);
  if (found === null)
    throw new AgentError('damaged', `${join(dir, name)}.a and .b are both missing`);
  return found;
}

interface Closable {
  close(): Promise<void>;
}

const furthest = (a: LogEnd, b: LogEnd): LogEnd => (b.seq > a.seq ? b : a);

async function openFiles(
  disk: Disk,
  options: LogStoreOptions,
  opened: Closable[],
): Promise<LogStore> {
  const { dir, epoch } = options;
  const notes = [...(await removeTempFiles(disk, dir))];
  notes.push(...(await openHeader(disk, options)));
  const hard = await requireRedundantFile(disk, dir, hardStateName, parseHardState);
  opened.push(hard.file);
  const start = await requireRedundantFile(disk, dir, startName, parseStart);
  opened.push(start.file);
  const marked = await readEndMark(disk, dir);
  const { meta, firstSegment } = start.file.value();
  const stored = hard.file.value();
  const recorded = furthest(stored.end, marked.end);
  const input: RecoveryInput = { disk, dir, epoch, start: meta, firstSegment, recorded };
  const log = await recoverLog(input);
  await settleEnd(input, log);
  await hard.file.write({ hardState: stored.hardState, end: log.end });
  if (log.snapshot !== meta) await start.file.write({ meta: log.snapshot, firstSegment });
  const mark = await openEndMark(disk, dir, log.end);
  opened.push(mark);
  const writer = await openLogWriter(
    {
      disk,
      dir,
      hardState: hard.file,
      start: start.file,
      mark,
      nowMs: options.nowMs ?? (() => performance.now()),
    },
    { ...log, segmentBytes: options.segmentBytes ?? segmentBytesDefault },
  );
  if (marked.note !== null && log.end.seq > 0) notes.push(marked.note);
  notes.push(...hard.notes, ...start.notes, ...log.notes);
  const { tornBytes, tornEntries } = log;
  const damage = notes.filter((note) => / is (damaged|missing)$/.test(note));
  const hardStateMended = hard.notes.length > 0;
  let restored = { hardState: stored.hardState, snapshot: log.snapshot, entries: log.entries };
  return {
    report: { tornBytes, tornEntries, hardStateMended, notes, damage },
    get restored() {
      return restored;
    },
    ...writer,
    compact: async (to) => {
      await writer.compact(to);
      // What the log has forgotten must not stay in memory for the life of the process.
      restored = { ...restored, entries: restored.entries.filter(({ index }) => index > to.index) };
    },
  };
}

/** Opens the log of this node, or makes it in a folder that has none. */
export async function openLogStore(options: LogStoreOptions): Promise<LogStore> {
  const disk = options.disk ?? createDisk();
  try {
    await disk.makeDir(options.dir);
    const opened: Closable[] = [];
    try {
      return await openFiles(disk, options, opened);
    } catch (thrown) {
      for (const file of opened) await file.close();
      throw thrown;
    }
  } catch (thrown) {
    throw diskError(thrown, `the log in ${options.dir} can't be opened`);
  }
}
