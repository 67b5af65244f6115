/**
 * Keeps a tree within what a listing takes. A move or a copy costs nothing, so a few of them could
 * make paths too long, or entries too many, for the name to be read again.
 */
import { LRUCache } from 'lru-cache';
import { AgentError } from '#base/error.ts';
import { dagPbCode } from '../cid-text.ts';
import { type WalkKey, walkKey } from '../dag-walk.ts';
import { listedEntriesMax, pathCharsMax } from '../entry-path.ts';
import { type Draft, type DraftFolder, shownPath } from './draft.ts';
import { type FolderBlock, type FolderBlocks, type Linked, targetOfLink } from './folder-blocks.ts';
import { findEntry, leadsToShard } from './folders.ts';

/** What lies below an entry. Both numbers are lower bounds. */
interface Extent {
  readonly entries: number;
  /** The characters that the longest path below adds to the entry's own. */
  readonly characters: number;
}

const nothing: Extent = { entries: 0, characters: 0 };

/**
 * Only its block tells a large file from a folder. After this many files, an edit stops reading and
 * takes the remaining entries for files, so that it does not hold up the name's other edits.
 */
const filesReadMax = 2000;
/** An edit that adds no more than single puts could is not checked against the whole tree. */
const uncheckedEntriesMax = 1000;
const rawHead = '\x01\x55';

/** By the CID of a folder or shard. */
const measured = new LRUCache<WalkKey, Extent>({ max: 50_000 });

const joined = (a: Extent, b: Extent): Extent => ({
  entries: a.entries + b.entries,
  characters: Math.max(a.characters, b.characters),
});

const asEntry = (nameLength: number, below: Extent): Extent => ({
  entries: 1 + below.entries,
  characters: 1 + nameLength + below.characters,
});

export interface ExtentCheck {
  /** Throws `too-large` if a path below the entry would be too long at this place. */
  place(entry: Draft, names: readonly string[]): Promise<void>;
  /** Like `place`, for an entry that adds to the tree. */
  add(entry: Draft, names: readonly string[]): Promise<void>;
  /** Throws `too-large` if the added folders have left the tree with too many entries. */
  finish(root: Draft): Promise<void>;
}

export function createExtentCheck(blocks: FolderBlocks): ExtentCheck {
  const drafts = new Map<DraftFolder, Extent>();
  let filesRead = 0;
  let added = 0;

  async function ofBlock({ isShard, links }: FolderBlock, depth: number): Promise<Extent> {
    let extent = nothing;
    for (const link of links) {
      const isInner = isShard && leadsToShard(link);
      const isRaw = link.cid.startsWith(rawHead);
      const below = isRaw ? nothing : await ofLinked(targetOfLink(link), depth + 1, isInner);
      const nameLength = link.name.length - (isShard ? 2 : 0);
      extent = joined(extent, isInner ? below : asEntry(nameLength, below));
      if (extent.entries > listedEntriesMax) break;
    }
    return extent;
  }

  async function ofLinked({ cid }: Linked, depth: number, isShard = false): Promise<Extent> {
    if (cid.code !== dagPbCode || depth > pathCharsMax) return nothing;
    const known = measured.get(walkKey(cid));
    if (known !== undefined) return known;
    if (filesRead >= (isShard ? Number.POSITIVE_INFINITY : filesReadMax)) return nothing;
    const block = await blocks.read(cid).catch(() => {
      // A lost block must not keep its folder from being moved.
      filesRead = Number.POSITIVE_INFINITY;
      return null;
    });
    if (block === null) {
      filesRead += 1;
      return nothing;
    }
    const extent = await ofBlock(block, depth);
    if (filesRead < filesReadMax) measured.set(walkKey(cid), extent);
    return extent;
  }

  /** The entries of the base that the draft has neither replaced nor removed. */
  async function ofUnchanged({ base, changed }: DraftFolder): Promise<Extent> {
    if (!base.isShard)
      return ofBlock({ ...base, links: base.links.filter(({ name }) => !changed.has(name)) }, 0);
    let { entries, characters } = await ofBlock(base, 0);
    for (const [name] of changed) {
      const old = await findEntry(blocks, base, name);
      if (old === null) continue;
      const gone = asEntry(name.length, await ofLinked(old, 0));
      entries -= gone.entries;
      if (gone.characters >= characters) characters = 0;
    }
    return { entries: Math.max(0, entries), characters };
  }

  async function extentOf(draft: Draft): Promise<Extent> {
    if (!('base' in draft)) return ofLinked(draft, 0);
    const known = drafts.get(draft);
    if (known !== undefined) return known;
    let extent = await ofUnchanged(draft);
    for (const [name, child] of draft.changed)
      if (child !== null) extent = joined(extent, asEntry(name.length, await extentOf(child)));
    drafts.set(draft, extent);
    return extent;
  }

  async function place(entry: Draft, names: readonly string[]): Promise<Extent> {
    const extent = await extentOf(entry);
    const length = names.reduce((sum, name) => sum + 1 + name.length, extent.characters - 1);
    if (length <= pathCharsMax) return extent;
    const where = shownPath(names).slice(0, 120);
    const why = `would have ${length} characters; the most is ${pathCharsMax}`;
    throw new AgentError('too-large', `a path at or below ${where} ${why}`);
  }

  return {
    place: async (entry, names) => void (await place(entry, names)),
    add: async (entry, names) => {
      const { entries } = await place(entry, names);
      added += entries;
    },
    finish: async (root) => {
      if (added <= uncheckedEntriesMax) return;
      if ((await extentOf(root)).entries <= listedEntriesMax) return;
      const why = `more than ${listedEntriesMax} files and folders, which can't be listed`;
      throw new AgentError('too-large', `the name would have ${why}`);
    },
  };
}
