/** Stops a command before it makes something public that the user may not mean to publish. */

import { closeSync, constants, openSync, readSync } from 'node:fs';
import { basename, dirname, join, normalize, resolve } from 'node:path';
import { buffer, json } from 'node:stream/consumers';
import type { Command } from 'commander';
import { listOf } from '../base/words.ts';
import { ClientError, type ContentListing } from '../client/index.ts';
import { isNameReference, versionReferenceOf } from '../content/formats/name-reference.ts';
import { createSemaphore } from '../system/semaphore.ts';
import { asMissing } from './client/failure.ts';
import type { Context } from './command.ts';
import { isList, spellingsOf } from './exclude.ts';
import { ExitError } from './exit-code.ts';
import type { Tree } from './local-tree.ts';
import { repeated } from './option-values.ts';
import { cidPlaceOf, contentAt } from './pin-name.ts';
import { type Examined, isSecretFolder, scannedBytes, secretIn, suspectsAmong } from './secrets.ts';
import { unreadablePath } from './stable-file.ts';
import { clean } from './table.ts';

const suspectsShownMax = 20;
/** At most this many small files of stored content are read. Each costs a request. */
const storedReadsMax = 2000;
const readsAtOnce = 8;

export const withSecretOption = (command: Command): Command =>
  command.option(
    '--allow-secret <glob>',
    'confirm that what matches may be public, although it looks like a secret; repeat for each',
    repeated,
  );

const allowedIn = ({ options }: Context): readonly string[] =>
  (options.allowSecret as string[] | undefined) ?? [];

/** The command was refused because some files seem to contain secrets. */
export class SecretsError extends ExitError {}

function refuseSecrets(entries: Examined[], allowed: readonly string[], remedy: string): void {
  const suspects = suspectsAmong(entries, allowed);
  if (suspects.length === 0) return;
  const lines = suspects
    .slice(0, suspectsShownMax)
    .map(({ path, why }) => `  ${clean(path)}: ${why}\n`);
  const more = suspects.length - lines.length;
  throw new SecretsError(
    'conflict',
    `nothing was made public, because this looks secret:\n${lines.join('')}` +
      `${more > 0 ? `  and ${more} more\n` : ''}${remedy}, or confirm with --allow-secret GLOB`,
  );
}

/** Blocks, because a trip to the thread pool takes longer than the calls. */
function secretInFile(path: string): string | null {
  let file: number | null = null;
  try {
    file = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
    const head = Buffer.allocUnsafe(scannedBytes);
    return secretIn(head.subarray(0, readSync(file, head)));
  } catch (cause) {
    throw unreadablePath(path, cause);
  } finally {
    if (file !== null) closeSync(file);
  }
}

/** `secretAt` stands in for reading the beginning of each file, by its path in the tree. */
export function guardTree(
  context: Context,
  top: string,
  tree: Tree,
  secretAt = (path: string): string | null => secretInFile(join(top, path)),
  remedyForFile = 'Leave --public out',
): void {
  const list = tree.unmatched.find(isList);
  if (list !== undefined)
    throw new ExitError('usage', `--exclude takes one glob, not the list '${list}'; repeat it`);
  const name = basename(resolve(top));
  const entries: Examined[] = tree.items.map(({ path, type, symlink }) => ({
    path: path || name,
    type,
    // A link publishes its text, and nothing of its target.
    secret: type === 'file' && !symlink ? secretAt(path) : null,
  }));
  // Check the folders of the typed path too, and the folder that is or holds the top entry.
  const folder = tree.isFolder ? normalize(top) : dirname(normalize(top));
  for (const path of [...folder.split('/'), basename(resolve(folder))])
    entries.push({ path, type: 'directory' });
  const allowed = allowedIn(context).flatMap((glob) => spellingsOf(glob, top));
  refuseSecrets(
    entries,
    allowed,
    tree.isFolder ? 'Leave it out with --exclude GLOB' : remedyForFile,
  );
}

/** For the path that something gets in a public name. `source` has been checked under its own. */
export function guardDestination(context: Context, path: string, source: string): void {
  const entries: Examined[] = [{ path: dirname(path), type: 'directory' }];
  if (basename(path) !== basename(source))
    entries.push({ path, type: 'directory' }, { path, type: 'file' });
  refuseSecrets(entries, allowedIn(context), 'Put it elsewhere');
}

/** For a stream that has been stored as a private pin. `secret` is from `secretIn`. */
export function guardStream(
  context: Context,
  cid: string,
  path: string,
  secret: string | null,
): void {
  const remedy = `It is stored as the private pin ${cid}. Leave it so`;
  refuseSecrets([{ path, type: 'file', secret }], allowedIn(context), remedy);
}

