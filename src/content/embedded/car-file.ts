/**
 * Reads CAR files (versions 1 and 2) and writes them (version 1). An export writes each block of
 * its DAGs once, for a backup or another engine such as kubo. An import verifies the hash of every
 * block and pins a root only if all of its blocks arrived.
 */
import { asyncIterableReader, createDecoder } from '@ipld/car/decoder';
import { CarWriter } from '@ipld/car/writer';
import type { CID } from 'multiformats/cid';
import type { CidText } from '../../base/brand.ts';
import { AgentError, errorText } from '../../base/error.ts';
import { swept } from '../../system/buffer-sweeper.ts';
import {
  type BlockKey,
  blockKey,
  cidText,
  inlineBytes,
  matchesKey,
  parseCid,
  pinnableCid,
  whyUnsupported,
} from '../cid-text.ts';
import type { BlockStore } from './block-store.ts';
import { linksOf, listDag } from './dag.ts';
import type { PinTable } from './pin-table.ts';

/** Keys remembered so that a block goes out once; above it a block may be sent again. */
const seenMax = 1_000_000;

/** Loads the blocks of one root, locally or remotely. Throws if a block is unavailable. */
export type BlockLoader = (cid: CID) => Promise<Uint8Array>;

/**
 * Writes the blocks below `root` that are not in `sent`, then adds them to `sent`. The root is
 * written last, so an engine that has the root has the whole DAG even if the stream broke.
 */
async function putDag(
  writer: Pick<CarWriter, 'put'>,
  root: CID,
  load: BlockLoader,
  sent: Set<BlockKey>,
): Promise<void> {
  const own = new Set<BlockKey>();
  const stack = [root];
  let rootBytes: Uint8Array | null = null;
  for (let cid = stack.pop(); cid !== undefined; cid = stack.pop()) {
    const key = blockKey(cid);
    if (sent.has(key) || own.has(key)) continue;
    if (own.size < seenMax) own.add(key);
    const bytes = await load(cid);
    const links = linksOf(cid, bytes); // throws for a block that no reader would accept
    if (rootBytes === null) rootBytes = bytes;
    else await writer.put({ cid, bytes });
    for (const link of links.reverse()) stack.push(link.cid);
  }
  if (rootBytes !== null) await writer.put({ cid: root, bytes: rootBytes });
  for (const key of own) if (sent.size < seenMax) sent.add(key);
}

/**
 * Streams the DAGs of `roots` in order, each block once. An incomplete DAG ends the stream with its
 * error, unless `goesOn` returns true. The stream then continues with the next root.
 */
export async function* carOf(
  roots: readonly CID[],
  loaderOf: (root: CID) => BlockLoader,
  goesOn: () => boolean = () => false,
): AsyncGenerator<Uint8Array> {
  const { writer, out } = CarWriter.create([...roots]);
  const fill = async (): Promise<void> => {
    try {
      const sent = new Set<BlockKey>();
      for (const root of roots)
        try {
          await putDag(writer, root, loaderOf(root), sent);
        } catch (thrown) {
          if (!goesOn()) throw thrown;
        }
    } finally {
      await writer.close();
    }
  };
  const filled = fill();
  // The error is thrown after the preceding output. Until then nothing awaits the promise.
  filled.catch(() => undefined);
  yield* out;
  await filled;
}

export interface CarStats {
  /** The roots whose DAG is complete in the CAR. */
  readonly roots: readonly CidText[];
  readonly blocks: number;
  readonly bytes: number;
}

/** Maps each received block to the blocks that it links to. */
type Links = Map<BlockKey, readonly BlockKey[]>;

/** Returns a block below `root` that was not received, or null. It skips and extends `whole`. */
function missingBelow(root: CID, links: Links, whole: Set<BlockKey>): BlockKey | null {
  const own = new Set<BlockKey>();
  const stack = [blockKey(root)];
  for (let key = stack.pop(); key !== undefined; key = stack.pop()) {
    if (whole.has(key) || own.has(key)) continue;
    const below = links.get(key);
    if (below === undefined) return key;
    own.add(key);
    for (const link of below) stack.push(link);
  }
  for (const key of own) whole.add(key);
  return null;
}

export type KeepBlock = (key: BlockKey, bytes: Uint8Array, cid: CID) => Promise<void>;

interface CarRules {
  /** Limit on the header and on each block, checked before they are buffered. */
  readonly sectionBytesMax: number;
  readonly blocksMax: number;
  readonly checkRoots: (roots: readonly CID[]) => void;
  readonly refuse: (why: string, cause?: unknown) => AgentError;
}

