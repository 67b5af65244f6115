/**
 * Writes the CAR of a trustless gateway response: the blocks that prove the path, then those of the
 * requested scope, depth first. A client can therefore verify each block as it arrives.
 */
import { encode } from '@ipld/dag-cbor';
import { varint } from 'multiformats';
import type { CID } from 'multiformats/cid';
import { type BlockKey, blockKey, dagPbCode, inlineBytes } from '../cid-text.ts';
import type { BlockLoader } from './car-file.ts';
import { writtenLinksOf } from './dag.ts';
import { loadEntry } from './resolve-path.ts';

const readAhead = 4;
/** Beyond this many blocks, one that occurs again may be sent again. */
const sentMax = 1_000_000;

export interface CarScope {
  readonly scope: 'block' | 'entity' | 'all';
  /** For `entity` and a file: the offsets of the first and the last wanted byte. */
  readonly bytes: readonly [first: number, last: number] | null;
  readonly hasDuplicates: boolean;
}

interface Step {
  readonly cid: CID;
  /** Where the block's bytes begin in the file. */
  readonly at: number;
  loading?: Promise<Uint8Array>;
}

/** The rest of a file or of a sharded folder, without the folder's entries. */
async function entitySteps(step: Step, block: Uint8Array, { bytes }: CarScope): Promise<Step[]> {
  if (step.cid.code !== dagPbCode) return [];
  const entry = await loadEntry(step.cid, async () => block);
  if (entry.type !== 'file' && entry.type !== 'directory') return [];
  const { unixfs, node } = entry;
  if (unixfs.type === 'hamt-sharded-directory') {
    // A link to an inner shard is named by its bucket alone.
    const { length } = ((unixfs.fanout ?? 256n) - 1n).toString(16);
    return node.Links.flatMap(({ Name, Hash }) =>
      Name?.length === length ? { cid: Hash, at: 0 } : [],
    );
  }
  if (entry.type === 'directory') return [];
  const [first, last] = bytes ?? [0, Infinity];
  let end = step.at + (unixfs.data?.length ?? 0);
  return node.Links.flatMap(({ Hash }, i) => {
    const at = end;
    end += Number(unixfs.blockSizes[i] ?? 0);
    return bytes === null || (at <= last && end > first) ? { cid: Hash, at } : [];
  });
}

async function stepsBelow(step: Step, block: Uint8Array, wanted: CarScope): Promise<Step[]> {
  if (wanted.scope === 'block') return [];
  if (wanted.scope === 'entity') return entitySteps(step, block, wanted);
  return writtenLinksOf(step.cid, block).map(({ cid }) => ({ cid, at: 0 }));
}

function headOf(head: Uint8Array, bytesAfter: number): Uint8Array {
  const length = head.length + bytesAfter;
  return Buffer.concat([
    varint.encodeTo(length, new Uint8Array(varint.encodingLength(length))),
    head,
  ]);
}

export async function* carStream(
  load: BlockLoader,
  { target, proof }: { readonly target: CID; readonly proof: readonly CID[] },
  wanted: CarScope,
): AsyncGenerator<Uint8Array> {
  const sent = new Set<BlockKey>();
  const isSent = (cid: CID): boolean => sent.has(`${cid.code} ${blockKey(cid)}`);
  function* section(cid: CID, block: Uint8Array): Generator<Uint8Array> {
    if (isSent(cid) || inlineBytes(cid) !== null) return;
    if (!wanted.hasDuplicates && sent.size < sentMax) sent.add(`${cid.code} ${blockKey(cid)}`);
    yield headOf(cid.bytes, block.length);
    yield block;
  }

  const stack: Step[] = [{ cid: target, at: 0, loading: Promise.resolve(await load(target)) }];
  yield headOf(encode({ version: 1, roots: [target] }), 0);
  for (const cid of proof) yield* section(cid, await load(cid));
  for (let step = stack.pop(); step !== undefined; step = stack.pop()) {
    // Within a byte range, a repeated block may need other children than the first time.
    if (wanted.bytes === null && isSent(step.cid)) continue;
    const block = await (step.loading ?? load(step.cid));
    for (const below of (await stepsBelow(step, block, wanted)).reverse()) stack.push(below);
    for (const soon of stack.slice(-readAhead).reverse()) {
      soon.loading ??= load(soon.cid);
      soon.loading.catch(() => undefined); // thrown at its turn
    }
    yield* section(step.cid, block);
  }
}
