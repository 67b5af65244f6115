/** Places in the tree of names and pins, and what lies at them. */
import type { FileEntry, FolderEntry } from '#api/client/generated/types.ts';
import { ApiError, get, urlOf } from './api.ts';
import { linkTo } from './route.ts';

/** The most that the API gives in one page. */
const listedMax = 1000;
const lookUpsAtOnce = 6;

/** `root` is a CID, or `@NAME` for whatever version is current. */
export const urlBelow = (route: string, root: string, path: string, query = {}): string =>
  urlOf(['v1', route, root, ...path.split('/').filter(Boolean)], query);

export const pathIn = (folder: string, below: string): string =>
  [folder, below].filter(Boolean).join('/');

export const parentOf = (path: string): string => path.split('/').slice(0, -1).join('/');

export const lastNameOf = (path: string): string => path.split('/').at(-1) ?? '';

/** The text of a filter, if that is a CID. */
export const cidIn = (text = ''): string | undefined =>
  /^(Qm\w{44}|ba[a-z2-7]{50,})$/.exec(text.trim())?.[0];

/** The current version of a name, which can be edited. */
export const linkToName = (name: string, path = ''): string =>
  linkTo('files', { cid: `@${name}`, path });

/** null if nothing is there. */
export const findEntry = (root: string, path: string): Promise<FileEntry | null> =>
  get<FileEntry>(urlBelow('files', root, path, { limit: 1 })).catch((thrown: unknown) => {
    if (thrown instanceof ApiError && thrown.status === 404) return null;
    throw thrown;
  });

/** A folder's CID, and those of the `names` that it has. A large folder is asked for each. */
export async function findEntries(
  root: string,
  path: string,
  names: readonly string[],
): Promise<{ readonly cid: string; readonly found: FolderEntry[] }> {
  const { cid, entries, next } = await get<FileEntry>(
    urlBelow('files', root, path, { limit: listedMax }),
  );
  const wanted = new Set(names);
  if (next === null) return { cid, found: entries.filter(({ name }) => wanted.has(name)) };
  const found: FolderEntry[] = [];
  for (let at = 0; at < names.length; at += lookUpsAtOnce) {
    const group = names.slice(at, at + lookUpsAtOnce);
    const answers = await Promise.all(group.map((name) => findEntry(root, pathIn(path, name))));
    found.push(...answers.filter((entry) => entry !== null));
  }
  return { cid, found };
}
