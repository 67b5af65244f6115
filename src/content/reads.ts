/**
 * Reads UnixFS files and directory trees. Missing or damaged blocks are fetched from providers but
 * not stored, so reading never fills the disk. Inner nodes stay in a bounded cache for the duration
 * of one read. The timeout counts from the last progress.
 */
import { buffer } from 'node:stream/consumers';
import { exporter, type UnixFSEntry } from 'ipfs-unixfs-exporter';
import type { CID } from 'multiformats/cid';
import type { CidText, Ms } from '#base/brand.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import { withDeadline } from '#base/system/deadline.ts';
import { type Allocate, createOwnBuffers, lentBytesMin } from '#base/system/lent-buffers.ts';
import { createSemaphore, type Semaphore } from '#base/system/semaphore.ts';
import type {
  BlockPlace,
  FolderOrder,
  ListedFile,
  PeekedFile,
  ReadTimeout,
  SortedPage,
  Span,
} from './api.ts';
import type { PinTable } from './copies/pin-table.ts';
import { createStallGuard } from './copies/stall-guard.ts';
import type { VerifiedBlocks } from './copies/verified-blocks.ts';
import { type BlockLoader, carOf } from './ipld/car-file.ts';
import {
  asBytes,
  type BlockKey,
  blockKey,
  cidText,
  inlineBytes,
  parseCid,
  rawCode,
  wantedCid,
} from './ipld/cid-text.ts';
import { listedEntriesMax, readNames } from './ipld/entry-path.ts';
import { fileBytes, sizeOf } from './ipld/file-bytes.ts';
import { type Source, sourceOf } from './ipld/folder-entries.ts';
import type { NodeSource } from './ipld/folder-nodes.ts';
import { fileListing, listFolder, type OnPage } from './ipld/list-tree.ts';
import { createPace } from './ipld/pace.ts';
import { readAhead } from './ipld/read-ahead.ts';
import { createReadMemory, type ReadMemory } from './ipld/read-memory.ts';
import { loadEntry, readError, resolvePath } from './ipld/resolve-path.ts';
import { createSortedFolders, type SortedFolders } from './ipld/sorted-folders.ts';
import type { BlockStore } from './stores/block-store.ts';
import type { LocalBlocks } from './stores/embedded/local-blocks.ts';
import { peekRows } from './stores/embedded/peek-rows.ts';
import type { BlockExchange } from './transfer/block-exchange.ts';
import type { FetchSession } from './transfer/lookups.ts';

/** Each read has a cache of its own. */
const nodeBytesMax = 1024 * 1024;
const peekBytesMax = 256 * 1024;
const filesAheadMax = 128;
const filesAheadBytesMax = 8 * 1024 * 1024;
const smallListingMax = 5000;
const timeoutMsDefault: Ms = 60_000;
const sortingMsMax: Ms = 120_000;
const listingMsMax: Ms = 3_600_000;

export interface FilePart {
  readonly cid: CidText;
  readonly path: string;
  /** The whole file if not given. */
  readonly span?: Span | undefined;
}

/** What all reads of an engine share. */
interface SharedByReads {
  /** One progress callback per waiting read. Reads share the link, so any block resets all. */
  readonly waiting: Set<() => void>;
  readonly memory: ReadMemory;
  readonly largeListings: Semaphore;
  readonly sortedFolders: SortedFolders;
}

export const createSharedByReads = (): SharedByReads => ({
  waiting: new Set(),
  memory: createReadMemory(),
  largeListings: createSemaphore(1),
  sortedFolders: createSortedFolders(),
});

export interface ReadDeps extends SharedByReads {
  readonly store: BlockStore;
  readonly verifiedBlocks: VerifiedBlocks;
  readonly exchange: BlockExchange;
}

export interface ReadOptions extends ReadTimeout {
  readonly signal: AbortSignal;
  /** Gives the buffers for stored blocks. The read keeps no reference to them. */
  readonly allocate?: Allocate;
}

