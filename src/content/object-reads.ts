/** Finds and lists the S3 objects of a tree in the content thread. It fetches as all reads do. */
import { LRUCache } from 'lru-cache';
import type { CID } from 'multiformats/cid';
import type { CidText, Ms } from '#base/brand.ts';
import { withDeadline } from '#base/system/deadline.ts';
import type { ObjectReads, ReadTimeout } from './api.ts';
import type { BlockLoader } from './ipld/car-file.ts';
import { parseCid, rawCode } from './ipld/cid-text.ts';
import { walkKey } from './ipld/dag-walk.ts';
import type { NodeSource } from './ipld/folder-nodes.ts';
import { createKeyOrder } from './ipld/objects/key-order.ts';
import { listObjects } from './ipld/objects/list-objects.ts';
import { objectAt } from './ipld/objects/stored-object.ts';
import { readError } from './ipld/resolve-path.ts';
import { createLoader, type ReadDeps } from './reads.ts';
import type { LocalBlocks } from './stores/embedded/local-blocks.ts';
import { peekRows } from './stores/embedded/peek-rows.ts';

const smallBytesMax = 256 * 1024;
const listingMsMax: Ms = 120_000;

export function createObjectReads(
  deps: ReadDeps & { readonly local: LocalBlocks | null; readonly signal: AbortSignal },
): ObjectReads {
  const order = createKeyOrder();
  const roots = new LRUCache<CidText, CID>({
    max: 16,
    memoMethod: (text) => parseCid(text, 'cid'),
  });

  function open(text: CidText, { timeoutMs }: ReadTimeout, signal: AbortSignal) {
    const root = roots.memo(text);
    const loadAny = createLoader(deps, root, { timeoutMs, signal });
    const load: BlockLoader = (cid) => loadAny(cid.toV1());
    const fail = (thrown: unknown): never => {
      throw readError(thrown, text);
    };
    return { root, load, fail };
  }

  return {
    findObject: async ({ root: text, key, wantsBytes }, options = {}) => {
      const { root, load: loadAny, fail } = open(text, options, deps.signal);
      // A peek takes one query, and a load three.
      const load: BlockLoader = async (cid) =>
        peekRows(deps.local, [walkKey(cid)])[0] ?? loadAny(cid);
      const object = await objectAt(root, key, load).catch(fail);
      if (object === null) return null;
      const content =
        wantsBytes && object.bytes <= smallBytesMax && parseCid(object.content, 'cid');
      const block = content && content.code === rawCode ? await load(content) : null;
      // A view would take its whole buffer to the other thread.
      return { object, bytes: block?.length === object.bytes ? new Uint8Array(block) : null };
    },
    listObjects: (text, query, options = {}) => {
      const list = (signal: AbortSignal) => {
        const { root, load, fail } = open(text, options, signal);
        const source: NodeSource = { load, peek: (keys) => peekRows(deps.local, keys) };
        const reader = deps.sortedFolders.readerOf(source, signal);
        return listObjects({ order, reader, source }, root, query).catch(fail);
      };
      return withDeadline(listingMsMax, `the listing of ${text}`, list, deps.signal);
    },
  };
}
