/**
 * Reads and writes CAR files (version 1). An export writes each block of its DAGs once, for a
 * backup or another engine such as kubo. An import verifies the hash of every block and pins a root
 * only if all of its blocks arrived.
 */
import { CarBlockIterator } from '@ipld/car/iterator';
import { CarWriter } from '@ipld/car/writer';
import { pipe } from 'it-pipe';
import type { CID } from 'multiformats/cid';
import type { CidText } from '../../base/brand.ts';
import { AgentError, errorText } from '../../base/error.ts';
import { type BlockKey, blockKey, cidText, matchesKey, parseCid } from '../cid-text.ts';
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

/** Returns the roots whose DAG is complete. `links` maps each received block to its links. */
function wholeOf(
  roots: readonly CID[],
  links: ReadonlyMap<BlockKey, readonly BlockKey[]>,
): readonly CID[] {
  const whole = new Set<BlockKey>();
  return roots.filter((root) => {
    const own = new Set<BlockKey>();
    const stack = [blockKey(root)];
    for (let key = stack.pop(); key !== undefined; key = stack.pop()) {
      if (whole.has(key) || own.has(key)) continue;
      const below = links.get(key);
      if (below === undefined) return false;
      own.add(key);
      for (const link of below) stack.push(link);
    }
    for (const key of own) whole.add(key);
    return true;
  });
}

const damaged = (what: string, cause?: unknown): AgentError =>
  new AgentError('damaged', `the blocks (CAR): ${what}`, { cause });

async function* verifyBlocks(
  blocks: AsyncIterable<{ readonly cid: CID; readonly bytes: Uint8Array }>,
): AsyncGenerator<{ cid: CID; key: BlockKey; data: Uint8Array }> {
  for await (const { cid, bytes: data } of blocks) {
    const key = blockKey(cid);
    if (!(await matchesKey(key, data)))
      throw damaged(`block ${cidText(cid)} does not match its hash`);
    yield { cid, key, data };
  }
}

/**
 * Reads a CAR to its end and passes each verified block to `keep` once. Throws `damaged` if a block
 * does not match its CID.
 */
export async function readCar(
  source: AsyncIterable<Uint8Array>,
  keep: (key: BlockKey, bytes: Uint8Array) => Promise<void>,
): Promise<CarStats> {
  const links = new Map<BlockKey, readonly BlockKey[]>();
  let bytes = 0;
  let roots: CID[];
  try {
    const blocks = await CarBlockIterator.fromIterable(source);
    roots = await blocks.getRoots();
    await pipe(blocks, verifyBlocks, async (verified) => {
      for await (const { cid, key, data } of verified) {
        if (links.has(key)) continue;
        links.set(
          key,
          linksOf(cid, data).map((link) => blockKey(link.cid)),
        );
        bytes += data.length;
        await keep(key, data);
      }
    });
  } catch (thrown) {
    if (thrown instanceof AgentError) throw thrown;
    throw damaged(errorText(thrown), thrown);
  }
  return { roots: wholeOf(roots, links).map(cidText), blocks: links.size, bytes };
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