/** Loads the blocks of one read, from here or from a provider. `root` may be a part of `pin`. */
export function createLoader(
  { store, verifiedBlocks, exchange, waiting }: ReadDeps,
  root: CID,
  options: ReadOptions,
  pin: CID = root,
): BlockLoader {
  const nodes = new Map<BlockKey, Uint8Array>();
  const pace = createPace(options.signal);
  let nodeBytes = 0;
  let session: Promise<FetchSession> | null = null;

  async function fetchAway(cid: CID, bytesHint: number | null): Promise<Uint8Array> {
    const text = cidText(cid);
    const { timeoutMs = timeoutMsDefault } = options;
    const { controller, moved, end } = createStallGuard(text, timeoutMs, options.signal);
    const { signal } = controller;
    waiting.add(moved);
    try {
      const first = store.has(blockKey(root)) ? cid : root;
      session ??= exchange.lookup(first, signal, pin);
      const how = { bytesHint, isRead: true, signal };
      const bytes = await exchange.fetch(await session, cid, how);
      for (const notify of waiting) notify();
      return bytes;
    } catch (thrown) {
      session = null;
      if (!signal.aborted || options.signal.aborted) throw thrown;
      const waitedMs = Math.round(timeoutMs);
      const late = `block ${text} did not arrive, nor any other, for ${waitedMs} ms`;
      throw new AgentError('unavailable', late, { cause: thrown });
    } finally {
      waiting.delete(moved);
      end();
    }
  }

  return async function load(cid: CID, bytesHint = null): Promise<Uint8Array> {
    await pace();
    const key = blockKey(cid);
    const here = inlineBytes(cid) ?? (await verifiedBlocks.read(key, options.allocate));
    if (here !== null) return here;
    const known = nodes.get(key);
    if (known !== undefined) return known;
    const bytes = await fetchAway(cid, bytesHint);
    if (cid.code !== rawCode && nodeBytes + bytes.length <= nodeBytesMax) {
      nodes.set(key, bytes);
      nodeBytes += bytes.length;
    }
    return bytes;
  };
}

/** One block of the pin `root`; without a root, only a block that a local pin needs. */
export async function readBlock(
  deps: ReadDeps & { readonly table: Pick<PinTable, 'refers' | 'find'> },
  where: BlockPlace,
  options: ReadOptions,
): Promise<Uint8Array> {
  const cid = parseCid(where.cid, 'cid');
  if (where.root !== null)
    return createLoader(deps, cid, options, wantedCid(where.root) ?? cid)(cid);
  const key = blockKey(cid);
  // A root here that the cluster does not pin is about to be unpinned.
  const isInner = deps.table.refers(key) && deps.table.find(cidText(cid)) === null;
  const bytes = isInner ? await deps.verifiedBlocks.read(key, options.allocate) : null;
  if (bytes === null) throw new AgentError('not-found', `no pin here has block ${where.cid}`);
  return bytes;
}

/** See `ContentReads.sortedPage`. */
export function readSortedPage(
  deps: Parameters<typeof readBlock>[0] & { readonly local: LocalBlocks | null },
  folder: BlockPlace,
  order: FolderOrder,
  options: ReadOptions,
): Promise<SortedPage> {
  const top = parseCid(folder.cid, 'cid');
  const sort = (signal: AbortSignal): Promise<SortedPage> => {
    const how = { ...options, signal };
    const loadPinned: BlockLoader = async (cid) =>
      inlineBytes(cid) ?? readBlock(deps, { cid: cidText(cid), root: null }, how);
    const source: NodeSource =
      folder.root === null
        ? { load: loadPinned }
        : {
            load: createLoader(deps, top, how, wantedCid(folder.root) ?? top),
            peek: (keys) => peekRows(deps.local, keys),
          };
    return deps.sortedFolders.page(top, order, source, signal).catch((thrown: unknown) => {
      throw readError(thrown, folder.cid);
    });
  };
  return withDeadline(sortingMsMax, `sorting ${folder.cid}`, sort, options.signal);
}

