/** Refuses to make stored content public if it looks secret. Every door but S3 leads here. */
import { basename } from 'node:path/posix';
import { buffer } from 'node:stream/consumers';
import { LRUCache } from 'lru-cache';
import type { CidText, Ms } from '#base/brand.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import { within } from '#base/system/deadline.ts';
import { createSemaphore } from '#base/system/semaphore.ts';
import { listOf } from '#base/words.ts';
import type { Listing } from '#content/api.ts';
import { parseCid } from '#content/ipld/cid-text.ts';
import type { PinDeps } from '../pins/api.ts';
import { blockLoader } from '../pins/references.ts';
import { type Examined, scannedBytes, secretIn, suspectsAmong, suspectsText } from './secrets.ts';

/** The beginnings of at most this many files are read. Keys and tokens are mostly small. */
const smallReadsMax = 2000;
const largeReadsMax = 100;
const readsAtOnce = 8;
/** With more differences, one listing of the whole tree costs less than one of each. */
const listingsMax = 100;
/** Content that no node has yet must not hold up a change for long. */
const patience = { timeoutMs: 3000 as Ms };
/** The codes for content that has not arrived, or is no tree of files. */
const unlistable = ['not-found', 'unavailable', 'timeout', 'bad-request', 'too-large'];

type Deps = Pick<PinDeps, 'reads'>;

export interface Publication {
  readonly cid: CidText;
  /** The path or the pin's name under which it is known. It is judged like an inner path. */
  readonly path?: string;
  /** A version that is public already. Only what differs from it is checked. */
  readonly base?: CidText | undefined;
}

/** The globs of paths that may be public, although they look secret. */
export type Allowed = readonly string[] | undefined;

interface Examination {
  /** The root's own entry has the empty path. */
  readonly entries: readonly Examined[];
  readonly unread: number;
  /** False if a file could not be read, so that another try may find more. */
  readonly isWhole: boolean;
}

/** Content never changes, and a move is planned several times. */
const examinations = new LRUCache<string, Examination>({
  maxSize: 200_000,
  sizeCalculation: ({ entries }) => 1 + entries.length,
  ttl: 600_000,
});

async function changedPaths(deps: Deps, base: CidText, cid: CidText): Promise<string[]> {
  const { differences } = await import('#content/ipld/tree-diff.ts');
  const treeOf = (text: CidText) => {
    const root = parseCid(text, 'cid');
    const load = blockLoader(deps, root);
    return { root, load: (one: typeof root) => within(patience.timeoutMs, 'a block', load(one)) };
  };
  const found = differences(treeOf(base), treeOf(cid), { ignoresFolderAttributes: true });
  const all = await Array.fromAsync(found);
  return all.flatMap(({ path, change }) => (change === 'removed' ? [] : path));
}

async function listingOf({ reads }: Deps, cid: CidText, paths: string[]): Promise<Listing[]> {
  if (paths.length > listingsMax) {
    const wanted = new Set(paths);
    const isWanted = ({ path }: Listing): boolean =>
      path.split('/').some((_, at, names) => wanted.has(names.slice(0, at + 1).join('/')));
    return (await reads.ls(cid, '', patience)).filter(isWanted);
  }
  const all: Listing[][] = [];
  for (const top of paths) {
    const listed = await reads.ls(cid, top, patience);
    all.push(listed.map((one) => ({ ...one, path: [top, one.path].filter(Boolean).join('/') })));
  }
  return all.flat();
}

async function headOf({ reads }: Deps, root: CidText, { cid, path, bytes }: Listing) {
  const place = [cid ?? root, cid ? '' : path] as const;
  if (bytes <= scannedBytes) return (await reads.peek(...place, patience))?.content;
  return buffer(reads.cat(...place, { ...patience, span: { offset: 0, length: scannedBytes } }));
}

async function examine(deps: Deps, { cid, base }: Publication): Promise<Examination> {
  // A base that can't be compared leaves all of the content to be checked.
  const paths = base === undefined ? [''] : await changedPaths(deps, base, cid).catch(() => ['']);
  const listing = await listingOf(deps, cid, paths);
  const files = listing.filter(({ type, symlink }) => type === 'file' && !symlink);
  const small = files.filter(({ bytes }) => bytes <= scannedBytes).slice(0, smallReadsMax);
  const large = files.filter(({ bytes }) => bytes > scannedBytes).slice(0, largeReadsMax);
  const secrets = new Map<string, string | null>();
  const reading = createSemaphore(readsAtOnce);
  async function read(file: Listing): Promise<void> {
    const head = await headOf(deps, cid, file).catch(unlessAbsent);
    if (head) secrets.set(file.path, secretIn(head));
  }
  await Promise.all([...small, ...large].map((file) => reading.run(() => read(file))));
  const entries = listing.map(({ path, type }) => ({ path, type, secret: secrets.get(path) }));
  const isWhole = secrets.size === small.length + large.length;
  return { entries, unread: files.length - secrets.size, isWhole };
}

function unlessAbsent(thrown: unknown): null {
  if (unlistable.includes(asAgentError(thrown).code)) return null;
  throw thrown;
}

/** Throws `conflict` if an entry looks secret, and matches no glob of `allowed`. */
export function refuseSecrets(entries: Iterable<Examined>, allowed: Allowed = []): void {
  const suspects = suspectsAmong(entries, allowed);
  if (suspects.length === 0) return;
  const remedy = 'Leave it out, or confirm with --allow-secret GLOB, in the HTTP API ?allowSecret=';
  throw new AgentError('conflict', `${suspectsText(suspects)}${remedy}GLOB`);
}

/** Throws like `refuseSecrets`. Resolves with sentences on what is hidden, or was not checked. */
export async function guardStored(
  deps: Deps,
  publication: Publication,
  allowed: Allowed,
): Promise<string[]> {
  const { cid, base, path: top = '' } = publication;
  if (allowed?.includes('*')) return [];
  const key = `${cid} ${base}`;
  const found = examinations.get(key) ?? (await examine(deps, publication).catch(unlessAbsent));
  if (found?.isWhole) examinations.set(key, found);
  const entries =
    found?.entries.map((one) => ({ ...one, path: one.path || basename(top) || cid })) ?? [];
  refuseSecrets([{ path: top, type: 'directory' }, ...entries], allowed);
  if (found === null) return [`${cid} can't be listed, so it is not checked for secrets`];
  const hidden = new Set(entries.flatMap(({ path }) => /^(.*?\/)??\.[^/]*/.exec(path)?.[0] ?? []));
  hidden.delete('.well-known');
  return [
    found.unread > 0 && `${found.unread} of the files are checked only by their names`,
    hidden.size > 0 && `it includes hidden ${listOf([...hidden].slice(0, 20))}`,
  ].filter((note) => note !== false);
}
