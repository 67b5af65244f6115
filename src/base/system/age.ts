/**
 * Writes and reads age files (https://age-encryption.org/v1). `age-encryption` makes and checks the
 * headers. The payload and scrypt go through OpenSSL, which is several times faster, and lets a
 * reader open any chunk by itself.
 */

import { isUtf8 } from 'node:buffer';
import {
  createCipheriv,
  createDecipheriv,
  createSecretKey,
  hkdfSync,
  type KeyObject,
  randomBytes,
  scrypt,
} from 'node:crypto';
import { Decrypter, Encrypter, type Identity, type Recipient, Stanza } from 'age-encryption';
import { LRUCache } from 'lru-cache';
import { present } from '../assert.ts';
import { AgentError } from '../error.ts';
import { peek } from './byte-streams.ts';

type Bytes = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

export const chunkBytes = 64 * 1024;
const tagBytes = 16;
export const sealedChunkBytes = chunkBytes + tagBytes;
const nonceBytes = 16;
/** Enough for a header with one recipient, and the nonce after it. */
export const headBytesMax = 512;
const cipherName = 'chacha20-poly1305';

/** The position of a chunk in its file, which its tag covers. */
export interface ChunkPosition {
  readonly number: number;
  readonly isLast: boolean;
}

function nonceOf({ number, isLast }: ChunkPosition): Buffer {
  const nonce = Buffer.alloc(12);
  nonce.writeUIntBE(number, 5, 6);
  nonce[11] = Number(isLast);
  return nonce;
}

function sealChunk(key: KeyObject, position: ChunkPosition, plain: Uint8Array): [Buffer, Buffer] {
  const cipher = createCipheriv(cipherName, key, nonceOf(position), { authTagLength: tagBytes });
  const body = cipher.update(plain);
  cipher.final();
  return [body, cipher.getAuthTag()];
}

/** null if the chunk is not what was written at this position. */
export function openChunk(
  key: KeyObject,
  position: ChunkPosition,
  sealed: Uint8Array,
): Buffer | null {
  if (sealed.length < tagBytes) return null;
  const cipher = createDecipheriv(cipherName, key, nonceOf(position), { authTagLength: tagBytes });
  cipher.setAuthTag(sealed.subarray(-tagBytes));
  const plain = cipher.update(sealed.subarray(0, -tagBytes));
  try {
    cipher.final();
    return plain;
  } catch {
    return null;
  }
}

const payloadKeyOf = (fileKey: Uint8Array, nonce: Uint8Array): KeyObject =>
  createSecretKey(Buffer.from(hkdfSync('sha256', fileKey, nonce, 'payload', 32)));

interface EncrypterInside {
  readonly recipients?: readonly Recipient[];
}

/** The library parses a public key, but exports no class for the result. */
function recipientOf(publicKey: string): Recipient {
  const parser = new Encrypter();
  parser.addRecipient(publicKey);
  return present((parser as unknown as EncrypterInside).recipients?.[0], 'the parsed recipient');
}

export interface Encryptor {
  write(plain: Uint8Array): void;
  end(): void;
}

/** `emit` gets the bytes of the file in order, beginning with its header. */
export async function createEncryptor(
  recipient: string | Recipient,
  emit: (sealed: Uint8Array) => void,
): Promise<Encryptor> {
  const fileKeys: Uint8Array[] = [];
  const encrypter = new Encrypter();
  const reader = typeof recipient === 'string' ? recipientOf(recipient) : recipient;
  // A second recipient can't learn the file key: the library would take it for a post-quantum one.
  encrypter.addRecipient({
    wrapFileKey: (fileKey) => {
      fileKeys.push(fileKey);
      return reader.wrapFileKey(fileKey);
    },
  });
  const head = (await encrypter.encrypt('')).subarray(0, -tagBytes);
  const key = payloadKeyOf(present(fileKeys[0], 'the file key'), head.subarray(-nonceBytes));
  const waiting = Buffer.allocUnsafe(chunkBytes);
  let filled = 0;
  let number = 0;

  function seal(plain: Uint8Array, isLast: boolean): void {
    for (const part of sealChunk(key, { number, isLast }, plain)) emit(part);
    number += 1;
    filled = 0;
  }

  emit(head);
  return {
    write(plain) {
      for (let at = 0; at < plain.length;) {
        // A full chunk waits until it is known not to be the last.
        if (filled === chunkBytes) seal(waiting, false);
        const piece = plain.subarray(at, at + chunkBytes - filled);
        at += piece.length;
        if (piece.length === chunkBytes && at < plain.length) seal(piece, false);
        else {
          waiting.set(piece, filled);
          filled += piece.length;
        }
      }
    },
    end: () => seal(waiting.subarray(0, filled), true),
  };
}

export async function* encrypted(
  recipient: string | Recipient,
  plain: Bytes,
): AsyncGenerator<Uint8Array> {
  const ready: Uint8Array[] = [];
  const encryptor = await createEncryptor(recipient, (sealed) => ready.push(sealed));
  for await (const chunk of plain) {
    encryptor.write(chunk);
    if (ready.length > 0) yield Buffer.concat(ready.splice(0));
  }
  encryptor.end();
  yield Buffer.concat(ready);
}

export interface Payload {
  readonly key: KeyObject;
  /** Where its first chunk begins. */
  readonly offset: number;
}

