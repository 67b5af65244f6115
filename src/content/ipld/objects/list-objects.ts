/**
 * Lists the objects of a tree as S3 does: in the order of their keys' UTF-8 bytes, in which a
 * folder sorts as its name with a slash. It reads the folders on its way and the nodes of one page.
 */
import type { CID } from 'multiformats/cid';
import { cidOfWalkKey, type WalkKey, walkKey } from '../dag-walk.ts';
import type { CompactEntry, NodeReader, NodeSource } from '../folder-nodes.ts';
import { type KeyOrder, type OrderedEntry, orderKeyOf } from './key-order.ts';
import { decodeEntryNode, type EntryNode } from './object-node.ts';
import { entryNodeOf, isMarker, type ListedObject, linkAt, listedOf } from './stored-object.ts';

const pageEntriesMax = 128;
/** One folder may fill the answer, so the nodes of its siblings are read only a few at a time. */
const groupEntriesMin = 2;
/** No key that a client can write continues with this. */
const lastCharacters = '\u{10ffff}'.repeat(256);
const depthMax = 512;

export interface ObjectQuery {
  readonly prefix: string;
  /** Empty for none. */
  readonly delimiter: string;
  /** Only keys and common prefixes after this text are listed. */
  readonly after: string;
  readonly limit: number;
}

export interface ObjectPage {
  readonly objects: readonly ListedObject[];
  readonly prefixes: readonly string[];
  /** The last key or prefix, if more follow. */
  readonly next: string | null;
}

export interface ListingDeps {
  readonly order: KeyOrder;
  readonly reader: NodeReader;
  readonly source: NodeSource;
}

/** The part of a folder that is walked. */
interface Range {
  readonly folder: WalkKey;
  /** The key of the folder, with its slash. Empty for the root. */
  readonly path: string;
  readonly namePrefix: string;
  /** An order key that is relative to the folder. */
  readonly after: string;
  readonly depth: number;
}

/** A common prefix is a plain text. */
type Item = ListedObject | string;
/** Items come in groups, because each yield costs a promise at every level of the tree. */
type Items = AsyncGenerator<readonly Item[]>;

const isName = ({ name }: CompactEntry): boolean => !/^\.{0,2}$|\//.test(name);

const isFolder = ({ folder }: OrderedEntry): boolean => folder !== null;

const isRead = (entry: OrderedEntry): boolean => entry.facts !== null || isFolder(entry);

/** The names that sort up to `after`, although their keys as folders may not. */
function namesAround(after: string): string[] {
  const [name = ''] = after.split('/', 1);
  const ends = [...name.matchAll(/(?<=.)[\0-.]/gs)].map(({ index }) => index);
  return name === '' ? [] : [...ends.map((end) => name.slice(0, end)), name];
}