/** Reads a CAR to its end and passes each verified block to `keep` once. */
async function scanCar(source: AsyncIterable<Uint8Array>, keep: KeepBlock, rules: CarRules) {
  const { sectionBytesMax, blocksMax, refuse } = rules;
  const links: Links = new Map();
  let bytes = 0;

  async function take(cid: CID, data: Uint8Array): Promise<void> {
    const key = blockKey(cid);
    const why = whyUnsupported(cid);
    if (why !== null) throw refuse(`block ${cidText(cid)} ${why}`);
    if (!(await matchesKey(key, data)))
      throw refuse(`block ${cidText(cid)} does not match its hash`);
    const below = linksOf(cid, data).map((link) => blockKey(link.cid));
    const known = links.get(key);
    // The same bytes may come twice: as a raw block, and under a codec that has links.
    if (below.length >= (known?.length ?? 0)) links.set(key, below);
    if (known !== undefined) return;
    if (links.size > blocksMax) throw refuse(`it has more than ${blocksMax} blocks`);
    bytes += data.length;
    await keep(key, data, cid);
  }

  const chunks = source[Symbol.asyncIterator]();
  const reader = asyncIterableReader({ [Symbol.asyncIterator]: () => chunks });
  const { exactly } = reader;
  reader.exactly = async (length, seek) => {
    if (length >= 0 && length <= sectionBytesMax) return exactly(length, seek);
    throw refuse(
      `it is no CAR file, or has a block over ${sectionBytesMax} bytes: one claims ${length}`,
    );
  };
  try {
    const decoder = createDecoder(reader);
    const { roots } = await decoder.header();
    rules.checkRoots(roots);
    for await (const block of decoder.blocks()) await take(block.cid, block.bytes);
    for (const root of roots) {
      const inline = inlineBytes(root);
      if (inline !== null) await take(root, inline);
    }
    while ((await chunks.next()).done !== true); // the index of a CARv2
    return { roots, links, bytes };
  } catch (thrown) {
    if (thrown instanceof AgentError) throw thrown;
    throw refuse(errorText(thrown), thrown);
  } finally {
    await chunks.return?.();
  }
}

/** Reads the CAR of a backup, whose DAGs may be incomplete. Throws `damaged` for a wrong block. */
export async function readCar(
  source: AsyncIterable<Uint8Array>,
  keep: KeepBlock,
): Promise<CarStats> {
  const { roots, links, bytes } = await scanCar(source, keep, {
    sectionBytesMax: Infinity,
    blocksMax: Infinity,
    checkRoots: () => undefined,
    refuse: (why, cause) => new AgentError('damaged', `the blocks (CAR): ${why}`, { cause }),
  });
  const whole = new Set<BlockKey>();
  const complete = roots.filter((root) => missingBelow(root, links, whole) === null);
  return { roots: complete.map(cidText), blocks: links.size, bytes };
}

const rootsMax = 100;

function refuseCar(why: string, cause?: unknown): AgentError {
  const hint = cause === undefined ? '' : 'it is cut off or is no CAR file: ';
  return new AgentError('bad-request', `the CAR is refused: ${hint}${why}`, { cause });
}

/**
 * Reads a user's CAR and returns its distinct roots. Throws `bad-request` unless every block
 * matches its CID and the DAG of every root is complete.
 */
export async function readWholeCar(
  source: AsyncIterable<Uint8Array>,
  keep: KeepBlock,
): Promise<CID[]> {
  const { roots, links } = await scanCar(swept(source), keep, {
    sectionBytesMax: 2 * 1024 * 1024, // larger blocks can't be exchanged with IPFS nodes
    blocksMax: 2_000_000,
    checkRoots: (listed) => {
      if (listed.length === 0 || listed.length > rootsMax)
        throw refuseCar(`its header names ${listed.length} roots; it needs 1 to ${rootsMax}`);
      for (const root of listed) pinnableCid(cidText(root), 'the root of the CAR');
    },
    refuse: refuseCar,
  });
  const whole = new Set<BlockKey>();
  for (const root of roots) {
    const missing = missingBelow(root, links, whole);
    if (missing === blockKey(root)) throw refuseCar(`it lacks its root block ${root}`);
    if (missing !== null)
      throw refuseCar(
        `it is cut off or partial: ${root} needs the block with multihash ${missing}`,
      );
  }
  return [...new Map(roots.map((root) => [cidText(root), root])).values()];
}

/** Stores all blocks of a CAR and pins the roots that are whole; durable when it resolves. */
export async function importCar(
  { store, table }: { readonly store: BlockStore; readonly table: PinTable },
  source: AsyncIterable<Uint8Array>,
  nowMs: number,
): Promise<CarStats> {
  const holder = -1;
  const stats = await readCar(source, (key, bytes) => store.put(holder, key, bytes));
  await store.flush(holder);
  for (const text of stats.roots) {
    const list = await listDag(parseCid(text, 'cid'), store);
    const [row] = table.ensure([text], nowMs);
    if (row !== undefined) await table.complete(row.id, list.keys, list.bytes, nowMs);
  }
  store.release(holder);
  return stats;
}
