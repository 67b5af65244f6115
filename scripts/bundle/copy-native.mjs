// Copies search's native packages beside the bundle, so that an installed package or an image needs
// nothing but dist/. Of the large libraries, a build takes only this platform's, and `npm pack`
// leaves that out. An offline build takes and packs those of all platforms.
import { cpSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { allParts, onnxruntimeParts, thisPlatform } from '#search/native/pins.ts';

const packages = [
  'onnxruntime-node',
  'onnxruntime-common',
  'usearch',
  'node-gyp-build',
  'bindings',
  'file-uri-to-path',
];

const binaries = allParts.flatMap((part) =>
  part.binaries.map(({ name, isFetched = false }) => ({
    path: `${part.package}/${part.folder}/${name}`,
    isFetched,
    isOwn: part === onnxruntimeParts[thisPlatform],
  })),
);

/** `path` is relative to node_modules. `wanted` lists the binaries. */
function isNeeded(path, wanted) {
  const [name, folder = ''] = path.split('/');
  if (/^(onnxruntime-node\/bin|usearch\/prebuilds)(\/|$)/.test(path))
    return wanted.some((binary) => `${binary}/`.startsWith(`${path}/`));
  if (name === 'usearch') return /^(javascript|package\.json|LICENSE|)$/.test(folder);
  return !/\.(map|ts|md)$/.test(path);
}

/** A file of each package that is copied, and of the one that is compiled into the bindings. */
export const nativeManifests = (root) =>
  [...packages, 'node-addon-api'].map((name) =>
    join(root, 'search-libraries/node_modules', name, 'package.json'),
  );

export function copyNative(root, outdir, isOffline) {
  const from = join(root, 'search-libraries/node_modules');
  if (!existsSync(from)) return;
  const to = join(outdir, 'node_modules');
  const wanted = binaries
    .filter(({ isFetched, isOwn }) => isOffline || isOwn || !isFetched)
    .map(({ path }) => path);
  const stampFile = join(to, 'copied-from');
  const stamp = [...wanted, readFileSync(join(root, 'search-libraries/package.json'), 'utf8')].join(
    '\n',
  );
  if (existsSync(stampFile) && readFileSync(stampFile, 'utf8') === stamp) return;
  rmSync(to, { recursive: true, force: true });
  const filter = (path) => isNeeded(relative(from, path), wanted);
  for (const name of packages)
    cpSync(join(from, name), join(to, name), { recursive: true, filter });
  const unpacked = binaries.filter(({ isFetched }) => isFetched && !isOffline);
  const ignored = ['copied-from', ...unpacked.map(({ path }) => path)];
  writeFileSync(join(to, '.npmignore'), ignored.map((path) => `/${path}\n`).join(''));
  writeFileSync(stampFile, stamp);
}
