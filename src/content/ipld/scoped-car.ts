/**
 * Writes the CAR of a trustless gateway response: the blocks that prove the path, then those of the
 * requested scope, depth first. A client can therefore verify each block as it arrives.
 */

import { CID } from 'multiformats/cid';
import { AgentError } from '#base/error.ts';
import { type BlockLoader, carHeader, sectionHead } from './car-file.ts';
import { dagPbCode, inlineBytes } from './cid-text.ts';
import { writtenLinksOf } from './dag.ts';
import { type WalkKey, walkKey } from './dag-walk.ts';
import { bucketDigitsOf } from './folder-entries.ts';
import { createPace } from './pace.ts';
import { aheadBlockBytes, mustResize, type ReadShare } from './read-memory.ts';
import { loadEntry } from './resolve-path.ts';

const readAhead = 4;
const aheadMax = 3 * readAhead;
/** Waiting steps, and remembered blocks, count towards the shared memory beyond this number. */
const freeEntries = 10_000;
const entryBytes = 100;
/** Limit on the blocks in a row that are read but not sent. */
const fruitlessMax = 20_000;

export interface CarScope {
  readonly scope: 'block' | 'entity' | 'all';
  /** For `entity` and a file: the offsets of the first and the last wanted byte. */
  readonly bytes: readonly [first: number, last: number] | null;
  readonly hasDuplicates: boolean;
}

interface Step {
  /** The bytes of the CID as it is written, in latin1. A CID object is ten times as large. */
  readonly link: string;
  /** Where the block's bytes begin in the file; null if everything below it is wanted. */
  readonly at: number | null;
  loading?: Promise<Uint8Array>;
}

const stepOf = (cid: CID, at: number | null = null): Step => ({
  link: Buffer.from(cid.bytes).toString('latin1'),
  at,
});
const cidOf = ({ link }: Step): CID => CID.decode(Buffer.from(link, 'latin1'));

/** The rest of a file or of a sharded folder, without the folder's entries. */
async function entitySteps(step: Step, load: BlockLoader, { bytes }: CarScope): Promise<Step[]> {
  const cid = cidOf(step);
  if (cid.code !== dagPbCode) return [];
  const entry = await loadEntry(cid, load);
  if (entry.type !== 'file' && entry.type !== 'directory') return [];
  const { unixfs, node } = entry;
  if (unixfs.type === 'hamt-sharded-directory') {
    const length = bucketDigitsOf(unixfs.fanout ?? 256n);
    return node.Links.flatMap(({ Name, Hash }) => (Name?.length === length ? stepOf(Hash) : []));
  }
  if (entry.type === 'directory') return [];
  if (bytes === null || step.at === null) return node.Links.map(({ Hash }) => stepOf(Hash));
  const [first, last] = bytes;
  let end = step.at + (unixfs.data?.length ?? 0);
  return node.Links.flatMap(({ Hash }, i) => {
    const at = end;
    end += Number(unixfs.blockSizes[i] ?? 0);
    if (at > last || end <= first) return [];
    return stepOf(Hash, at >= first && end - 1 <= last ? null : at);
  });
}

async function stepsBelow(
  step: Step,
  block: Uint8Array,
  wanted: CarScope,
  load: BlockLoader,
): Promise<Step[]> {
  if (wanted.scope === 'block') return [];
  const loadOnce: BlockLoader = async (cid) => (cid.equals(cidOf(step)) ? block : load(cid));
  if (wanted.scope === 'entity') return entitySteps(step, loadOnce, wanted);
  return writtenLinksOf(cidOf(step), block).map(({ cid }) => stepOf(cid));
}

/**
 * A block that occurs again is sent again only if `hasDuplicates` is set, or if the shared memory
 * has no room to remember it.
 */
export async function* carStream(
  load: BlockLoader,
  { target, proof }: { readonly target: CID; readonly proof: readonly CID[] },
  wanted: CarScope,
  share: ReadShare,
): AsyncGenerator<Uint8Array> {
  /** The blocks that were sent, and whether everything below them was wanted then. */
  const sent = new Map<WalkKey, boolean>();
  const loading = Promise.resolve(await load(target));
  const stack: Step[] = [{ ...stepOf(target, wanted.bytes === null ? null : 0), loading }];
  const pace = createPace();
  let ahead = 1;
  let fruitless = 0;
  const usedBytes = (): number =>
    ahead * aheadBlockBytes +
    (Math.max(0, stack.length - freeEntries) + Math.max(0, sent.size - freeEntries)) * entryBytes;

  function* section(cid: CID, block: Uint8Array, isWhole: boolean): Generator<Uint8Array> {
    const key = walkKey(cid);
    const isSent = sent.has(key);
    // Remembering sent blocks is optional, so it leaves room for the blocks that are read.
    const fits = sent.size < freeEntries || share.resize(usedBytes() + aheadBlockBytes);
    if (!wanted.hasDuplicates && (isSent || fits)) sent.set(key, isWhole);
    if (isSent || inlineBytes(cid) !== null) return;
    fruitless = 0;
    yield sectionHead(cid.bytes, block.length);
    yield block;
  }

  function loadAhead(): void {
    for (const soon of stack.slice(-readAhead).reverse()) {
      if (soon.loading !== undefined || sent.get(walkKey(cidOf(soon))) === true) continue;
      if (ahead >= aheadMax || !share.resize(usedBytes() + aheadBlockBytes)) return;
      ahead += 1;
      soon.loading = load(cidOf(soon));
      soon.loading.catch(() => undefined); // thrown at its turn
    }
  }

  yield carHeader([target]);
  for (const cid of proof) yield* section(cid, await load(cid), false);
  for (let step = stack.pop(); step !== undefined; step = stack.pop()) {
    await pace();
    const cid = cidOf(step);
    if (step.loading !== undefined) ahead -= 1;
    // At the edge of a byte range, a repeated block may need other children than the first time.
    if (sent.get(walkKey(cid)) === true) continue;
    fruitless += 1;
    if (fruitless > fruitlessMax)
      throw new AgentError('too-large', `${fruitlessMax} blocks in a row add nothing to the CAR`);
    const block = await (step.loading ?? load(cid));
    for (const below of (await stepsBelow(step, block, wanted, load)).reverse()) stack.push(below);
    if (sent.size > freeEntries && !share.resize(usedBytes())) sent.clear();
    mustResize(share, usedBytes());
    loadAhead();
    yield* section(cid, block, step.at === null);
  }
}
