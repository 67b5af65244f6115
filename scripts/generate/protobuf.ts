/**
 * Generates the codecs of the IPFS network's .proto files with protons. A test keeps them current.
 * protons writes namespaces, which Node can't run from source, so tsc compiles its output.
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { generate } from 'protons';

const root = join(import.meta.dirname, '../..');
const folder = join(root, 'src/content/transfer/network');
const names = ['bitswap', 'dht'];
const tscFlags = ['--ignoreConfig', '--noCheck', '--declaration', '--module', 'preserve'];

const run = (tool: string, args: string[], input = ''): string =>
  execFileSync(join(root, 'node_modules/.bin', tool), args, { cwd: root, input, encoding: 'utf8' });

/** The text of each generated file, by its path. */
export async function protobufFiles(): Promise<Map<string, string>> {
  const cache = join(root, 'node_modules/.cache');
  mkdirSync(cache, { recursive: true });
  const output = mkdtempSync(join(cache, 'protons-'));
  const files = new Map<string, string>();
  try {
    for (const name of names) {
      await generate(join(folder, `${name}.proto`), { output });
      run('tsc', [...tscFlags, join(output, `${name}.ts`)]);
      for (const file of [`${name}.js`, `${name}.d.ts`]) {
        const header = `/** Generated from ${name}.proto by scripts/generate/protobuf.ts. */\n`;
        const noLint = file.endsWith('.js') ? '// biome-ignore-all lint: generated\n' : '';
        // The encoders take any Uint8Array, but their types ask for one that is not shared.
        const code = readFileSync(join(output, file), 'utf8').replaceAll('<ArrayBuffer>', '');
        const text = header + noLint + code;
        const formatted = run('biome', ['format', `--stdin-file-path=${file}`], text);
        files.set(join(folder, 'generated', file), formatted);
      }
    }
    return files;
  } finally {
    rmSync(output, { recursive: true });
  }
}

if (import.meta.main) for (const [path, text] of await protobufFiles()) writeFileSync(path, text);
