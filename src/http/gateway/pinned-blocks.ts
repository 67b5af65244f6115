/**
 * Decides which blocks the gateway may read. A request starts at a pin of the cluster, or at a
 * block inside one; everything else is refused without a fetch. Verifying clients ask for a DAG
 * block by block, so the links of served blocks are remembered with their pin. That lets a node
 * serve them although it holds no copy.
 */
import type { CID } from 'multiformats/cid';
import type { CidText } from '../../base/brand.ts';
import { AgentError } from '../../base/error.ts';
import { type BlockKey, blockKey, cidText, inlineBytes } from '../../content/formats/cid-text.ts';
import { linksOf } from '../../content/formats/dag.ts';
import { createPace } from '../../content/formats/pace.ts';
import type { Agent } from '../agent.ts';
import { timeoutMsDefault } from '../server/fields.ts';

const rememberedMax = 50_000;
export const pinCidCharactersMax = 128;

/** The blocks at and below the CID of one request. */
export interface Blocks {
  load(cid: CID): Promise<Uint8Array>;
  /** Lets later requests start at the links of this block. */
  rememberLinks(cid: CID, bytes: Uint8Array): void;
}

/** Opens a CID, or throws `not-found`. `signal` ends its loads. */
export type OpenBlocks = (start: CID, signal: AbortSignal) => Promise<Blocks>;

export function createPinnedBlocks(agent: Pick<Agent, 'query' | 'block'>): OpenBlocks {
  const pinOf = new Map<BlockKey, CidText>();

  async function isPinned(cid: CidText): Promise<boolean> {
    if (cid.length > pinCidCharactersMax) return false;
    const local = { consistency: 'local', timeoutMs: timeoutMsDefault } as const;
    return (await agent.query('pins.get', { cid }, local)).value !== null;
  }

  async function rootOf(start: CID): Promise<CidText | null> {
    const cid = cidText(start);
    for (const root of [cid, pinOf.get(blockKey(start))])
      if (root !== undefined && (await isPinned(root))) return root;
    if (inlineBytes(start) !== null) return null;
    await agent.block({ cid, root: null }).catch((thrown: unknown) => {
      if (!(thrown instanceof AgentError) || thrown.code !== 'not-found') throw thrown;
      throw new AgentError('not-found', `${start} is not pinned; only pinned content is served`);
    });
    return null;
  }

  function remember(links: readonly { readonly cid: CID }[], root: CidText): void {
    for (const { cid } of links) {
      const key = blockKey(cid);
      pinOf.delete(key);
      pinOf.set(key, root);
    }
    for (const oldest of pinOf.keys()) {
      if (pinOf.size <= rememberedMax) break;
      pinOf.delete(oldest);
    }
  }

  return async (start, signal) => {
    const root = await rootOf(start);
    const pace = createPace(signal);
    return {
      load: async (cid) => {
        await pace();
        return inlineBytes(cid) ?? agent.block({ cid: cidText(cid), root });
      },
      rememberLinks: (cid, bytes) => {
        if (root !== null) remember(linksOf(cid, bytes), root);
      },
    };
  };
}
