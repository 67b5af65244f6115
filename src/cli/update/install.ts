/**
 * Installs a release beside the running one. It is put together in a work folder and renamed into
 * place, so a folder in `releases/` is always complete.
 */
import { createReadStream, existsSync } from 'node:fs';
import { link, mkdir, mkdtemp, readdir, rename, rm, symlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { pipeline } from 'node:stream';
import { createGunzip } from 'node:zlib';
import { z } from 'zod';
import { errorText } from '#base/error.ts';
import { syncPath } from '#base/system/durable-file.ts';
import { releaseEntry, releaseNode, releasesFolder, updateFolder } from '#base/system/release.ts';
import { readStoredJson } from '#base/system/stored-file.ts';
import { readTar } from '#content/ipld/tar-folder.ts';
import { createBudget, gibibyte } from '#fleet/operations/update/disk-budget.ts';
import type { Release } from '#fleet/operations/update/state.ts';
import { nodeRefusal } from '../node-version.ts';
import type { Offer } from './source.ts';

const entriesMax = 20_000;

const manifestSchema = z.object({
  name: z.literal('bellwether'),
  version: z.string().regex(/^\d+\.\d+\.\d+[\w.+-]{0,40}$/),
  engines: z.object({ node: z.string().optional() }).default({}),
});
type Manifest = z.infer<typeof manifestSchema>;

function manifestIn(folder: string): Manifest {
  const manifest = readStoredJson(join(folder, 'package.json'), manifestSchema);
  if (manifest !== null && existsSync(join(folder, releaseEntry))) return manifest;
  throw new Error(`it lacks package/package.json or package/${releaseEntry}`);
}

/** The reader refuses links and paths that leave the folder. */
async function unpack(tarball: string, folder: string): Promise<void> {
  const limited = await createBudget(dirname(folder), 'the unpacked release', 2 * gibibyte);
  // An error of either stream reaches the reader through the last one.
  const archive = pipeline(createReadStream(tarball), createGunzip(), () => undefined);
  let entries = 0;
  for await (const { path, content } of readTar(archive)) {
    if (++entries > entriesMax) throw new Error(`it has more than ${entriesMax} entries`);
    if (content === null) continue;
    const file = join(folder, path);
    await mkdir(dirname(file), { recursive: true });
    await writeFile(file, limited(content), { mode: 0o755 });
  }
}

/** Without this check the release would fail its trial, and the whole cluster would reject it. */
function checkNode({ version, engines }: Manifest): void {
  const floor = /\d+(\.\d+)*/.exec(engines.node ?? '')?.[0] ?? '0';
  const refusal = nodeRefusal(process.versions.node, floor);
  if (refusal !== null) throw new Error(`release ${version} can't run here: ${refusal}`);
}

/** The release runs on the Node that was checked. The agent may run on an older one. */
async function linkNode(folder: string): Promise<void> {
  const node = join(folder, releaseNode);
  if (existsSync(node)) return;
  await mkdir(dirname(node), { recursive: true });
  // The Node of another release is deleted with that release.
  const isOfRelease = process.execPath.includes('/update/releases/');
  await (isOfRelease ? link : symlink)(process.execPath, node);
}

async function syncTree(folder: string): Promise<void> {
  for (const entry of await readdir(folder, { recursive: true, withFileTypes: true }))
    if (!entry.isSymbolicLink()) await syncPath(join(entry.parentPath, entry.name));
  await syncPath(folder);
}

const workFolder = (data: string): string => join(updateFolder(data), 'work');

/** Deletes all releases but these, and what a killed run has left. */
export async function pruneReleases(
  data: string,
  kept: readonly (string | undefined)[],
): Promise<void> {
  const [work, releases] = [workFolder(data), releasesFolder(data)];
  for (const folder of [work, releases]) await mkdir(folder, { recursive: true, mode: 0o700 });
  // Moved away first, so that a kill leaves no partly deleted release.
  for (const id of await readdir(releases))
    if (!kept.includes(id)) await rename(join(releases, id), await mkdtemp(join(work, 'old-')));
  await rm(work, { recursive: true, force: true, maxRetries: 3 });
}

/** A dry run fetches and checks the release, and then discards it. */
export async function install(data: string, offer: Offer, dryRun: boolean): Promise<Release> {
  const { id } = offer;
  const target = join(releasesFolder(data), id);
  if (existsSync(target)) return { id, version: manifestIn(target).version };
  await mkdir(workFolder(data), { recursive: true, mode: 0o700 });
  const work = await mkdtemp(join(workFolder(data), 'new-'));
  try {
    const tarball = await offer.fetch(work);
    const folder = join(work, 'unpacked', 'package');
    const manifest = await unpack(tarball, dirname(folder))
      .then(() => manifestIn(folder))
      .catch((cause: unknown) => {
        const why = errorText(cause).replace(`${dirname(folder)}/`, '');
        throw new Error(`the release can't be unpacked as a tarball of 'npm pack': ${why}`);
      });
    checkNode(manifest);
    if (dryRun) return { id, version: manifest.version };
    await linkNode(folder);
    await syncTree(folder);
    await mkdir(dirname(target), { recursive: true, mode: 0o700 });
    await rename(folder, target);
    await syncPath(dirname(target));
    return { id, version: manifest.version };
  } finally {
    await rm(work, { recursive: true, force: true });
  }
}
