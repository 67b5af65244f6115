/**
 * Decodes the links of a block and lists the blocks of a DAG, depth first, each at its first
 * occurrence. The order depends only on the root, so a block index means the same block on every
 * node. Raw leaves are not read; they are known from their links.
 */
import { decode as decodeCbor } from '@ipld/dag-cbor';
import { decode as decodeJson } from '@ipld/dag-json';
import { decode as decodePb } from '@ipld/dag-pb';
import { CID } from 'multiformats/cid';
import { AgentError, errorText } from '../../base/error.ts';
import {
  type BlockKey,
  blockKey,
  cidText,
  dagCborCode,
  dagPbCode,
  inlineBytes,
  rawCode,
  whyUnsupported,
} from '../cid-text.ts';
import type { BlockStore } from './block-store.ts';

export interface DagLink {
  readonly cid: CID;
  /** Bytes of everything below, as the parent claims, or null. */
  readonly bytes: number | null;
}

/** The CIDs in a decoded dag-cbor or dag-json value, in order. */
function linksIn(value: unknown): DagLink[] {
  const links: DagLink[] = [];
  const stack = [value];
  while (stack.length > 0) {
    const next = stack.pop();
    if (next instanceof CID) links.push({ cid: next, bytes: null });
    else if (typeof next === 'object' && next !== null && !(next instanceof Uint8Array))
      for (const inner of Object.values(next).reverse()) stack.push(inner);
  }
  return links;
}

function decodeLinks(cid: CID, bytes: Uint8Array): DagLink[] {
  const codec =
    cid.code === dagPbCode ? 'dag-pb' : cid.code === dagCborCode ? 'dag-cbor' : 'dag-json';
  try {
    if (codec !== 'dag-pb') return linksIn((codec === 'dag-cbor' ? decodeCbor : decodeJson)(bytes));
    return decodePb(bytes).Links.map(({ Hash, Tsize }) => ({
      cid: Hash,
      bytes: Tsize ?? null,
    }));
  } catch (cause) {
    const why = `block ${cidText(cid)} is not valid ${codec}: ${errorText(cause)}`;
    throw new AgentError('bad-request', why, { cause });
  }
}

function mustBeSupported(cid: CID): void {
  const why = whyUnsupported(cid);
  if (why !== null) throw new AgentError('bad-request', `block ${cidText(cid)} ${why}`);
}

/** The limit of kubo. It also bounds how deep identity CIDs nest. */
const inlineBytesMax = 128;

/**
 * The blocks that this block needs. An identity CID contains its block, so its own links take its
 * place. Throws `bad-request` if the block is invalid or can't be supported.
 */
export function writtenLinksOf(cid: CID, bytes: Uint8Array): DagLink[] {
  mustBeSupported(cid);
  if (cid.code === rawCode) return [];
  return decodeLinks(cid, bytes).flatMap((link) => {
    mustBeSupported(link.cid);
    const inline = inlineBytes(link.cid);
    if (inline === null) return link;
    if (inline.length <= inlineBytesMax) return writtenLinksOf(link.cid, inline);
    const why = `links to an identity CID of more than ${inlineBytesMax} bytes`;
    throw new AgentError('bad-request', `block ${cidText(cid)} ${why}`);
  });
}

/** The same, with every CID as version 1. */
export const linksOf = (cid: CID, bytes: Uint8Array): DagLink[] =>
  writtenLinksOf(cid, bytes).map((link) => ({ ...link, cid: link.cid.toV1() }));

export interface DagList {
  readonly keys: BlockKey[];
  readonly bytes: number;
}

/** The DAG's blocks in order; throws `not-found` when one is missing here. */
export async function listDag(
  root: CID,
  store: BlockStore & { isLeaf?(key: BlockKey): boolean },
): Promise<DagList> {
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
    if (cid.code === rawCode || store.isLeaf?.(key)) continue;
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
