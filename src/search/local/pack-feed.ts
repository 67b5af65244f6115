/**
 * Fetches the packs that this node's index has not read, and hands them to it. A pack that cannot
 * be had is left out from then on, so that queries do not wait for it, and is tried on the side.
 */
import type { CidText } from '#base/brand.ts';
import { asAgentError, errorText } from '#base/error.ts';
import type { ReadPack } from '../packs/pack-store.ts';
import { packIn } from '../plan/packs.ts';

export interface PackFeedDeps {
  readonly read: ReadPack;
  /** The next keys of the rows of unread packs, in order; none at the end. */
  readonly unread: (after: string) => Promise<readonly string[]>;
  readonly unpack: (key: string, bytes: Uint8Array) => Promise<void>;
}

export interface PackFeed {
  /** Feeds every unread pack that has not failed before. */
  feed(): Promise<void>;
  /** Tries some of the failed packs. Resolves with true if one of them can be had now. */
  retry(): Promise<boolean>;
  /** Says what the index lacks, or is null. */
  missing(): string | null;
}

const width = 8;
const retriedMax = 64;

async function inParallel<T>(items: readonly T[], work: (item: T) => Promise<void>): Promise<void> {
  const rest = items.values();
  const worker = async (): Promise<void> => {
    for (const item of rest) await work(item);
  };
  await Promise.all(Array.from({ length: width }, worker));
}

export function createPackFeed({ read, unread, unpack }: PackFeedDeps): PackFeed {
  /** The cause for each pack, with those that were tried last at the end. */
  const failed = new Map<CidText, { readonly cause: string; readonly isFinal: boolean }>();

  async function fetch(cid: CidText): Promise<Uint8Array | null> {
    try {
      const bytes = await read(cid);
      failed.delete(cid);
      return bytes;
    } catch (thrown) {
      failed.delete(cid);
      failed.set(cid, { cause: errorText(thrown), isFinal: false });
      return null;
    }
  }

  async function feedOne(key: string): Promise<void> {
    const cid = packIn(key);
    const bytes = failed.has(cid) ? null : await fetch(cid);
    if (bytes === null) return;
    await unpack(key, bytes).catch((thrown: unknown) => {
      if (asAgentError(thrown).code !== 'damaged') throw thrown;
      failed.set(cid, { cause: `the stored result ${cid}: ${errorText(thrown)}`, isFinal: true });
    });
  }

  return {
    feed: async () => {
      const removed = new Set(failed.keys());
      for (let keys = await unread(''); keys.length > 0; keys = await unread(keys.at(-1) ?? '')) {
        for (const key of keys) removed.delete(packIn(key));
        await inParallel(keys, feedOne);
      }
      for (const cid of removed) failed.delete(cid);
    },
    retry: async () => {
      const cids = [...failed].flatMap(([cid, { isFinal }]) => (isFinal ? [] : [cid]));
      let hasFound = false;
      await inParallel(cids.slice(0, retriedMax), async (cid) => {
        if ((await fetch(cid)) !== null) hasFound = true;
      });
      return hasFound;
    },
    missing: () => {
      const [first] = failed.values();
      if (first === undefined) return null;
      return `results may be missing, since ${failed.size} cannot be read, such as ${first.cause}`;
    },
  };
}
