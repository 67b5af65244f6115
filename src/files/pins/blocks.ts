/**
 * Decides which blocks the gateway may read. A request starts at a pin of the cluster, or at a
 * block inside one; everything else is refused without a fetch. Verifying clients ask for a DAG
 * block by block, so the links of served blocks are remembered with their pin. That lets a node
 * serve them although it holds no copy.
 */
import { LRUCache } from 'lru-cache';
import type { CID } from 'multiformats/cid';
import type { CidText } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { type BlockKey, blockKey, cidText, inlineBytes } from '#content/ipld/cid-text.ts';
import { linksOf } from '#content/ipld/dag.ts';
import { createPace } from '#content/ipld/pace.ts';
import { localRead, type PinDeps } from './api.ts';

const rememberedMax = 50_000;
export const pinCidCharactersMax = 128;

/** The blocks at and below the CID of one request. */
export interface Blocks {
  /** Set if only a bucket policy has made them public, so that they are no site. */
  readonly isData?: boolean;
  load(cid: CID): Promise<Uint8Array>;
  /** Lets later requests start at the links of this block. */
  rememberLinks(cid: CID, bytes: Uint8Array): void;
}

/** Opens a CID, or throws `not-found`. `signal` ends its loads. */
export type OpenBlocks = (start: CID, signal: AbortSignal) => Promise<Blocks>;

export interface PinnedBlocks extends Blocks {
  /** The pin that they belong to. Without one, only blocks of this node's copies are read. */
  readonly root: CidText | null;
}

export function createPinnedBlocks(
  deps: Pick<PinDeps, 'query' | 'reads' | 'confirm'>,
): (...asked: Parameters<OpenBlocks>) => Promise<PinnedBlocks> {
  const pinOf = new LRUCache<BlockKey, CidText>({
    maxSize: rememberedMax,
    sizeCalculation: () => 1,
  });

  async function isPinned(cid: CidText): Promise<boolean> {
    if (cid.length > pinCidCharactersMax) return false;
    return (await deps.query('pins.get', { cid }, localRead)).value !== null;
  }

  async function rootOf(start: CID): Promise<CidText | null> {
    const cid = cidText(start);
    for (const root of [cid, pinOf.get(blockKey(start))])
      if (root !== undefined && (await isPinned(root))) return root;
    if (inlineBytes(start) !== null) return null;
    try {
      await deps.reads.block({ cid, root: null });
      return null;
    } catch (thrown) {
      if (!(thrown instanceof AgentError) || thrown.code !== 'not-found') throw thrown;
    }
    // Another node may have pinned it a moment ago.
    if ((await deps.confirm('if-possible')) && (await isPinned(cid))) return cid;
    throw new AgentError('not-found', `${start} is not pinned; only pinned content is served`);
  }

  return async (start, signal) => {
    const root = await rootOf(start);
    const pace = createPace(signal);
    return {
      root,
      load: async (cid) => {
        await pace();
        return inlineBytes(cid) ?? deps.reads.block({ cid: cidText(cid), root });
      },
      rememberLinks: (cid, bytes) => {
        if (root === null) return;
        for (const link of linksOf(cid, bytes)) pinOf.set(blockKey(link.cid), root);
      },
    };
  };
}
