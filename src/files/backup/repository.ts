/**
 * A target that is unlocked. `key.age` holds the age identity that all its other files are
 * encrypted for, sealed with the operator's passphrase. Each generation has a copy of that file.
 */

import { isUtf8 } from 'node:buffer';
import { hash } from 'node:crypto';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import type { z } from 'zod';
import { AgentError, asAgentError } from '#base/error.ts';
import {
  decrypted,
  encrypted,
  passphraseIdentity,
  passphraseRecipient,
  typedForm,
  workFactorDefault,
} from '#base/system/age.ts';
import { parseStoredJson } from '#base/system/stored-file.ts';
import { type Generation, keyPath, listGenerations } from './layout.ts';
import type { Target } from './targets/api.ts';
import { isTempFile } from './targets/folder.ts';

const format = 1;

export interface Repository {
  readonly target: Target;
  /** The cluster whose backups it takes. */
  readonly clusterId: string;
  readonly identity: string;
  readonly recipient: string;
  /** The bytes of `key.age`. */
  readonly sealedKey: Buffer;
  /** As listed when it was opened, oldest first. */
  readonly generations: readonly Generation[];
}

/** Identifies the target, whatever path or address it is opened under. */
export const idOfTarget = ({ recipient }: Repository): string =>
  hash('sha256', recipient).slice(0, 32);

/** Whether a file is missing or damaged, as opposed to a failure of the whole target. */
export const isLoss = (thrown: unknown): thrown is AgentError =>
  thrown instanceof AgentError && (thrown.code === 'not-found' || thrown.code === 'damaged');

/** For `catch`. */
export function nullIfLost(thrown: unknown): null {
  if (isLoss(thrown)) return null;
  throw thrown;
}

export const readRaw = (target: Target, path: string): Promise<Buffer | null> =>
  buffer(target.get(path)).catch(nullIfLost);

async function unseal(sealedKey: Buffer, passphrase: Uint8Array): Promise<string | null> {
  const file = Readable.from([sealedKey]);
  const plain = decrypted(passphraseIdentity(typedForm(passphrase)), file, keyPath);
  return buffer(plain).then(String, nullIfLost);
}

async function repositoryOf(
  { target, generations }: Pick<Repository, 'target' | 'generations'>,
  sealedKey: Buffer,
  text: string,
): Promise<Repository> {
  const [, version, clusterId, identity] =
    /^# bellwether backups (\d+)\n# cluster (\w+)\n(AGE-SECRET-KEY-\w+)$/m.exec(text) ?? [];
  if (Number(version) !== format || clusterId === undefined || identity === undefined)
    throw new AgentError(
      'not-built',
      `${target.shown} was made by another program, or by a later release`,
    );
  const recipient = await identityToRecipient(identity);
  return { target, generations, clusterId, identity, recipient, sealedKey };
}

/** The files that a desktop or a NAS puts into any folder. */
const isSystemFile = (path: string): boolean =>
  /(^|\/)(\.DS_Store|\._[^/]*|Thumbs\.db|desktop\.ini|@eaDir\/.*)$/.test(path);

async function firstFileOf(target: Target): Promise<string | null> {
  for await (const { path } of target.list())
    if (!isTempFile(path) && !isSystemFile(path)) return path;
  return null;
}

export const isEmptyTarget = async (target: Target): Promise<boolean> =>
  (await firstFileOf(target)) === null;

/** null if the target is empty. Throws `forbidden` for a wrong passphrase. */
export async function findRepository(
  target: Target,
  passphrase: Uint8Array,
): Promise<Repository | null> {
  const first = await firstFileOf(target);
  if (first === null) return null;
  const own = await readRaw(target, keyPath);
  const generations = await listGenerations(target);
  const tried: Buffer[] = [];
  for (const path of [keyPath, ...generations.map(({ paths }) => paths.keyCopy)]) {
    const sealedKey = path === keyPath ? own : await readRaw(target, path);
    if (sealedKey === null || tried.some((one) => one.equals(sealedKey))) continue;
    tried.push(sealedKey);
    const text = await unseal(sealedKey, passphrase);
    if (text !== null) return repositoryOf({ target, generations }, sealedKey, text);
  }
  if (tried.length > 0)
    throw new AgentError(
      'forbidden',
      `this passphrase or key file does not open ${target.shown}; nothing was changed`,
    );
  throw new AgentError(
    'bad-request',
    `${target.shown} has files (${first}) but no ${keyPath}: choose an empty target`,
  );
}

