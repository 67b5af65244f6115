/**
 * Decodes the links of a block and lists the blocks of a DAG. The order depends only on the root,
 * so a block index means the same block on every node. Raw leaves are not read; they are known from
 * their links.
 */
import { decode as decodeCbor } from '@ipld/dag-cbor';
import { decode as decodeJson, encode as encodeJson } from '@ipld/dag-json';
import { decode as decodePb } from '@ipld/dag-pb';
import { CID } from 'multiformats/cid';
import { AgentError, errorText, isExhaustion, systemCode } from '../../base/error.ts';
import {
  asBytes,
  type BlockKey,
  blockKey,
  cidText,
  dagCborCode,
  dagPbCode,
  inlineBytes,
  rawCode,
  whyUnsupported,
} from './cid-text.ts';
import { createDagWalk, type DagLink } from './dag-walk.ts';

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

/** A dag-cbor or dag-json block as dag-json. */
export const dagJsonTextOf = (cid: CID, bytes: Uint8Array): string =>
  Buffer.from(cid.code === dagCborCode ? encodeJson(decodeCbor(bytes)) : bytes).toString();

function mustBeSupported(cid: CID): void {
  const why = whyUnsupported(cid);
  if (why !== null) throw new AgentError('bad-request', `block ${cidText(cid)} ${why}`);
}

/** The limit of kubo. It also bounds how deep identity CIDs nest. */
export const inlineBytesMax = 128;

/**
 * The blocks that this block needs. An identity CID contains its block, so its own links take its
 * place. Throws `bad-request` if the block is invalid or can't be supported.
 */
export function writtenLinksOf(cid: CID, bytes: Uint8Array): DagLink[] {
  mustBeSupported(cid);
  if (asBytes(cid).code === rawCode) return [];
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

export interface ListDeps {
  readonly store: { bytesOf(key: BlockKey): number | null; isLeaf?(key: BlockKey): boolean };
  /** Gives a verified block, or null. */
  readonly verifiedBlocks: { read(key: BlockKey): Promise<Uint8Array | null> };
}

export interface ListOptions {
  readonly signal?: AbortSignal;
  /** Does not read a block that is as large as its parent says its whole subtree is. */
  readonly trustsSizes?: boolean;
}

/**
 * The DAG's blocks, depth first, each once. Throws `not-found` when one is missing or corrupt here.
 *
 * What lies below the second codec of a block comes last. Releases up to 0.2.0 omit it, and in this
 * order their indexes still name the same blocks.
 */
export async function listDag(
  root: CID,
  { store, verifiedBlocks }: ListDeps,
  { signal, trustsSizes = false }: ListOptions = {},
): Promise<DagList> {
  const keys = new Set<BlockKey>();
  const walk = createDagWalk(root);
  const postponed: DagLink[] = [];
  let bytes = 0;
  const notHere = (cid: CID): AgentError =>
    new AgentError('not-found', `block ${cidText(cid)} is not here`);

  async function descend(cid: CID, key: BlockKey): Promise<void> {
    const block = await verifiedBlocks.read(key);
    if (block === null) throw notHere(cid);
    walk.descend(linksOf(cid, block));
  }

  for (;;) {
    for await (const link of walk.steps(signal)) {
      const key = blockKey(link.cid);
      const isRaw = link.cid.code === rawCode;
      if (keys.has(key)) {
        if (!isRaw) postponed.push(link);
        continue;
      }
      const size = store.bytesOf(key);
      if (size === null) throw notHere(link.cid);
      keys.add(key);
      bytes += size;
      const isLeaf = isRaw || store.isLeaf?.(key) || (trustsSizes && link.bytes === size);
      if (!isLeaf) await descend(link.cid, key);
    }
    const late = postponed.pop();
    if (late === undefined) return { keys: [...keys], bytes };
    await descend(late.cid, blockKey(late.cid));
  }
}

/** The errors of a block that is gone or invalid, and of a DAG that no pin can have. */
const deadEnds = new Set(['not-found', 'bad-request', 'too-large']);

/** An error of the system means that the block is unreadable, unless it concerns the process. */
const isDeadEnd = (thrown: unknown): boolean =>
  thrown instanceof AgentError
    ? deadEnds.has(thrown.code)
    : systemCode(thrown) !== '' && !isExhaustion(thrown);

interface HoldingStore {
  has(key: BlockKey): boolean;
  get(key: BlockKey): Promise<Uint8Array>;
  hold(gcLease: number, key: BlockKey): void;
}

/** Holds the locally stored blocks of a DAG that may be incomplete. */
export async function holdPart(
  root: CID,
  store: HoldingStore,
  gcLease: number,
  signal?: AbortSignal,
): Promise<void> {
  const walk = createDagWalk(root);
  for await (const { cid } of walk.steps(signal)) {
    const key = blockKey(cid);
    if (!store.has(key)) continue;
    store.hold(gcLease, key);
    try {
      if (cid.code !== rawCode) walk.descend(linksOf(cid, await store.get(key)));
    } catch (thrown) {
      // After any other error the blocks below are still needed, and would not be held.
      if (!isDeadEnd(thrown)) throw thrown;
      if (systemCode(thrown) === 'too-large') return;
    }
  }
}