function decrypterOf(identity: string | Identity): Decrypter {
  const decrypter = new Decrypter();
  decrypter.addIdentity(identity);
  return decrypter;
}

/** Preparing an identity takes as long as opening a header, and a command opens hundreds. */
const decrypters = new LRUCache<string, Decrypter>({ max: 1, memoMethod: decrypterOf });

/** Opens the first bytes of a file. null if they are damaged, or for another identity. */
export async function openHead(identity: string | Identity, head: Buffer): Promise<Payload | null> {
  const macAt = head.indexOf('\n--- ');
  const end = head.indexOf('\n', macAt + 1) + 1;
  if (macAt < 0 || end === 0 || head.length < end + nonceBytes) return null;
  const decrypter =
    typeof identity === 'string' ? decrypters.memo(identity) : decrypterOf(identity);
  const fileKey = await decrypter.decryptHeader(head.subarray(0, end)).catch(() => null);
  const offset = end + nonceBytes;
  return fileKey && { key: payloadKeyOf(fileKey, head.subarray(end, offset)), offset };
}

/** Cuts a payload into its chunks. The last one may be short. */
export async function* sealedChunks(source: Bytes, skipBytes = 0): AsyncGenerator<Uint8Array> {
  let parts: Uint8Array[] = [];
  let filled = 0;
  let skip = skipBytes;
  for await (const bytes of source) {
    for (let at = skip; at < bytes.length;) {
      const piece = bytes.subarray(at, at + sealedChunkBytes - filled);
      at += piece.length;
      filled += piece.length;
      parts.push(piece);
      if (filled < sealedChunkBytes) continue;
      yield parts.length === 1 ? piece : Buffer.concat(parts);
      parts = [];
      filled = 0;
    }
    skip = Math.max(0, skip - bytes.length);
  }
  if (filled > 0) yield Buffer.concat(parts);
}

/** Throws `damaged` with the file's name, also if it is cut off. */
export async function* decrypted(
  identity: string | Identity,
  file: AsyncIterable<Uint8Array>,
  name: string,
): AsyncGenerator<Uint8Array> {
  const { head, all } = await peek(file, headBytesMax);
  const payload = await openHead(identity, head.subarray(0, headBytesMax));
  if (payload === null) {
    for await (const _ of all) break; // closes the file
    throw new AgentError('damaged', `${name} is damaged in its header`);
  }
  yield* decryptedPayload(payload, all, name);
}

/** `file` begins with the header that gave `payload`. Throws like `decrypted`. */
export async function* decryptedPayload(
  { key, offset }: Payload,
  file: Bytes,
  name: string,
): AsyncGenerator<Uint8Array> {
  let number = 0;
  function opened(sealed: Uint8Array, isLast: boolean): Buffer {
    const plain = openChunk(key, { number, isLast }, sealed);
    const at = offset + number * sealedChunkBytes;
    if (plain === null) throw new AgentError('damaged', `${name} is damaged after offset ${at}`);
    number += 1;
    return plain;
  }
  let previous: Uint8Array | null = null;
  for await (const sealed of sealedChunks(file, offset)) {
    if (previous !== null) yield opened(previous, false);
    previous = sealed;
  }
  yield opened(previous ?? new Uint8Array(), true);
}

/** Each step doubles the time and the memory of scrypt. 17 takes 128 MiB. */
export const workFactorDefault = 17;
const workFactorMax = 20;
const wrapping: ChunkPosition = { number: 0, isLast: false };

function scryptKey(passphrase: string, salt: Uint8Array, workFactor: number): Promise<KeyObject> {
  const labelled = Buffer.concat([Buffer.from('age-encryption.org/v1/scrypt'), salt]);
  const costs = { N: 2 ** workFactor, r: 8, p: 1, maxmem: 2 ** (workFactor + 12) };
  return new Promise((resolve, reject) =>
    scrypt(passphrase, labelled, 32, costs, (error, key) =>
      error ? reject(error) : resolve(createSecretKey(key)),
    ),
  );
}

/** `age` reads a passphrase from the terminal. Bytes that can't be typed count as hex digits. */
export function typedForm(passphrase: Uint8Array): string {
  const bytes = Buffer.from(passphrase);
  const isText = isUtf8(bytes) && !/\p{Cc}/u.test(bytes.toString());
  return bytes.toString(isText ? 'utf8' : 'hex');
}

export const passphraseRecipient = (passphrase: string, workFactor: number): Recipient => ({
  async wrapFileKey(fileKey) {
    const salt = randomBytes(16);
    const key = await scryptKey(passphrase, salt, workFactor);
    const args = ['scrypt', salt.toString('base64').replace(/=+$/, ''), String(workFactor)];
    return [new Stanza(args, Buffer.concat(sealChunk(key, wrapping, fileKey)))];
  },
});

export const passphraseIdentity = (passphrase: string): Identity => ({
  async unwrapFileKey([stanza]) {
    const [type, salt = '', workFactor] = stanza?.args ?? [];
    if (!stanza || type !== 'scrypt' || !(Number(workFactor) <= workFactorMax)) return null;
    const key = await scryptKey(passphrase, Buffer.from(salt, 'base64'), Number(workFactor));
    return openChunk(key, wrapping, stanza.body);
  },
});
