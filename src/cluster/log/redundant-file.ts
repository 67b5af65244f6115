/**
 * A small value stored in two files, `name.a` and `name.b`, each with a generation and a checksum
 * over the whole file. A write is durable in one copy before it goes to the other, so a crash
 * leaves one intact copy from which the other is repaired. If both are damaged, opening fails.
 */
import { join } from 'node:path';
import { AgentError } from '#base/error.ts';
import { crc32c } from './crc32c.ts';
import { type Disk, type DiskFile, readOrEmpty } from './disk.ts';

const magic = Buffer.from('BWTWIN1\n', 'latin1');
const headBytes = 28;
const blockBytes = 512;
const copies = ['a', 'b'] as const;
type Copy = (typeof copies)[number];

interface Whole {
  readonly generation: number;
  readonly text: string;
}

export interface RedundantFile<T> {
  value(): T;
  /** Durable in both copies when it resolves; a failed write must end the use of the store. */
  write(value: T): Promise<void>;
  close(): Promise<void>;
}

export interface FoundRedundantFile<T> {
  readonly file: RedundantFile<T>;
  /** What was wrong with a copy; empty if both were intact and equal. */
  readonly notes: readonly string[];
}

/** head: magic 8, checksum 4, file length 4, text length 4, generation 8 (little endian). */
function encode(text: string, generation: number, bytesMin: number): Buffer {
  const body = Buffer.from(text, 'utf8');
  const needed = Math.ceil((headBytes + body.length) / blockBytes) * blockBytes;
  const out = Buffer.alloc(Math.max(needed, bytesMin));
  magic.copy(out, 0);
  out.writeUInt32LE(out.length, 12);
  out.writeUInt32LE(body.length, 16);
  out.writeBigUInt64LE(BigInt(generation), 20);
  body.copy(out, headBytes);
  out.writeUInt32LE(crc32c(out.subarray(12)), 8);
  return out;
}

function decode(bytes: Buffer): Whole | null {
  if (bytes.length < blockBytes || !bytes.subarray(0, 8).equals(magic)) return null;
  if (bytes.readUInt32LE(12) !== bytes.length) return null;
  if (bytes.readUInt32LE(8) !== crc32c(bytes.subarray(12))) return null;
  const length = bytes.readUInt32LE(16);
  const generation = Number(bytes.readBigUInt64LE(20));
  return { generation, text: bytes.toString('utf8', headBytes, headBytes + length) };
}

interface FileLocation {
  readonly disk: Disk;
  readonly dir: string;
  readonly name: string;
}

const pathOf = (location: FileLocation, copy: Copy): string =>
  join(location.dir, `${location.name}.${copy}`);

/** New copies, each complete before it gets its name; the caller syncs the folder. */
async function createCopy(location: FileLocation, copy: Copy, bytes: Buffer): Promise<void> {
  const path = pathOf(location, copy);
  const file = await location.disk.create(`${path}.tmp`);
  try {
    await file.write(bytes, 0);
    await file.sync();
  } finally {
    await file.close();
  }
  await location.disk.rename(`${path}.tmp`, path);
}

/** Makes both copies of a new value. The names are durable once the caller syncs the folder. */
export async function createRedundantFile<T>(location: FileLocation, value: T): Promise<void> {
  const bytes = encode(JSON.stringify(value), 1, 0);
  for (const copy of copies) await createCopy(location, copy, bytes);
}

/** Which copy holds the value, and what was wrong with the other. */
function choose(location: FileLocation, found: Record<Copy, Buffer | null>) {
  const notes: string[] = [];
  const whole: Partial<Record<Copy, Whole>> = {};
  for (const copy of copies) {
    const bytes = found[copy];
    const value = bytes === null ? null : decode(bytes);
    if (value !== null) whole[copy] = value;
    else notes.push(`${location.name}.${copy} is ${bytes === null ? 'missing' : 'damaged'}`);
  }
  const [a, b] = [whole.a, whole.b];
  if (!a && !b)
    throw new AgentError(
      'damaged',
      `both copies of ${join(location.dir, location.name)}.a/.b fail their check (from offset 0)`,
    );
  if (a && b && a.generation !== b.generation)
    notes.push(
      `${location.name}.${a.generation > b.generation ? 'b' : 'a'} is older than the other copy`,
    );
  const best: Copy = !b || (a && a.generation >= b.generation) ? 'a' : 'b';
  return { best, whole: whole[best] as Whole, notes };
}

/** The checksum matched, so a parse error means that an incompatible version wrote the value. */
function readValue<T>({ dir, name }: FileLocation, text: string, parse: (value: unknown) => T): T {
  try {
    return parse(JSON.parse(text));
  } catch (cause) {
    if (cause instanceof AgentError) throw cause;
    throw new AgentError('damaged', `${join(dir, name)}.a/.b lacks the expected fields`, {
      cause,
    });
  }
}

/**
 * Opens the value; null if neither copy exists. Both copies are rewritten, the worse one first, so
 * that the value that was read is durable in both.
 */
export async function openRedundantFile<T>(
  location: FileLocation,
  parse: (value: unknown) => T,
): Promise<FoundRedundantFile<T> | null> {
  const found = {
    a: await readOrEmpty(location.disk, pathOf(location, 'a')),
    b: await readOrEmpty(location.disk, pathOf(location, 'b')),
  };
  if (found.a === null && found.b === null) return null;
  const { best, whole, notes } = choose(location, found);
  const value = readValue(location, whole.text, parse);
  const bytes = encode(whole.text, whole.generation, 0);
  const lesser: Copy = best === 'a' ? 'b' : 'a';
  // Do not overwrite a bad sector in place: the write may have to read it first.
  if (found[lesser] === null || found[lesser].length === 0) {
    await createCopy(location, lesser, bytes);
    await location.disk.syncDir(location.dir);
  }
  const files = {
    a: await location.disk.open(pathOf(location, 'a'), 'through'),
    b: await location.disk.open(pathOf(location, 'b'), 'through'),
  };
  for (const copy of [lesser, best]) {
    await files[copy].truncate(bytes.length);
    await files[copy].write(bytes, 0);
    await files[copy].sync();
  }
  return {
    file: redundantFileOf(files, { value, generation: whole.generation, fileBytes: bytes.length }),
    notes,
  };
}

function redundantFileOf<T>(
  files: Record<Copy, DiskFile>,
  start: { value: T; generation: number; fileBytes: number },
): RedundantFile<T> {
  let { value, generation, fileBytes } = start;
  return {
    value: () => value,
    write: async (next) => {
      const bytes = encode(JSON.stringify(next), generation + 1, fileBytes);
      for (const copy of copies) await files[copy].write(bytes, 0);
      [value, generation, fileBytes] = [next, generation + 1, bytes.length];
    },
    close: async () => {
      for (const copy of copies) await files[copy].close();
    },
  };
}