/** The whole DAG as a CAR stream. */
export function readDagAsCar(deps: ReadDeps, cid: CidText, options: ReadOptions) {
  const root = parseCid(cid, 'cid');
  return carOf([root], (one) => createLoader(deps, one, options), undefined, deps.memory);
}

/** Streams the DAGs of these pins as one CAR. An unavailable DAG may be included in part. */
export function exportCar(deps: ReadDeps, cids: readonly CidText[], options: ReadOptions) {
  const roots = cids.flatMap((cid) => wantedCid(cid) ?? []);
  const goesOn = () => !options.signal.aborted;
  return carOf(roots, (root) => createLoader(deps, root, options), goesOn, deps.memory);
}

interface Opened {
  readonly cid: CID;
  readonly entry: UnixFSEntry;
  readonly source: Source;
  readonly load: (cid: CID) => Promise<UnixFSEntry>;
  /** For error messages. */
  readonly shown: string;
}

async function entryAt(
  deps: ReadDeps,
  where: { cid: CidText; path: string },
  options: ReadOptions,
  loader?: BlockLoader,
): Promise<Opened> {
  const root = parseCid(where.cid, 'cid');
  const names = readNames(where.path);
  const shown = [where.cid, ...names].join('/');
  const loadAny = loader ?? createLoader(deps, root, options);
  const load: BlockLoader = (cid) => loadAny(cid.toV1());
  const source = sourceOf(load);
  try {
    const cid = await resolvePath(root, names, load);
    // The exporter would copy a raw block.
    const loadPart = (part: CID): Promise<UnixFSEntry> =>
      part.code === rawCode ? loadEntry(part, load) : exporter(part, source);
    return { cid, entry: await loadPart(asBytes(cid)), source, load: loadPart, shown };
  } catch (thrown) {
    throw readError(thrown, shown);
  }
}

async function* bytesOf(
  deps: ReadDeps,
  { entry, load, shown }: Opened,
  span: Span | undefined,
): AsyncGenerator<Uint8Array> {
  if (entry.type === 'directory')
    throw new AgentError('bad-request', `${shown} is a directory; list it and read its files`);
  if (entry.type === 'object')
    throw new AgentError('bad-request', `${shown} is not a file; get it as a CAR`);
  const { offset: start, length } = span ?? { offset: 0, length: sizeOf(entry) };
  const share = deps.memory.share();
  try {
    yield* fileBytes(entry, { start, end: start + length }, load, share);
  } catch (thrown) {
    throw readError(thrown, shown);
  } finally {
    share.close();
  }
}

/** Links refer to the buffer of their block, and an inline block to that of its parent. */
function leafBytesOf(entry: UnixFSEntry): Uint8Array | undefined {
  if (inlineBytes(entry.cid) !== null) return undefined;
  if (entry.type === 'raw') return entry.node;
  return entry.type === 'file' && entry.node.Links.length === 0 ? entry.unixfs.data : undefined;
}

/** Frees the buffer of a piece that fills at most half of it, and returns a copy instead. */
function trimmed(piece: Uint8Array): Uint8Array {
  if (2 * piece.length > piece.buffer.byteLength) return piece;
  const copy = new Uint8Array(piece);
  (piece.buffer as ArrayBuffer).transfer(0);
  return copy;
}

/**
 * The file's bytes in order. A directory is refused with `bad-request`. The buffer of each piece
 * belongs to the caller. That of a large leaf is not a copy, so a read that waits holds no other.
 */
export async function* readFile(
  deps: ReadDeps,
  where: FilePart,
  options: ReadOptions,
): AsyncGenerator<Uint8Array> {
  const { allocate, own } = createOwnBuffers(options.allocate);
  const loadBlock = createLoader(deps, parseCid(where.cid, 'cid'), { ...options, allocate });
  const opened = await entryAt(deps, where, options, (cid) => loadBlock(cid).then(own));
  const leafBuffers = new WeakSet<ArrayBufferLike>();

  function noteLeaf(entry: UnixFSEntry): UnixFSEntry {
    const bytes = leafBytesOf(entry);
    if (bytes !== undefined) leafBuffers.add(bytes.buffer);
    return entry;
  }

  noteLeaf(opened.entry);
  const load: Opened['load'] = (cid) => opened.load(cid).then(noteLeaf);
  for await (const piece of bytesOf(deps, { ...opened, load }, where.span)) {
    const isOwn = piece.length >= lentBytesMin && leafBuffers.has(piece.buffer);
    yield isOwn ? trimmed(piece) : new Uint8Array(piece);
  }
}

