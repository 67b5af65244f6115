/** Refuses to make stored content public if it looks secret. Every door but S3 leads here. */
import { basename } from 'node:path/posix';
import { LRUCache } from 'lru-cache';
import type { CidText, Ms } from '../base/brand.ts';
import { AgentError, asAgentError } from '../base/error.ts';
import { listOf } from '../base/words.ts';
import type { Listing } from '../content/api.ts';
import { parseCid } from '../content/formats/cid-text.ts';
import type { PinDeps } from '../pins/api.ts';
import { blockLoader } from '../pins/references.ts';
import { within } from '../system/deadline.ts';
import { createSemaphore } from '../system/semaphore.ts';
import { type Examined, scannedBytes, secretIn, suspectsAmong, suspectsText } from './secrets.ts';

/** At most this many small files are read. Keys and tokens are small. */
const readsMax = 2000;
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
}

/** Content never changes, and a move is planned several times. */
const examinations = new LRUCache<string, Examination>({
  maxSize: 200_000,
  sizeCalculation: ({ entries }) => 1 + entries.length,
  ttl: 600_000,
});

async function changedPaths(deps: Deps, base: CidText, cid: CidText): Promise<string[]> {
  const { differences } = await import('../content/formats/tree-diff.ts');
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

async function examine(deps: Deps, { cid, base }: Publication): Promise<Examination> {
  // A base that can't be compared leaves all of the content to be checked.
  const paths = base === undefined ? [''] : await changedPaths(deps, base, cid).catch(() => ['']);
  const listing = await listingOf(deps, cid, paths);
  const small = listing.filter(
    ({ type, bytes, symlink }) => type === 'file' && !symlink && bytes <= scannedBytes,
  );
  const secrets = new Map<string, string | null>();
  const reading = createSemaphore(readsAtOnce);
  async function read({ path, cid: own }: Listing): Promise<void> {
    const peeked = await deps.reads.peek(own ?? cid, own ? '' : path, patience).catch(unlessAbsent);
    if (peeked?.content) secrets.set(path, secretIn(peeked.content));
  }
  await Promise.all(small.slice(0, readsMax).map((file) => reading.run(() => read(file))));
  const entries = listing.map(({ path, type }) => ({ path, type, secret: secrets.get(path) }));
  return { entries, unread: small.length - secrets.size };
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
  if (found?.unread === 0) examinations.set(key, found);
  const entries = found?.entries.map((one) => ({ ...one, path: one.path || basename(top) })) ?? [];
  refuseSecrets([{ path: top, type: 'directory' }, ...entries], allowed);
  if (found === null) return [`${cid} can't be listed, so it is not checked for secrets`];
  const hidden = new Set(entries.flatMap(({ path }) => /^(.*?\/)??\.[^/]*/.exec(path)?.[0] ?? []));
  hidden.delete('.well-known');
  return [
    found.unread > 0 && `${found.unread} of the small files are checked only by their names`,
    hidden.size > 0 && `it includes hidden ${listOf([...hidden].slice(0, 20))}`,
  ].filter((note) => note !== false);
}
