/**
 * Loads search's native packages, but only binaries with the pinned hashes. usearch is packed
 * whole. onnxruntime's library is beside the bundle if the installation fetched it; otherwise it is
 * put into the cache, from another release on this machine or from the npm registry.
 */
import { accessSync, constants, existsSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { registerHooks } from 'node:module';
import { basename, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { errorText } from '#base/error.ts';
import { cacheFolder } from '#base/system/home.ts';
import { makeFolder } from '#base/system/make-folder.ts';
import { bundleFolders } from '#base/system/release-bundles.ts';
import { complete, defectsIn } from './binaries.ts';
import {
  type NativePart,
  type NativeParts,
  onnxruntimeBinding,
  onnxruntimeParts,
  thisPlatform,
  usearchParts,
} from './pins.ts';

const isSource = import.meta.url.endsWith('.ts');
const ownModules = fileURLToPath(
  new URL(isSource ? '../../../search-libraries/node_modules' : 'node_modules', import.meta.url),
);

/** Where the build and the installation put a part. */
export const packagedFolder = (part: NativePart, modules = ownModules): string =>
  join(modules, part.package, part.folder);

export interface NativeSource {
  /** The agent's data folder. */
  readonly data: string;
  /** The setting `index.registry`. */
  readonly registry: string | null;
}

/** Nothing is wrong with the library, but nobody has fetched it yet. */
export class NotFetched extends Error {}

function ownPart(parts: NativeParts): NativePart {
  const part = parts[thisPlatform];
  if (part === undefined) throw new Error(`it has no build for ${thisPlatform}`);
  const folder = join(ownModules, part.package);
  if (!existsSync(folder)) throw new Error(`${folder} is missing`);
  return part;
}

/** The user's cache, and one in the data folder for a user who cannot write to that. */
function cachesOf(part: NativePart, data: string | null): string[] {
  const caches = [cacheFolder(process.env, data ?? '/')];
  if (data !== null) caches.push(join(data, '.cache/bellwether'));
  const name = `native/${part.package}-${part.version}-${thisPlatform}`;
  return caches.map((cache) => join(cache, name));
}

const foldersOfReleases = (part: NativePart, data: string): string[] =>
  bundleFolders(data).map((bundle) => packagedFolder(part, join(bundle, 'node_modules')));

/** The first folder that is in order. Otherwise `refusals` says which files were wrong. */
async function search(part: NativePart, folders: readonly string[]) {
  const refusals: string[] = [];
  for (const folder of new Set(folders)) {
    const defects = await defectsIn(folder, part);
    if (defects.length === 0) return { folder, refusals };
    refusals.push(...defects.filter(({ isAbsent }) => !isAbsent).map(({ text }) => text));
  }
  return { folder: null, refusals };
}

function firstWritable(folders: readonly string[]): string {
  let failure: unknown;
  for (const folder of folders) {
    try {
      makeFolder(folder);
      accessSync(folder, constants.W_OK);
      return folder;
    } catch (thrown) {
      failure = thrown;
    }
  }
  throw failure;
}

async function importOnnxruntime(folder: string) {
  process.env.ORT_DISABLE_TELEMETRY = '1';
  // The package looks for its binding only in its own folder, which may not be writable.
  const url = pathToFileURL(join(folder, onnxruntimeBinding)).href;
  const hooks = registerHooks({
    resolve: (specifier, context, next) =>
      basename(specifier) === onnxruntimeBinding
        ? { url, shortCircuit: true }
        : next(specifier, context),
  });
  try {
    return (await import('#search-libraries/onnxruntime')).default;
  } finally {
    hooks.deregister();
  }
}
type Onnxruntime = Awaited<ReturnType<typeof importOnnxruntime>>;

export async function loadOnnxruntime({ data, registry }: NativeSource): Promise<Onnxruntime> {
  const part = ownPart(onnxruntimeParts);
  const caches = cachesOf(part, data);
  const { folder, refusals } = await search(part, [packagedFolder(part), ...caches]);
  if (folder !== null) return importOnnxruntime(folder);
  const cache = firstWritable(caches);
  // Copied, because a later update deletes those releases.
  const folders = [packagedFolder(part), ...foldersOfReleases(part, data)];
  await complete(cache, part, { folders, registry, env: process.env }).catch((cause: unknown) => {
    throw new Error([...refusals, errorText(cause)].join('; '), { cause });
  });
  return importOnnxruntime(cache);
}

/** Loads it if it is on this machine, and neither fetches nor writes anything. */
export async function loadPresentOnnxruntime(data: string): Promise<Onnxruntime> {
  const part = ownPart(onnxruntimeParts);
  // Root never runs code from another user's folder. A hash does not cover the files beside it.
  const isOwn = (await stat(data).catch(() => null))?.uid === process.geteuid?.();
  const folders = [packagedFolder(part), ...cachesOf(part, isOwn ? data : null)];
  if (isOwn) folders.push(...foldersOfReleases(part, data));
  const { folder, refusals } = await search(part, folders);
  if (folder !== null) return importOnnxruntime(folder);
  if (refusals.length > 0) throw new Error(refusals.join('; '));
  throw new NotFetched('its library has not been fetched');
}

export async function loadUsearch(): Promise<typeof import('#search-libraries/usearch')> {
  const part = ownPart(usearchParts);
  const [defect] = await defectsIn(packagedFolder(part), part);
  if (defect !== undefined) throw new Error(defect.text);
  return import('#search-libraries/usearch');
}

/** Node's loader adds a stack of modules to its message. */
export const loadFailureText = (thrown: unknown): string => errorText(thrown).split('\n', 1).join();
