// Builds what the package exports into dist/client/: one module, and its declarations.
import { execFile } from 'node:child_process';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { promisify } from 'node:util';
import { build } from 'esbuild';

const entry = 'src/api/client/index.ts';

async function declare(root, folder) {
  rmSync(folder, { recursive: true, force: true });
  const tsc = join(root, 'node_modules/typescript/bin/tsc');
  const input = ['--ignoreConfig', '--noCheck', '--module', 'nodenext', '--rootDir', 'src', entry];
  const output = ['--declaration', '--emitDeclarationOnly', '--outDir', folder];
  await promisify(execFile)(process.execPath, [tsc, ...input, ...output], { cwd: root });
  for (const name of readdirSync(folder, { recursive: true })) {
    if (!name.endsWith('.d.ts')) continue;
    const file = join(folder, name);
    // The package has no sources, to which the imports that begin with # lead.
    const text = readFileSync(file, 'utf8')
      .replaceAll("from '#", `from '${relative(dirname(file), folder)}/`)
      .replace(/(from '\.[^']*)\.ts'/g, "$1.js'");
    writeFileSync(file, text);
  }
}

export async function buildClient(root, outdir) {
  const folder = join(outdir, 'client');
  await build({
    absWorkingDir: root,
    entryPoints: [entry],
    outfile: join(folder, 'index.js'),
    bundle: true,
    platform: 'node',
    target: 'node26',
    format: 'esm',
    logLevel: 'warning',
  });
  await declare(root, join(folder, 'types'));
}
