/**
 * Decides which blocks the public gateway may read. A request starts at a public root or at a block
 * below one, and from there follows only links, whose targets are below that root too. Whether the
 * root is still public is checked for every request. A private CID and an unknown one get the same
 * answer, and neither is looked up in any store.
 */
import { LRUCache } from 'lru-cache';
import type { CID } from 'multiformats/cid';
import type { CidText, Ms } from '../../../base/brand.ts';
import { AgentError } from '../../../base/error.ts';
import { cidText, inlineBytes } from '../../../content/formats/cid-text.ts';
import { localRead } from '../../../pinset/names/resolve.ts';
import { createBlockIndex } from '../../../pinset/public/block-index.ts';
import type { Agent, Fresh } from '../../agent.ts';
import { type OpenBlocks, pinCidCharactersMax } from '../pinned-blocks.ts';
import { createBlockPace } from './block-pace.ts';
import { createCatalogCache } from './catalog-cache.ts';

const indexWaitMs: Ms = 5000;
/** The roots are listed again this often, so that a walk that has failed is repeated. */
const listLastsMs: Ms = 10_000;
const cacheBytesMax = 32 * 1024 * 1024;
const cachedBlockBytesMax = 256 * 1024;
const entryOverheadBytes = 300;

export interface PublicBlocks {
  readonly open: OpenBlocks;
  /** A public root that has the block, or null. Throws `overloaded` while that is unknown. */
  rootOf(cid: CID): Promise<CidText | null>;
  close(): void;
}

type Deps = Pick<Agent, 'query' | 'block' | 'freshness'>;

export function createPublicBlocks(agent: Deps): PublicBlocks {
  const cached = createCatalogCache<boolean>(agent);
  const cache = new LRUCache<CidText, Uint8Array>({
    maxSize: cacheBytesMax,
    maxEntrySize: cachedBlockBytesMax,
    sizeCalculation: (block) => block.length + entryOverheadBytes,
  });
  const fetchBlock = async (cid: CID, root: CidText): Promise<Uint8Array> =>
    inlineBytes(cid) ?? agent.block({ cid: cidText(cid), root });
  const index = createBlockIndex(fetchBlock);
  const pace = createBlockPace();
  let listing: Promise<unknown> | null = null;
  let listed = { appliedIndex: -1, atMs: 0 };
  let isClosed = false;

  const isPublic = async (cid: CidText): Promise<boolean> =>
    cid.length <= pinCidCharactersMax &&
    cached(cid, (): Promise<Fresh<boolean>> => agent.query('public.has', { cid }, localRead));

  async function list(): Promise<void> {
    const { value, appliedIndex } = await agent.query('public.list', {}, localRead);
    listed = { appliedIndex, atMs: performance.now() };
    if (!isClosed) index.setRoots([...value.names, ...value.pins].map(({ cid }) => cid));
  }

  /** All requests share one listing at a time. One that ran already may be too old. */
  async function updateIndex(): Promise<void> {
    const { appliedIndex } = agent.freshness();
    const isCurrent = (): boolean =>
      listed.appliedIndex >= appliedIndex && performance.now() - listed.atMs < listLastsMs;
    for (let round = 0; round < 2 && !isCurrent(); round++) {
      listing ??= list().finally(() => {
        listing = null;
      });
      await listing;
    }
  }

  async function indexedRootOf(cid: CID): Promise<CidText | null> {
    for (const root of index.rootsOf(cid)) if (await isPublic(root)) return root;
    return null;
  }

  async function rootOf(cid: CID): Promise<CidText | null> {
    const text = cidText(cid);
    const known = (await isPublic(text)) ? text : await indexedRootOf(cid);
    if (known !== null) return known;
    await updateIndex();
    if (await index.settled(cid, indexWaitMs)) return indexedRootOf(cid);
    throw new AgentError('overloaded', 'the public content is still being indexed');
  }

  async function mustHaveRoot(cid: CID): Promise<CidText> {
    const root = await rootOf(cid);
    if (root === null) throw new AgentError('not-found', `${cid} is not published here`);
    return root;
  }

  async function loadBelow(root: CidText, cid: CID): Promise<Uint8Array> {
    const key = cidText(cid);
    const known = cache.get(key);
    if (known !== undefined) return known;
    const block = await fetchBlock(cid, root);
    // A view would keep its whole buffer alive.
    if (block.length <= cachedBlockBytesMax) cache.set(key, new Uint8Array(block));
    return block;
  }

  return {
    rootOf,
    open: async (start, signal) => {
      // Anybody can write an identity CID with any links, so each of those needs a root of its own.
      const root = inlineBytes(start) === null ? await mustHaveRoot(start) : null;
      return {
        load: async (cid) => {
          signal.throwIfAborted();
          const block =
            inlineBytes(cid) ?? (await loadBelow(root ?? (await mustHaveRoot(cid)), cid));
          return pace(block);
        },
        rememberLinks: () => undefined,
      };
    },
    close: () => {
      isClosed = true;
      index.close();
    },
  };
}
