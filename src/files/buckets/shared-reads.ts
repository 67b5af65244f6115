/**
 * Lets concurrent reads of buckets share their work. Every read still waits for a confirmation by
 * the leader that began after it, so it sees every acknowledged write.
 */

import { setImmediate as nextTurn } from 'node:timers/promises';
import { LRUCache } from 'lru-cache';
import type { CidText, Ms } from '#base/brand.ts';
import { createBatcher } from '#base/system/batcher.ts';
import { atMost } from '#base/system/deadline.ts';
import type { NameRecord } from '#cluster/catalog/names/names.ts';
import type { ContentReads, FoundObject } from '#content/api.ts';
import type { ObjectPage } from '#content/ipld/objects/list-objects.ts';
import { localRead } from '../pins/api.ts';
import { createCatalogCache } from '../pins/catalog-cache.ts';
import type { S3Deps } from './api.ts';

/** A confirmation costs as much as five reads. After a shared one, the next waits for more. */
const gatherMsMax: Ms = 5;
const cacheBytesMax = 4 * 1024 * 1024;
const objectBytesMax = 32 * 1024;
const cacheTtlMs: Ms = 10_000;
const pagesAheadMax = 4;

type ReadDeps = Pick<S3Deps, 'query' | 'freshness' | 'confirm' | 'reads'>;

export interface SharedReads {
  /** Sees every write that was acknowledged before the call. */
  readonly latest: (name: string) => Promise<NameRecord | null>;
  /** The state that `latest` last gave, unless this node has applied an entry since. */
  readonly likelyRoot: (name: string) => CidText | undefined;
  readonly objectAt: ContentReads['findObject'];
  readonly pageOf: ContentReads['listObjects'];
}

function createLatest(deps: ReadDeps): Pick<SharedReads, 'latest' | 'likelyRoot'> {
  const seen = new LRUCache<string, { record: NameRecord | null; index: number }>({ max: 100 });
  const cached = createCatalogCache<NameRecord | null>(deps);
  /** The wait ends early once as many reads have arrived as the last batch had. */
  let awaited = 0;
  let gathered = Promise.withResolvers<void>();
  const inBatch = createBatcher<string, NameRecord | null>({
    run: async (batch) => {
      await deps.confirm('required');
      for (const [name, readers] of Map.groupBy(batch, ({ item }) => item)) {
        const record = await cached(name, () => deps.query('names.get', { name }, localRead));
        seen.set(name, { record, index: deps.freshness().appliedIndex });
        for (const { resolve } of readers) resolve(record);
      }
      if (batch.length === 1) return;
      awaited = batch.length;
      gathered = Promise.withResolvers();
      await atMost(gatherMsMax, gathered.promise);
    },
  });
  return {
    likelyRoot: (name) => {
      const last = seen.get(name);
      return last?.index === deps.freshness().appliedIndex
        ? last.record?.versions[0].cid
        : undefined;
    },
    latest: (name) => {
      awaited -= 1;
      if (awaited === 0) gathered.resolve();
      return inBatch(name);
    },
  };
}

/** Keeps small objects by the CID of their bucket's state, so an entry can't become stale. */
function createObjectCache(deps: ReadDeps): SharedReads['objectAt'] {
  const cache = new LRUCache<string, FoundObject>({
    maxSize: cacheBytesMax,
    maxEntrySize: objectBytesMax,
    sizeCalculation: ({ object, bytes }) =>
      2 * JSON.stringify(object).length + (bytes?.length ?? 0),
    ttl: cacheTtlMs,
  });
  return async (place) => {
    const id = `${place.root} ${place.wantsBytes} ${place.key}`;
    const known = cache.get(id);
    if (known !== undefined) return known;
    const found = await deps.reads.findObject(place);
    if (found !== null) cache.set(id, found);
    return found;
  };
}

/** Reads a listing's next page while this one is sent. That page serves only the same state. */
function createPages(deps: ReadDeps): SharedReads['pageOf'] {
  const ahead = new LRUCache<string, Promise<ObjectPage | null>>({
    max: pagesAheadMax,
    ttl: cacheTtlMs,
    ttlAutopurge: true,
  });
  return async (root, query) => {
    const idOf = (after: string): string => JSON.stringify([root, { ...query, after }]);
    const early = ahead.get(idOf(query.after));
    ahead.delete(idOf(query.after));
    const page = (await early) ?? (await deps.reads.listObjects(root, query));
    // Many clients want only the first page. Unused pages stay, and so limit the wasted reads.
    if (page.next === null || query.after === '' || ahead.size === pagesAheadMax) return page;
    const next = deps.reads.listObjects(root, { ...query, after: page.next }).catch(() => null);
    ahead.set(idOf(page.next), next);
    // The call must leave for the content thread before this page is encoded.
    await nextTurn();
    return page;
  };
}

export const createSharedReads = (deps: ReadDeps): SharedReads => ({
  ...createLatest(deps),
  objectAt: createObjectCache(deps),
  pageOf: createPages(deps),
});
