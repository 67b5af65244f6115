/**
 * Decodes the links of a block and lists the blocks of a DAG, depth first, each at its first
 * occurrence. The order depends only on the root, so a block index means the same block on every
 * node. Only dag-pb blocks are read. Raw leaves are known from their links.
 */
import { decode } from '@ipld/dag-pb';
import type { CID } from 'multiformats/cid';
import { AgentError, errorText } from '../../base/error.ts';
import { type BlockKey, blockKey, cidText, dagPbCode, rawCode } from '../cid-text.ts';
import type { BlockStore } from './block-store.ts';

export interface DagLink {
  readonly cid: CID;
  /** Bytes of everything below, as the parent claims, or null. */
  readonly bytes: number | null;
}

export function linksOf(cid: CID, bytes: Uint8Array): DagLink[] {
  if (cid.code === rawCode) return [];
  if (cid.code !== dagPbCode) {
    const why = `block ${cidText(cid)} has codec 0x${cid.code.toString(16)}`;
    throw new AgentError('bad-request', `${why}; dag-pb and raw are accepted`);
  }
  try {
    return decode(bytes).Links.map(({ Hash, Tsize }) => ({
      cid: Hash.toV1(),
      bytes: Tsize ?? null,
    }));
  } catch (cause) {
    const why = `block ${cidText(cid)} is not valid dag-pb: ${errorText(cause)}`;
    throw new AgentError('bad-request', why, { cause });
  }
}

export interface DagList {
  readonly keys: BlockKey[];
  readonly bytes: number;
}

/** The DAG's blocks in order; throws `not-found` when one is missing here. */
export async function listDag(root: CID, store: BlockStore): Promise<DagList> {
  const seen = new Set<BlockKey>();
  const stack: CID[] = [root];
  let bytes = 0;
  for (let cid = stack.pop(); cid !== undefined; cid = stack.pop()) {
    const key = blockKey(cid);
    if (seen.has(key)) continue;
    const size = store.bytesOf(key);
    if (size === null) throw new AgentError('not-found', `block ${cidText(cid)} is not here`);
    seen.add(key);
    bytes += size;
    if (cid.code === rawCode) continue;
    const links = linksOf(cid, await store.get(key));
    for (let i = links.length - 1; i >= 0; i--) {
      const link = links[i];
      if (link !== undefined) stack.push(link.cid);
    }
  }
  return { keys: [...seen], bytes };
}

/** A damaged block yields no links. It will be fetched again. */
async function linksHere(cid: CID, store: Pick<BlockStore, 'get'>): Promise<DagLink[]> {
  try {
    return linksOf(cid, await store.get(blockKey(cid)));
  } catch {
    return [];
  }
}

/** Holds the locally stored blocks of a DAG that may be incomplete. */
export async function holdPart(
  root: CID,
  store: Pick<BlockStore, 'has' | 'get' | 'hold'>,
  holder: number,
): Promise<void> {
  const seen = new Set<BlockKey>();
  const stack: CID[] = [root];
  for (let cid = stack.pop(); cid !== undefined; cid = stack.pop()) {
    const key = blockKey(cid);
    if (seen.has(key) || !store.has(key)) continue;
    seen.add(key);
    store.hold(holder, key);
    if (cid.code !== rawCode) for (const link of await linksHere(cid, store)) stack.push(link.cid);
  }
}