/** Checks the beginning of standard input before any of it is sent, and returns all of it. */
export async function guardInput(
  context: Context,
  path: string,
): Promise<AsyncIterable<Uint8Array>> {
  const reader = process.stdin[Symbol.asyncIterator]();
  let head = Buffer.alloc(0);
  while (head.length < scannedBytes) {
    const { done, value } = await reader.next();
    if (done) break;
    head = Buffer.concat([head, value]);
  }
  const secret = secretIn(head.subarray(0, scannedBytes));
  refuseSecrets([{ path, type: 'file', secret }], allowedIn(context), 'Put it elsewhere');
  return (async function* () {
    yield head;
    yield* { [Symbol.asyncIterator]: () => reader };
  })();
}

/** The codes for content that has not arrived, or is no tree of files. */
const unlistable = ['not-found', 'unavailable', 'timeout', 'bad-request', 'too-large'];

function unlessAbsent(thrown: unknown): null {
  if (thrown instanceof ClientError && unlistable.includes(thrown.code)) return null;
  throw thrown;
}

const tell = ({ io }: Context, text: string): void => io.err(`bellwether: ${clean(text)}\n`);

/** What the small files of a listing hold, by their paths. Keys and tokens are small. */
async function secretsIn(context: Context, listing: ContentListing) {
  const { client } = context;
  const small = listing.items.filter(
    ({ type, bytes, symlink }) => type === 'file' && !symlink && bytes <= scannedBytes,
  );
  const secrets = new Map<string, string | null>();
  const reads = createSemaphore(readsAtOnce);
  async function examine(inner: string): Promise<void> {
    const { cid } = listing;
    const path = [listing.path, inner].filter(Boolean).join('/');
    const answer = await contentAt(client, { cid, path }).catch(unlessAbsent);
    if (answer !== null) secrets.set(inner, secretIn(await buffer(answer.body)));
  }
  const first = small.slice(0, storedReadsMax);
  await Promise.all(first.map(({ path }) => reads.run(() => examine(path))));
  const unread = small.length - secrets.size;
  if (unread > 0) tell(context, `${unread} of the small files are checked only by their names`);
  return secrets;
}

/** The entries of stored content, or null if they can't be listed. What is public has none. */
async function entriesOf(context: Context, target: string): Promise<Examined[] | null> {
  const { client } = context;
  const place = isNameReference(target) ? { cid: target, path: '' } : cidPlaceOf(target);
  if (place === null) return [];
  const { cid } = place;
  const pin = await client.getPin({ cid }).catch(asMissing);
  const isPinned = !('detail' in pin);
  if (isPinned && pin.public) return [];
  // A listing would wait for blocks that no node has yet.
  if (isPinned && pin.bytes === null && !pin.verified) return null;
  const { body } = await contentAt(client, place, true);
  const listing = (await json(body)) as ContentListing;
  const name = basename(listing.path || (isPinned ? pin.name : ''));
  const secrets = await secretsIn(context, listing);
  const entries = listing.items.map(({ path, type }) => ({
    path: path || name,
    type,
    secret: secrets.get(path),
  }));
  // A pin of a secret folder has that folder's name.
  const isNamedFolder = listing.path === '' && isSecretFolder(name);
  return isNamedFolder ? [{ path: name, type: 'directory' }, ...entries] : entries;
}

/** The path that the target gives below its name or CID. It may lead through a secret folder. */
const pathIn = (target: string): string =>
  versionReferenceOf(target)?.path.slice(1) ?? cidPlaceOf(target)?.path ?? '';

/** For content that is in the cluster already. It can leave nothing out. */
export async function guardStored(
  context: Context,
  target: string,
  remedy = 'Add the files again with --public and --exclude GLOB',
): Promise<void> {
  const entries = await entriesOf(context, target).catch(unlessAbsent);
  const above: Examined = { path: pathIn(target), type: 'directory' };
  refuseSecrets([above, ...(entries ?? [])], allowedIn(context), remedy);
  if (entries === null)
    return tell(context, `${target} can't be listed, so it is not checked for secrets`);
  const hidden = new Set(entries.flatMap(({ path }) => /^(.*?\/)??\.[^/]*/.exec(path)?.[0] ?? []));
  hidden.delete('.well-known');
  if (hidden.size > 0) tell(context, `${target} includes hidden ${listOf([...hidden])}`);
}
