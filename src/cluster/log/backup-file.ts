/**
 * The backup file format: a magic line, then parts (one letter, a four-byte length, the bytes),
 * then the SHA-256 of everything before it. The parts are the header, optionally the sealed IPNS
 * keys, the chunks of the catalog snapshot, optionally the blocks as CAR, and an end with the
 * lengths and hashes of the last two. A backup can be streamed while it is written, and is trusted
 * only after it has been read completely. With a passphrase, all of it is inside an age file.
 */
import { createHash, type Hash } from 'node:crypto';
import { once } from 'node:events';
import { createReadStream, createWriteStream } from 'node:fs';
import { rm } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';
import { finished } from 'node:stream/promises';
import { z } from 'zod';
import type { ClusterId, EpochId, PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { parseStoredJson } from '#base/system/stored-file.ts';
import type { SnapshotMeta } from '../consensus/api.ts';
import { diskError } from './disk.ts';
import { storedMetaSchema } from './start-position.ts';

const magic = Buffer.from('BWBACK1\n', 'latin1');
const ageMagic = 'age-encryption.org/v1\n';
const headBytes = 5;
const hashBytes = 32;
const partBytesMax = 1024 * 1024;
/** Room for as many of the longest keys as there can be names. */
const keyPartsMax = 24;

const hex32 = z.string().regex(/^[0-9a-f]{32}$/);
const hex64 = z.string().regex(/^[0-9a-f]{64}$/);

const headerSchema = z.looseObject({
  format: z.literal('bellwether-backup'),
  version: z.literal(1),
  /** RFC 3339. */
  createdAt: z.string().max(64),
  software: z.string().max(64),
  clusterId: hex32,
  epoch: hex32,
  epochNumber: z.int().min(0),
  parentEpoch: hex32.nullable(),
  /** Where in the log the catalog was when it was taken. */
  meta: storedMetaSchema,
  node: z.looseObject({ name: z.string().max(128), peerId: z.string().max(128) }),
  /** The backup holds every write that was acknowledged before it was begun. */
  linearizable: z.boolean(),
  /** Why it may lack the latest pins that were added through ipfs-cluster. */
  pinsetLack: z.string().max(1024).optional(),
  withBlocks: z.boolean(),
});
export interface BackupHeader {
  readonly format: 'bellwether-backup';
  readonly version: 1;
  readonly createdAt: string;
  readonly software: string;
  readonly clusterId: ClusterId;
  readonly epoch: EpochId;
  readonly epochNumber: number;
  readonly parentEpoch: EpochId | null;
  readonly meta: SnapshotMeta;
  readonly node: { readonly name: string; readonly peerId: PeerId };
  readonly linearizable: boolean;
  readonly pinsetLack?: string | undefined;
  readonly withBlocks: boolean;
}

const sumSchema = z.looseObject({ bytes: z.int().min(0), sha256: hex64 });
const endSchema = z.looseObject({
  catalog: sumSchema,
  blocks: sumSchema.nullable(),
});
export type BackupEnd = z.infer<typeof endSchema>;

const keysSchema = z.looseObject({
  /** Stands for the way in which the passphrase becomes a key, with its costs. */
  scheme: z.string().max(64),
  salt: z.base64().max(128),
  /** The encrypted secret keys, by IPNS name. */
  sealed: z.record(z.string(), z.string()),
});
export type SealedKeys = z.infer<typeof keysSchema>;

export interface BackupParts {
  readonly header: BackupHeader;
  readonly catalog: AsyncIterable<Uint8Array>;
  readonly blocks: AsyncIterable<Uint8Array> | null;
}

type Letter = 'H' | 'K' | 'C' | 'B' | 'E';

function encodePart(letter: Letter, bytes: Uint8Array): Uint8Array {
  const out = Buffer.allocUnsafe(headBytes + bytes.length);
  out[0] = letter.charCodeAt(0);
  out.writeUInt32BE(bytes.length, 1);
  out.set(bytes, headBytes);
  return out;
}

const json = (value: unknown): Uint8Array => Buffer.from(JSON.stringify(value), 'utf8');

/** The bytes of a backup, in order. */
export async function* encodeBackup(parts: BackupParts): AsyncGenerator<Uint8Array> {
  const whole = createHash('sha256');
  const seen = (bytes: Uint8Array): Uint8Array => {
    whole.update(bytes);
    return bytes;
  };
  async function* section(letter: Letter, source: AsyncIterable<Uint8Array>, hash: Hash) {
    let bytes = 0;
    for await (const chunk of source)
      for (let at = 0; at < chunk.length; at += partBytesMax) {
        const piece = chunk.subarray(at, at + partBytesMax);
        hash.update(piece);
        bytes += piece.length;
        yield seen(encodePart(letter, piece));
      }
    return { bytes, sha256: hash.digest('hex') };
  }
  yield seen(magic);
  yield seen(encodePart('H', json(parts.header)));
  const catalog = yield* section('C', parts.catalog, createHash('sha256'));
  const blocks =
    parts.blocks === null ? null : yield* section('B', parts.blocks, createHash('sha256'));
  // Release 0.7 requires the last two fields. The blocks themselves show which pins are complete.
  const end = { catalog, blocks, missing: [], missingCount: 0 } satisfies BackupEnd;
  yield seen(encodePart('E', json(end)));
  yield whole.digest();
}

/**
 * The same backup with the keys after its header. The command adds them, so that the passphrase
 * never reaches an agent. Throws `damaged` if the SHA-256 of what was received does not match.
 */
export async function* withKeys(
  backup: AsyncIterable<Uint8Array>,
  keys: SealedKeys,
): AsyncGenerator<Uint8Array> {
  const received = createHash('sha256');
  const written = createHash('sha256');
  let held: Buffer = Buffer.alloc(0);
  let hasKeys = false;
  function pass(count: number): Buffer {
    const bytes = held.subarray(0, count);
    held = held.subarray(count);
    received.update(bytes);
    written.update(bytes);
    return bytes;
  }
  for await (const chunk of backup) {
    held = Buffer.concat([held, chunk]);
    if (!hasKeys) {
      const headerAt = magic.length + headBytes;
      if (held.length < headerAt) continue;
      const headerEnd = headerAt + Math.min(partBytesMax, held.readUInt32BE(magic.length + 1));
      if (held.length < headerEnd) continue;
      yield pass(headerEnd);
      const bytes = json(keys);
      for (let at = 0; at < bytes.length; at += partBytesMax) {
        const part = encodePart('K', bytes.subarray(at, at + partBytesMax));
        written.update(part);
        yield part;
      }
      hasKeys = true;
    }
    if (held.length > hashBytes) yield pass(held.length - hashBytes);
  }
  if (!received.digest().equals(held))
    throw new AgentError('damaged', 'the backup that the agent sent does not match its SHA-256');
  yield written.digest();
}

/** Reads no more than the header, so the caller must know that the bytes are authentic. */
export async function headerOf(
  backup: AsyncIterable<Uint8Array>,
  where: string,
): Promise<BackupHeader> {
  const start = magic.length + headBytes;
  let held: Buffer = Buffer.alloc(0);
  for await (const chunk of backup) {
    held = Buffer.concat([held, chunk]);
    if (held.length < start) continue;
    const end = start + Math.min(partBytesMax, held.readUInt32BE(magic.length + 1));
    if (held.length >= end)
      return parseStoredJson(where, held.toString('utf8', start, end), headerSchema);
  }
  throw new AgentError('damaged', `${where} ends early`);
}

interface Part {
  readonly letter: string;
  readonly bytes: Buffer;
  readonly offset: number;
}

/** A backup file, which can be read several times. */
interface Source {
  readonly path: string;
  readonly isEncrypted: boolean;
  bytes(): AsyncIterable<Uint8Array>;
}

/** The same backup as an age file, which `age -d` opens with the passphrase. */
export async function encryptBackup(
  backup: AsyncIterable<Uint8Array>,
  passphrase: Uint8Array,
): Promise<AsyncIterable<Uint8Array>> {
  const age = await import('#base/system/age.ts');
  const recipient = age.passphraseRecipient(age.typedForm(passphrase), age.workFactorDefault);
  return age.encrypted(recipient, backup);
}

/** Throws `forbidden` if the file is encrypted, and the passphrase is missing or wrong. */
async function sourceOf(path: string, passphrase: Uint8Array | undefined): Promise<Source> {
  const stored = (): AsyncIterable<Buffer> => createReadStream(path, { highWaterMark: 256 * 1024 });
  const head = await buffer(createReadStream(path, { end: 1023 }));
  if (!head.toString('latin1').startsWith(ageMagic))
    return { path, isEncrypted: false, bytes: stored };
  if (passphrase === undefined)
    throw new AgentError('forbidden', `${path} is encrypted: give --key-file or --ask-passphrase`);
  const age = await import('#base/system/age.ts');
  const payload = await age.openHead(age.passphraseIdentity(age.typedForm(passphrase)), head);
  if (payload === null)
    throw new AgentError(
      'forbidden',
      `this passphrase or key file does not open ${path}, or its first bytes are damaged; ` +
        'nothing was changed',
    );
  const bytes = () => age.decryptedPayload(payload, stored(), `backup ${path}`);
  return { path, isEncrypted: true, bytes };
}

/** Cuts the file into parts; the last `hashBytes` are compared with what was read. */
async function* partsOf({ path, bytes: read }: Source): AsyncGenerator<Part> {
  const damaged = (what: string, offset: number) =>
    new AgentError('damaged', `backup ${path}: ${what} at offset ${offset}`);
  const whole = createHash('sha256');
  /** The last bytes so far, which may be the file's hash. */
  let tail: Buffer = Buffer.alloc(0);
  let rest: Buffer = Buffer.alloc(0);
  let at = 0;
  let begun = false;
  for await (const chunk of read()) {
    const joined = Buffer.concat([rest, tail, chunk]);
    const end = Math.max(rest.length, joined.length - hashBytes);
    whole.update(joined.subarray(rest.length, end));
    rest = joined.subarray(0, end);
    tail = joined.subarray(end);
    if (!begun && rest.length >= magic.length) {
      if (!rest.subarray(0, magic.length).equals(magic)) throw damaged('no backup header', 0);
      rest = rest.subarray(magic.length);
      at = magic.length;
      begun = true;
    }
    while (begun && rest.length >= headBytes) {
      const length = rest.readUInt32BE(1);
      if (length > partBytesMax) throw damaged(`a part of ${length} bytes`, at);
      if (rest.length < headBytes + length) break;
      const bytes = rest.subarray(headBytes, headBytes + length);
      yield { letter: String.fromCharCode(rest[0] ?? 0), bytes, offset: at };
      rest = rest.subarray(headBytes + length);
      at += headBytes + length;
    }
  }
  if (!begun) throw damaged('it is too short to be a backup', 0);
  if (rest.length > 0) throw damaged(`${rest.length} bytes after the last part`, at);
  if (!whole.digest().equals(tail)) throw damaged('the SHA-256 over the file does not match', at);
}

async function* blocksIn(source: Source): AsyncGenerator<Uint8Array> {
  for await (const { letter, bytes } of partsOf(source)) if (letter === 'B') yield bytes;
}

/** Hashes one section of the backup and writes it to its own file, unless `path` is null. */
function createSection(path: string | null) {
  const file = path === null ? null : createWriteStream(path, { mode: 0o600 });
  const closed = new Promise<void>((resolve) => file?.once('close', resolve) ?? resolve());
  const hash = createHash('sha256');
  let bytes = 0;
  // The next `write` or `end` reports the error.
  file?.on('error', () => undefined);
  const writing = async (work: () => Promise<unknown>): Promise<void> => {
    try {
      await work();
    } catch (thrown) {
      throw diskError(thrown, `${path} can't be written`);
    }
  };
  return {
    write: (part: Buffer): Promise<void> =>
      writing(async () => {
        hash.update(part);
        bytes += part.length;
        if (file === null) return;
        if (file.errored !== null) throw file.errored;
        // The part shares its memory with what is read next: a copy waits for the disk.
        const taken = file.write(Buffer.from(part));
        if (!taken) await once(file, 'drain');
      }),
    end: async (): Promise<{ bytes: number; sha256: string }> => {
      if (file !== null) await writing(() => finished(file.end()));
      return { bytes, sha256: hash.digest('hex') };
    },
    /**
     * Also closes a section that was not ended, so that the caller can safely remove the folder.
     */
    close: (): Promise<void> => {
      file?.destroy();
      return closed;
    },
  };
}

type Section = ReturnType<typeof createSection>;

/** Passes each part to its section, and checks both sections' hashes against the end part. */
async function readInto(source: Source, catalog: Section, blocks: Section) {
  const { path } = source;
  const damaged = (what: string) => new AgentError('damaged', `backup ${path}: ${what}`);
  let header: BackupHeader | null = null;
  let end: BackupEnd | null = null;
  const keyParts: Buffer[] = [];
  for await (const { letter, bytes, offset } of partsOf(source)) {
    const where = `backup ${path}: the part at offset ${offset}`;
    if (end !== null) throw damaged(`a part after its end at offset ${offset}`);
    if (header === null) {
      if (letter !== 'H') throw damaged('it does not begin with a header');
      header = parseStoredJson(where, bytes.toString(), headerSchema);
    } else if (letter === 'C') await catalog.write(bytes);
    else if (letter === 'B') await blocks.write(bytes);
    else if (letter === 'K') keyParts.push(Buffer.from(bytes));
    else if (letter === 'E') end = parseStoredJson(where, bytes.toString(), endSchema);
    // Parts that a later version adds are skipped; the file's hash still covers them.
    if (keyParts.length > keyPartsMax) throw damaged(`too many keys at offset ${offset}`);
  }
  const sums = { catalog: await catalog.end(), blocks: await blocks.end() };
  if (header === null || end === null) throw damaged('it ends early');
  for (const name of ['catalog', 'blocks'] as const) {
    const [found, told] = [sums[name], end[name] ?? { bytes: 0, sha256: sums[name].sha256 }];
    if (found.bytes !== told.bytes || found.sha256 !== told.sha256)
      throw damaged(`${name}: ${found.bytes} bytes of SHA-256 ${found.sha256} were read`);
  }
  if (keyParts.length === 0) return { header, end, keys: null };
  const text = Buffer.concat(keyParts).toString();
  const keys = parseStoredJson(`backup ${path}: the part of its keys`, text, keysSchema);
  return { header, end, keys };
}

export interface ExtractedBackup {
  readonly header: BackupHeader;
  readonly end: BackupEnd;
  /** null if it was made without a passphrase. */
  readonly keys: SealedKeys | null;
  readonly catalogPath: string;
  readonly blocksPath: string | null;
  readonly isEncrypted: boolean;
  /** The CAR of a backup that has blocks, read in place. */
  blocks(): AsyncIterable<Uint8Array>;
}

/**
 * Reads all of a backup, checks every sum, and leaves its sections as `catalog.snapshot` and, if
 * wanted, `blocks.car` in `dir`. Throws `damaged` naming file and offset.
 */
export async function extractBackup(
  path: string,
  dir: string,
  how: { readonly withBlocks?: boolean; readonly passphrase?: Uint8Array | undefined } = {},
): Promise<ExtractedBackup> {
  const { withBlocks = true, passphrase } = how;
  const source = await sourceOf(path, passphrase);
  const [catalogPath, blocksPath] = [`${dir}/catalog.snapshot`, `${dir}/blocks.car`];
  const catalog = createSection(catalogPath);
  const blocks = createSection(withBlocks ? blocksPath : null);
  const { header, end, keys } = await readInto(source, catalog, blocks).finally(() =>
    Promise.all([catalog.close(), blocks.close()]),
  );
  const hasBlocks = end.blocks !== null && withBlocks;
  if (!hasBlocks) await rm(blocksPath, { force: true });
  const paths = { catalogPath, blocksPath: hasBlocks ? blocksPath : null };
  const { isEncrypted } = source;
  return { header, end, keys, ...paths, isEncrypted, blocks: () => blocksIn(source) };
}
