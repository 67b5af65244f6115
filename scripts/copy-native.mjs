// Copies search's native packages beside the bundle, with the binaries of this platform only. An
// installed package or an image then needs nothing but dist/.
import { cpSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';

const { platform, arch } = process;
const packages = [
  'onnxruntime-node',
  'onnxruntime-common',
  'usearch',
  'node-gyp-build',
  'bindings',
  'file-uri-to-path',
];

/** `path` is relative to node_modules. */
function isNeeded(path) {
  const [name, folder, ...rest] = path.split('/');
  if (name === 'onnxruntime-node' && folder === 'bin')
    return (rest[1] ?? platform) === platform && (rest[2] ?? arch) === arch;
  if (name === 'usearch' && folder === 'prebuilds')
    return rest.length === 0 || (rest[0].startsWith(platform) && rest[0].includes(arch));
  if (name === 'usearch') return /^(javascript|package\.json|LICENSE|)$/.test(folder ?? '');
  return !/\.(map|ts|md)$/.test(path);
}

export function copyNative(root, outdir) {
  const [from, to] = [join(root, 'native/node_modules'), join(outdir, 'node_modules')];
  const stamp = join(to, 'copied-from');
  const wanted = `${platform} ${arch}\n${readFileSync(join(root, 'native/package.json'), 'utf8')}`;
  if (!existsSync(from) || (existsSync(stamp) && readFileSync(stamp, 'utf8') === wanted)) return;
  rmSync(to, { recursive: true, force: true });
  const filter = (path) => isNeeded(relative(from, path));
  for (const name of packages)
    cpSync(join(from, name), join(to, name), { recursive: true, filter });
  writeFileSync(stamp, wanted);
}
