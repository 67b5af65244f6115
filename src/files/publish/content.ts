/**
 * Decides which names and blocks the public gateway may read. A request starts at a public root or
 * at a block below one, and from there follows only links, whose targets are below that root too.
 * Whether the root is still public is checked for every request. A private CID and an unknown one
 * get the same answer, and neither is looked up in any store.
 */
import { LRUCache } from 'lru-cache';
import type { CID } from 'multiformats/cid';
import type { CidText, Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { isSite, type NameRecord } from '#cluster/catalog/names/names.ts';
import { cidText, inlineBytes } from '#content/ipld/cid-text.ts';
import { ipnsIdOf } from '#content/ipns/ipns-id.ts';
import { type Fresh, type Freshness, localRead } from '../pins/api.ts';
import { type Blocks, type OpenBlocks, pinCidCharactersMax } from '../pins/blocks.ts';
import { createCatalogCache } from '../pins/catalog-cache.ts';
import type { PublishDeps } from './api.ts';
import { createBlockIndex } from './block-index.ts';
import { createShareFinder, type FindShare, type ShareDeps } from './shares/shared-content.ts';

const indexWaitMs: Ms = 5000;
/** The roots are listed again this often, so that a walk that has failed is repeated. */
const listTtlMs: Ms = 10_000;
const cacheBytesMax = 32 * 1024 * 1024;
const cachedBlockBytesMax = 256 * 1024;
const entryOverheadBytes = 300;

export interface PublicContent {
  readonly open: OpenBlocks;
  /** Opens a version that a public name serves, which need not be public by its CID. */
  readonly openVersionOf: (record: NameRecord) => OpenBlocks;
  /** Whether this is the CID of a public pin, or of a public name with listings. */
  isRoot(cid: CidText): Promise<boolean>;
  /** A public root that has the block, or null. Throws `overloaded` while that is unknown. */
  rootOf(cid: CID): Promise<CidText | null>;
  /** The public name with this name, domain or IPNS name, or null. */
  nameOf(id: string): Promise<NameRecord | null>;
  readonly findShare: FindShare;
  /** Has the leader confirm this node's copy if it can. Resolves with the copy's age. */
  catchUp(): Promise<Freshness>;
  close(): void;
}

type Deps = ShareDeps & Pick<PublishDeps, 'reads'>;

export function createPublicContent(deps: Deps): PublicContent {
  const cached = createCatalogCache<boolean>(deps);
  const cachedName = createCatalogCache<NameRecord | null>(deps);
  const cache = new LRUCache<CidText, Uint8Array>({
    maxSize: cacheBytesMax,
    maxEntrySize: cachedBlockBytesMax,
    sizeCalculation: (block) => block.length + entryOverheadBytes,
  });
  const fetchBlock = async (cid: CID, root: CidText): Promise<Uint8Array> =>
    inlineBytes(cid) ?? deps.reads.block({ cid: cidText(cid), root });
  const index = createBlockIndex(fetchBlock);
  let listing: Promise<unknown> | null = null;
  let listed = { appliedIndex: -1, atMs: 0 };
  let isClosed = false;

  const isPublic = async (cid: CidText): Promise<boolean> =>
    cid.length <= pinCidCharactersMax &&
    cached(cid, (): Promise<Fresh<boolean>> => deps.query('public.byCid', { cid }, localRead));

  const isSiteRoot = (cid: CidText): Promise<boolean> =>
    cached(`site ${cid}`, () => deps.query('public.siteByCid', { cid }, localRead));

  async function list(): Promise<void> {
    const { value, appliedIndex } = await deps.query('public.list', {}, localRead);
    listed = { appliedIndex, atMs: performance.now() };
    if (!isClosed) index.setRoots([...value.names, ...value.pins].map(({ cid }) => cid));
  }

  /** All requests share one listing at a time. One that ran already may be too old. */
  async function updateIndex(): Promise<void> {
    const { appliedIndex } = deps.freshness();
    const isCurrent = (): boolean =>
      listed.appliedIndex >= appliedIndex && performance.now() - listed.atMs < listTtlMs;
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
    // Another node may have published it a moment ago.
    await deps.confirm('if-possible');
    await updateIndex();
    if (await index.settled(cid, indexWaitMs)) return indexedRootOf(cid);
    throw new AgentError('overloaded', 'the public content is still being indexed');
  }

  async function mustHaveRoot(cid: CID): Promise<CidText> {
    const root = await rootOf(cid);
    if (root === null) throw new AgentError('not-found', `${cid} is not published here`);
    return root;
  }

  /** `root` has the block. A site that has it too was published with it, and so wins. */
  async function isInSite(cid: CID, root: CidText): Promise<boolean> {
    if (await isSiteRoot(root)) return true;
    for (const other of index.rootsOf(cid)) if (await isSiteRoot(other)) return true;
    return false;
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

  const blocksBelow = (root: CidText | null, signal: AbortSignal): Blocks => ({
    load: async (cid) => {
      signal.throwIfAborted();
      return inlineBytes(cid) ?? loadBelow(root ?? (await mustHaveRoot(cid)), cid);
    },
    rememberLinks: () => undefined,
  });

  const openVersion: OpenBlocks = async (start, signal) => {
    if (inlineBytes(start) !== null) return blocksBelow(null, signal);
    const cid = cidText(start);
    async function isPinned(): Promise<Fresh<boolean>> {
      const { value: pin, ...fresh } = await deps.query('pins.get', { cid }, localRead);
      return { ...fresh, value: pin !== null };
    }
    if (await cached(`pin ${cid}`, isPinned)) return blocksBelow(cid, signal);
    throw new AgentError('not-found', `${cid} is not published here`);
  };

  async function nameOf(id: string): Promise<NameRecord | null> {
    if (id.length > 253) return null;
    const find = () => deps.query('names.find', { id: ipnsIdOf(id) ?? id }, localRead);
    const record = await cachedName(id, find);
    return record?.settings.public ? record : null;
  }

  /** An edit may have unpinned the state since the name was read. Its blocks outlast the pin. */
  const openStateOf =
    ({ name, versions: [current] }: NameRecord): OpenBlocks =>
    async (start, signal) => {
      try {
        return await openVersion(start, signal);
      } catch (thrown) {
        const now = cidText(start) === current.cid ? await nameOf(name) : null;
        if (now === null || now.versions[0].version === current.version) throw thrown;
        return blocksBelow(current.cid, signal);
      }
    };

  const openVersionOf =
    (record: NameRecord): OpenBlocks =>
    async (start, signal) => ({
      ...(await openStateOf(record)(start, signal)),
      isData: !isSite(record.settings),
    });

  return {
    rootOf,
    isRoot: isPublic,
    openVersionOf,
    findShare: createShareFinder(deps, openVersion),
    nameOf,
    catchUp: async () => {
      const isConfirmed = await deps.confirm('if-possible');
      return { ...deps.freshness(), ...(isConfirmed && { staleMs: 0 }) };
    },
    open: async (start, signal) => {
      // Anybody can write an identity CID with any links, so each of those needs a root of its own.
      const root = inlineBytes(start) === null ? await mustHaveRoot(start) : null;
      const isData = root !== null && !(await isInSite(start, root));
      return { ...blocksBelow(root, signal), isData };
    },
    close: () => {
      isClosed = true;
      index.close();
    },
  };
}