/** See `ContentReads.peek`. */
export async function peekFile(
  deps: ReadDeps,
  where: { cid: CidText; path: string },
  options: ReadOptions,
): Promise<PeekedFile | null> {
  const root = parseCid(where.cid, 'cid');
  if (root.code === rawCode && where.path === '') {
    const block = await createLoader(deps, root, options)(root);
    const file = { path: '', type: 'file', bytes: block.length } as const;
    // A view would take its whole buffer to the other thread.
    return { file, content: block.length <= peekBytesMax ? new Uint8Array(block) : null };
  }
  const opened = await entryAt(deps, where, options);
  if (opened.entry.type === 'directory' || opened.entry.type === 'object') return null;
  const file = { ...fileListing('', opened.entry), cid: cidText(opened.cid) };
  if (file.bytes > peekBytesMax) return { file, content: null };
  return { file, content: new Uint8Array(await buffer(bytesOf(deps, opened, undefined))) };
}

/** Each file in one piece. A listed size may be a false claim, so it also bounds the read. */
export async function* readEach(
  deps: ReadDeps,
  files: readonly ListedFile[],
  options: ReadOptions,
): AsyncGenerator<Uint8Array> {
  const [first] = files;
  if (first === undefined) return;
  // The holders of one file probably have them all.
  const load = createLoader(deps, parseCid(first.cid, 'cid'), options);

  async function readDag({ cid, bytes }: ListedFile): Promise<Uint8Array> {
    const opened = await entryAt(deps, { cid, path: '' }, options, load);
    return buffer(bytesOf(deps, opened, { offset: 0, length: bytes + 1 }));
  }

  async function read(file: ListedFile): Promise<Uint8Array> {
    const { cid, bytes } = file;
    const root = parseCid(cid, 'cid');
    const whole = await (root.code === rawCode ? load(root, bytes) : readDag(file));
    if (whole.length === bytes) return whole;
    throw new AgentError('bad-request', `${cid} does not have the ${bytes} bytes listed for it`);
  }

  const limits = { itemsMax: filesAheadMax, bytesMax: filesAheadBytesMax };
  const how = { read, bytesOf: ({ bytes }: ListedFile) => bytes, ...limits };
  for await (const [, whole] of readAhead(files, { ...how, share: deps.memory.share() }))
    yield whole;
}

/**
 * Everything below, depth first, with paths relative to `where`; a file lists itself as ''. Large
 * listings take turns, because each keeps its folders in memory.
 */
export async function listTree(
  deps: ReadDeps,
  where: { cid: CidText; path: string },
  options: ReadOptions,
  onPage: OnPage,
): Promise<void> {
  const list = async (signal: AbortSignal): Promise<void> => {
    const { entry, source, shown } = await entryAt(deps, where, { ...options, signal });
    if (entry.type !== 'directory') return onPage([fileListing('', entry)]);
    const load = (cid: CID): Promise<UnixFSEntry> => exporter(asBytes(cid), source);
    const tree = {
      store: deps.store,
      memory: deps.memory,
      source,
      load,
      onPage,
      pace: createPace(signal),
    };
    return listFolder(entry, tree, smallListingMax)
      .catch((thrown: unknown) => {
        if (asAgentError(thrown).code !== 'too-large') throw thrown;
        return deps.largeListings.run(() => listFolder(entry, tree, listedEntriesMax), signal);
      })
      .catch((thrown: unknown) => {
        throw readError(thrown, shown);
      });
  };
  return withDeadline(listingMsMax, `the listing of ${where.cid}`, list, options.signal);
}