/** A key that was pasted back may have gained spaces or empty lines. Drops them if it needs to. */
export async function trimPassphraseIfNeeded(
  target: Target,
  given: Uint8Array,
): Promise<Uint8Array> {
  const trimmed = Buffer.from(Buffer.from(given).toString().trim());
  if (!isUtf8(given) || trimmed.equals(given)) return given;
  // Any other error is left to the next caller that opens the target.
  return findRepository(target, given).then(
    () => given,
    (thrown: unknown) => (asAgentError(thrown).code === 'forbidden' ? trimmed : given),
  );
}

export async function openRepository(target: Target, passphrase: Uint8Array): Promise<Repository> {
  const found = await findRepository(target, passphrase);
  if (found !== null) return found;
  throw new AgentError('not-found', `there is no backup in ${target.shown}`);
}

export interface Owner {
  readonly passphrase: Uint8Array;
  readonly clusterId: string;
  /** The work factor of scrypt, for a new target. */
  readonly workFactor?: number | undefined;
}

export function checkOwner({ target, clusterId }: Repository, own: string): void {
  if (clusterId === own) return;
  throw new AgentError(
    'cluster-mismatch',
    `${target.shown} holds the backups of the cluster ${clusterId}, and this is ${own}; ` +
      'give each cluster, also a restored one, its own folder or prefix. Nothing was changed',
  );
}

/**
 * Like `openOrInitRepository`, but refuses an empty target, as the mount point of an absent disk
 * is.
 */
export async function reopenRepository(target: Target, owner: Owner): Promise<Repository> {
  const found = await findRepository(target, owner.passphrase);
  if (found === null)
    throw new AgentError(
      'unavailable',
      `the target ${target.shown} is empty or not there, so no backup was made; ` +
        'mount its disk, or begin it anew with --yes and without --existing',
    );
  checkOwner(found, owner.clusterId);
  return found;
}

/** Opens a target for a cluster's backups. An empty one gets its key. */
export async function openOrInitRepository(target: Target, owner: Owner): Promise<Repository> {
  const { passphrase, clusterId, workFactor = workFactorDefault } = owner;
  const found = await findRepository(target, passphrase);
  if (found !== null) {
    checkOwner(found, clusterId);
    return found;
  }
  const identity = await generateX25519Identity();
  const text = `# bellwether backups ${format}\n# cluster ${clusterId}\n${identity}\n`;
  const recipient = passphraseRecipient(typedForm(passphrase), workFactor);
  const sealedKey = await buffer(encrypted(recipient, [Buffer.from(text)]));
  // Another first run may have been faster.
  if (!(await isEmptyTarget(target))) return openOrInitRepository(target, owner);
  await target.put(keyPath, () => [sealedKey]);
  return repositoryOf({ target, generations: [] }, sealedKey, text);
}

/** The plain bytes of a file. Throws `not-found` or `damaged`. */
export const readEncryptedFile = (
  { target, identity }: Repository,
  path: string,
): AsyncIterable<Uint8Array> => decrypted(identity, target.get(path), path);

export async function readEncryptedJson<T>(
  repository: Repository,
  path: string,
  schema: z.ZodType<T>,
): Promise<T> {
  return parseStoredJson(path, String(await buffer(readEncryptedFile(repository, path))), schema);
}

/** Resolves with the size of the file. */
export async function writeJson(
  { target, recipient }: Repository,
  path: string,
  value: object,
): Promise<number> {
  const sealed = await buffer(encrypted(recipient, [Buffer.from(JSON.stringify(value))]));
  await target.put(path, () => [sealed]);
  return sealed.length;
}
