// Lets a second bundle of the program take modules that it hardly ever needs from the main one.
import { basename, join, relative } from 'node:path';

/** `isLeftOut(source, importer)` chooses among the modules that are imported on demand. */
export function restFromMain(root, metafile, isLeftOut) {
  const chunks = new Map(
    Object.entries(metafile.outputs).map(([path, { entryPoint }]) => [entryPoint, basename(path)]),
  );
  return {
    name: 'rest-from-main',
    setup: (b) =>
      b.onResolve({ filter: /\.ts$/ }, ({ path, kind, resolveDir, importer }) => {
        const source = path.startsWith('#')
          ? `src/${path.slice(1)}`
          : relative(root, join(resolveDir, path));
        if (kind !== 'dynamic-import' || !isLeftOut(source, importer)) return null;
        if (!chunks.has(source)) throw new Error(`the main bundle has no chunk for ${source}`);
        return { path: `./${chunks.get(source)}`, external: true };
      }),
  };
}
