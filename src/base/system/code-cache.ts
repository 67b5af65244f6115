/**
 * Runs a bundled script with V8's compiled code from a cache. Node's own compile cache is taken
 * before a module runs, so it lacks every function that is compiled at its first call.
 *
 * The build ships `cache/NAME.bin`, taken after a real run (scripts/bundle/code-cache.mjs). V8
 * accepts it only from the same version and flags. Any other Node writes its own cache at its first
 * start, below `cache/TAG/`. A cache that is missing, damaged or unfit only makes a start slower.
 */
import {
  accessSync,
  constants,
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { createRequire } from 'node:module';
import { basename, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { cachedDataVersionTag } from 'node:v8';
import { Script } from 'node:vm';
import { threadId } from 'node:worker_threads';
import { crc32 } from 'node:zlib';
import { freeBuffer } from './free-buffer.ts';

const checksumBytes = 4;

/** Holds this thread's script, since the loader and the script are separate bundles. */
const slot = Symbol.for('bellwether.script');
const shared = globalThis as { [slot]?: CachedScript };

export interface CachedScript {
  readonly isCached: boolean;
  /** The path of the cache that the build ships. */
  readonly shippedPath: string;
  /** Evaluates the script, and returns its exports. */
  run(): unknown;
  /** Writes the code of all functions that have been compiled so far. */
  save(path: string): void;
  /** Writes this Node's own cache, unless the script had one. */
  saveIfMissing(): void;
}

/**
 * Returns V8's data, if the file was made from this source and is intact. V8 compares only the
 * source's length, and would crash on damaged data.
 */
function readCache(path: string, sourceCrc: number): Buffer | undefined {
  try {
    const file = readFileSync(path);
    const data = file.subarray(checksumBytes);
    return file.readUInt32LE(0) === crc32(data, sourceCrc) ? data : undefined;
  } catch {
    return undefined;
  }
}

function writeCache(path: string, data: Buffer, sourceCrc: number): void {
  const checksum = Buffer.alloc(checksumBytes);
  checksum.writeUInt32LE(crc32(data, sourceCrc));
  const draft = `${path}.${process.pid}-${threadId}.tmp`;
  try {
    writeFileSync(draft, Buffer.concat([checksum, data]));
    renameSync(draft, path);
  } finally {
    rmSync(draft, { force: true });
  }
}

/** `url` names an ASCII file with one function expression, as scripts/bundle/agent.mjs writes. */
export function compileScript(url: URL, name: string): CachedScript {
  const path = fileURLToPath(url);
  const source = readFileSync(path);
  const sourceCrc = crc32(source);
  const tag = cachedDataVersionTag();
  const shippedPath = join(dirname(path), 'cache', `${name}.bin`);
  const ownPath = join(dirname(path), 'cache', String(tag), `${name}.bin`);
  const cachedData = readCache(ownPath, sourceCrc) ?? readCache(shippedPath, sourceCrc);
  const script = new Script(source.toString('latin1'), { filename: basename(path), cachedData });
  const isCached = script.cachedDataRejected === false;
  // V8 keeps neither buffer, and an idle agent would not collect them for minutes.
  freeBuffer(source);
  if (cachedData !== undefined) freeBuffer(cachedData);
  const save = (to: string): void => writeCache(to, script.createCachedData(), sourceCrc);
  return {
    isCached,
    shippedPath,
    run: () => {
      const module = { exports: {} };
      script.runInThisContext()(module, createRequire, url.href, path, dirname(path));
      return module.exports;
    },
    save,
    saveIfMissing: () => {
      // V8 marks the data with its current flags, and the next start would have the earlier ones.
      if (isCached || cachedDataVersionTag() !== tag) return;
      try {
        // Not recursive: a bundle without the folder `cache` keeps none.
        if (!existsSync(dirname(ownPath))) mkdirSync(dirname(ownPath));
        accessSync(dirname(ownPath), constants.W_OK);
        save(ownPath);
      } catch {
        // The installation is read-only, or the disk is full.
      }
    },
  };
}

/** Compiles and evaluates the script of this thread, and returns its exports. */
export function runThreadScript(url: URL, name: string): unknown {
  const script = compileScript(url, name);
  shared[slot] = script;
  return script.run();
}

/** Undefined when the program runs from its sources. */
export const threadScript = (): CachedScript | undefined => shared[slot];
