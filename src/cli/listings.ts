/**
 * Reads what `ls` and `du` show. The agent sorts and measures. If it refuses, because the folder is
 * too large or its release too early, that is done here from the whole listing.
 */
import { json } from 'node:stream/consumers';
import {
  type Client,
  ClientError,
  type ContentListing,
  type FileEntry,
  type FilePage,
  type InputOf,
} from '#api/client/index.ts';
import { byNameKey, nameKeyOf } from '#base/name-order.ts';
import { ExitError } from './exit-code.ts';
import { contentAt, type Place, readAt } from './pin-name.ts';

export const pageSize = 1000;

export type TreeOrder = Pick<InputOf<'listFiles'>, 'sort' | 'descending'>;
type EntryOrder = Pick<InputOf<'getFile'>, 'sort' | 'descending'>;

const ifRefused =
  <T>(instead: () => Promise<T>) =>
  (thrown: unknown): Promise<T> => {
    const code = thrown instanceof ClientError ? thrown.code : null;
    if (code === 'bad-request' || code === 'too-large') return instead();
    throw thrown;
  };

async function rowsOf(client: Client, query: InputOf<'listFiles'>, limit: number) {
  const page = (after: string | undefined, known: number): Promise<FilePage> =>
    client.listFiles({ ...query, after, limit: Math.min(pageSize, limit - known) });
  const all = await page(undefined, 0);
  while (all.next && all.pins.length < limit) {
    const { pins, next } = await page(all.next, all.pins.length);
    all.pins.push(...pins);
    all.next = next;
  }
  return all;
}

/** The first names and loose pins. */
export const topLevelOf = (client: Client, order: TreeOrder, limit: number): Promise<FilePage> =>
  rowsOf(client, { ...order, tree: true }, limit);

/** A place with its first `limit` entries. */
export async function readEntries(
  client: Client,
  place: Place,
  order: EntryOrder,
  limit: number,
): Promise<FileEntry> {
  const pageAt = (offset: number): Promise<FileEntry> => {
    const query = { ...order, offset, limit: Math.min(pageSize, limit - offset) };
    return readAt(place, (cid) =>
      place.path === ''
        ? client.getFile({ cid, ...query })
        : client.getFilePath({ cid, path: place.path, ...query }),
    );
  };
  const found = await pageAt(0);
  while (found.next !== null && found.next < limit) {
    const more = await pageAt(found.next);
    if (more.cid !== found.cid)
      throw new ExitError('conflict', 'the folder changed while it was listed; try again');
    found.entries.push(...more.entries);
    found.next = more.next;
  }
  return found;
}

type Sort = 'name' | 'size' | undefined;

async function sortHere(client: Client, place: Place, sort: Sort, limit: number) {
  // A large folder is stored in the order of hashes, so the first in any other order can be last.
  const found = await readEntries(client, place, {}, sort === undefined ? limit : Infinity);
  const keyed = found.entries.map((entry) => ({ entry, ...entry, key: nameKeyOf(entry.name) }));
  keyed.sort((a, b) => (sort === 'size' && (b.bytes ?? 0) - (a.bytes ?? 0)) || byNameKey(a, b));
  const entries = keyed.slice(0, limit).map(({ entry }) => entry);
  return { ...found, entries, next: keyed.length > limit ? limit : found.next };
}

/** A place with its first entries by name, or its largest. */
export const sortedEntriesOf = (
  client: Client,
  place: Place,
  sort: Sort,
  limit: number,
): Promise<FileEntry> =>
  readEntries(client, place, { sort: sort ?? 'name', descending: sort === 'size' }, limit).catch(
    ifRefused(() => sortHere(client, place, sort, limit)),
  );

export interface Usage {
  readonly bytes: number;
  readonly count: number;
  /** The largest first. */
  readonly entries: readonly {
    readonly name: string;
    readonly bytes: number | null;
    readonly public?: boolean;
  }[];
}

async function measureHere(client: Client, place: Place, text: string): Promise<Usage> {
  const { body } = await contentAt(client, place, true);
  const { items } = (await json(body)) as ContentListing;
  const sizes = new Map<string, number>();
  for (const item of items) {
    const [first = ''] = item.path.split('/');
    const isFolder = item.type === 'directory' || first !== item.path;
    if (first === '' && isFolder) continue;
    const name = first === '' ? text : `${first}${isFolder ? '/' : ''}`;
    sizes.set(name, (sizes.get(name) ?? 0) + (item.type === 'file' ? item.bytes : 0));
  }
  const entries = [...sizes].map(([name, bytes]) => ({ name, bytes }));
  const bytes = entries.reduce((sum, entry) => sum + entry.bytes, 0);
  return { bytes, count: entries.length, entries: entries.sort((a, b) => b.bytes - a.bytes) };
}

/** The bytes of the files below each entry of a folder. A file is its own entry, named `text`. */
export function usageOf(client: Client, place: Place, text: string, limit: number): Promise<Usage> {
  const here = (): Promise<Usage> => measureHere(client, place, text);
  const order = { sort: 'usage', descending: true } as const;
  return readEntries(client, place, order, Math.max(1, limit)).then((found) => {
    if (found.type !== 'directory') return here();
    const entries = found.entries.map(({ name, type, bytes }) => ({
      name: type === 'directory' ? `${name}/` : name,
      bytes,
    }));
    return { bytes: found.bytes ?? 0, count: found.total ?? 0, entries };
  }, ifRefused(here));
}