function createWalk({ order, reader, source }: ListingDeps, query: ObjectQuery) {
  const { load, peek } = source;
  const pageEntries = Math.min(pageEntriesMax, query.limit + 1);

  async function readChild(
    ordered: OrderedEntry,
    block: Uint8Array | null | undefined,
  ): Promise<OrderedEntry | null> {
    const { entry } = ordered;
    const node = block ? decodeEntryNode(block) : await entryNodeOf(cidOfWalkKey(entry.cid), load);
    if (node === null || !isName(entry)) return null;
    if (node.type === 'folder') {
      // No listing shows the metadata, which may have kilobytes.
      ordered.folder = { ...node, info: null };
      return ordered;
    }
    const { bytes, modifiedAtMs, etag } = await objectOf('', entry, node);
    ordered.facts = { bytes, modifiedAtMs, etag };
    return ordered;
  }

  async function childrenOf(page: readonly OrderedEntry[]): Promise<readonly OrderedEntry[]> {
    const unread = page.filter((one) => !isRead(one));
    if (unread.length === 0) return page;
    const unsized = unread.filter(({ entry }) => !entry.isSized).map(({ entry }) => entry.cid);
    const peeked = peek?.(unsized) ?? [];
    let next = 0;
    const children = await Promise.all(
      page.map((one) =>
        isRead(one) ? one : readChild(one, one.entry.isSized ? null : peeked[next++]),
      ),
    );
    return children.filter((child) => child !== null);
  }

  /** In the order of their names. It may include some whose keys are not after `after`. */
  async function* candidatesOf({
    folder,
    namePrefix,
    after,
  }: Range): AsyncGenerator<readonly OrderedEntry[]> {
    const fits = ({ order: name }: OrderedEntry): boolean => name.startsWith(namePrefix);
    for (const name of namesAround(after))
      for await (const page of order.pagesFrom(reader, folder, name, 1)) {
        yield await childrenOf(page.filter((one) => one.order === name && fits(one)));
        break;
      }
    const from = namePrefix > after ? namePrefix : `${after}\0`;
    let groupEntries = groupEntriesMin;
    for await (const page of order.pagesFrom(reader, folder, from, pageEntries)) {
      const fitting = page.filter(fits);
      for (let at = 0; at < fitting.length;) {
        const children = await childrenOf(fitting.slice(at, at + groupEntries));
        at += groupEntries;
        const entersFolder = query.delimiter !== '/' && children.some(isFolder);
        groupEntries = entersFolder ? groupEntriesMin : Math.min(pageEntries, 8 * groupEntries);
        yield children;
      }
      if (fitting.length < page.length) return;
    }
  }

  function objectOf(key: string, entry: CompactEntry, node: EntryNode): Promise<ListedObject> {
    const link = () => ({ cid: cidOfWalkKey(entry.cid), size: entry.linkBytes ?? 0 });
    return listedOf(key, node, link, load);
  }

  async function* folderItems(range: Range, child: OrderedEntry): Items {
    const own = `${child.order}/`;
    const path = `${range.path}${child.entry.name}/`;
    const isAhead = own > range.after;
    if (query.delimiter === '/') return yield isAhead ? [path] : [];
    if (range.depth >= depthMax || !(isAhead || range.after.startsWith(own))) return;
    if (isAhead && child.folder && isMarker(child.folder))
      yield [await objectOf(path, child.entry, child.folder)];
    const after = isAhead ? '' : range.after.slice(own.length);
    yield* walk({ folder: child.entry.cid, path, namePrefix: '', after, depth: range.depth + 1 });
  }

  async function* walk(range: Range): Items {
    /** The folder `a` comes after the file `a.txt`. The last of these is the next one due. */
    const folders: OrderedEntry[] = [];
    let previous: string | undefined;
    for await (const page of candidatesOf(range)) {
      const objects: ListedObject[] = [];
      for (const child of page) {
        // Of links with one name, UnixFS reads the first.
        if (child.order === previous) continue;
        previous = child.order;
        for (let due = folders.at(-1); due && `${due.order}/` < child.order; due = folders.at(-1)) {
          yield objects.splice(0);
          yield* folderItems(range, folders.pop() as OrderedEntry);
        }
        if (child.facts === null) folders.push(child);
        else if (child.order > range.after)
          objects.push({ key: range.path + child.entry.name, ...child.facts });
      }
      yield objects;
    }
    for (const child of folders.reverse()) yield* folderItems(range, child);
  }

  /** The objects with the prefix after a key. With the delimiter `/`, folders are not entered. */
  return async function* itemsAfter(root: CID, afterKey: string): Items {
    const path = query.prefix.slice(0, query.prefix.lastIndexOf('/') + 1);
    const link = await linkAt(root, path.split('/').slice(0, -1), load);
    const node = link && (await entryNodeOf(link.cid, load));
    if (link === null || node?.type !== 'folder') return;
    const own = orderKeyOf(path);
    const after = orderKeyOf(afterKey);
    const isAhead = own > after;
    if (!isAhead && !after.startsWith(own)) return;
    if (isAhead && path === query.prefix && isMarker(node))
      yield [await listedOf(path, node, () => link, load)];
    yield* walk({
      folder: walkKey(link.cid),
      path,
      namePrefix: orderKeyOf(query.prefix.slice(path.length)),
      after: isAhead ? '' : after.slice(own.length),
      depth: 0,
    });
  };
}

async function* oneByOne(groups: Items): AsyncGenerator<Item> {
  for await (const group of groups) yield* group;
}

async function* itemsOf(deps: ListingDeps, root: CID, query: ObjectQuery): Items {
  const { prefix, delimiter } = query;
  const itemsAfter = createWalk(deps, query);
  if (delimiter === '' || delimiter === '/') return yield* itemsAfter(root, query.after);
  // With another delimiter, the walk begins again behind each common prefix.
  for (let after: string | null = query.after; after !== null;) {
    const items = oneByOne(itemsAfter(root, after)) as AsyncGenerator<ListedObject>;
    after = null;
    for await (const object of items) {
      const end = object.key.indexOf(delimiter, prefix.length);
      if (end < 0) {
        yield [object];
        continue;
      }
      const common = object.key.slice(0, end + delimiter.length);
      if (orderKeyOf(common) > orderKeyOf(query.after)) yield [common];
      const behind = common + lastCharacters;
      after = orderKeyOf(object.key) > orderKeyOf(behind) ? object.key : behind;
      break;
    }
  }
}

export async function listObjects(
  deps: ListingDeps,
  root: CID,
  query: ObjectQuery,
): Promise<ObjectPage> {
  const objects: ListedObject[] = [];
  const prefixes: string[] = [];
  let last: string | null = null;
  for await (const group of query.limit === 0 ? [] : itemsOf(deps, root, query))
    for (const item of group) {
      if (objects.length + prefixes.length === query.limit)
        return { objects, prefixes, next: last };
      if (typeof item === 'string') prefixes.push(item);
      else objects.push(item);
      last = typeof item === 'string' ? item : item.key;
    }
  return { objects, prefixes, next: null };
}
