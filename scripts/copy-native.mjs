// Copies search's native packages beside the bundle, so that an installed package or an image needs
// nothing but dist/. A build takes this platform's binaries, and a package those of all platforms.
import { cpSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';

export const packagedPlatforms = ['linux-x64', 'linux-arm64', 'darwin-arm64'];
const packages = [
  'onnxruntime-node',
  'onnxruntime-common',
  'usearch',
  'node-gyp-build',
  'bindings',
  'file-uri-to-path',
];

/** `path` is relative to node_modules. */
function isNeeded(path, [platform, arch]) {
  const [name, folder, ...rest] = path.split('/');
  if (name === 'onnxruntime-node' && folder === 'bin')
    return (rest[1] ?? platform) === platform && (rest[2] ?? arch) === arch;
  if (name === 'usearch' && folder === 'prebuilds')
    return rest.length === 0 || (rest[0].startsWith(platform) && rest[0].includes(arch));
  if (name === 'usearch') return /^(javascript|package\.json|LICENSE|)$/.test(folder ?? '');
  return !/\.(map|ts|md)$/.test(path);
}

/** A file of each package that is copied. */
export const nativeManifests = (root) =>
  packages.map((name) => join(root, 'native/node_modules', name, 'package.json'));

export function copyNative(root, outdir, platforms = [`${process.platform}-${process.arch}`]) {
  const from = join(root, 'native/node_modules');
  if (!existsSync(from)) return;
  const to = join(outdir, 'node_modules');
  const stamp = join(to, 'copied-from');
  const wanted = `${platforms.join(' ')}\n${readFileSync(join(root, 'native/package.json'), 'utf8')}`;
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === wanted) return;
  rmSync(to, { recursive: true, force: true });
  const filter = (path) => platforms.some((one) => isNeeded(relative(from, path), one.split('-')));
  for (const name of packages)
    cpSync(join(from, name), join(to, name), { recursive: true, filter });
  writeFileSync(stamp, wanted);
}
