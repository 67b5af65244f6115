/**
 * Makes the Linux packages of an npm package: an archive with Node and the native libraries inside,
 * and a .deb of it. Usage: node scripts/package/main.ts NPM-PACKAGE FOLDER CPU...
 */
import { execFileSync, spawnSync } from 'node:child_process';
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { writeDeb } from './deb.ts';
import { manPages } from './man-pages.ts';
import { addNode } from './node.ts';

const completions = {
  bash: 'share/bash-completion/completions/bellwether',
  zsh: 'share/zsh/site-functions/_bellwether',
  fish: 'share/fish/vendor_completions.d/bellwether.fish',
};

function write(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
}

/** Adds the native libraries, the command, the man pages and the completions. */
async function complete(tree: string, version: string, cpu: string): Promise<void> {
  const run = (entry: string, ...words: string[]): string =>
    execFileSync(process.execPath, [join(tree, 'dist', entry), ...words], { encoding: 'utf8' });
  run('install-native.mjs', `linux-${cpu}`);
  cpSync(join(import.meta.dirname, 'bellwether'), join(tree, 'bin/bellwether'));
  // Started under this name, the program suggests `bellwether` in its messages, and not `node`.
  mkdirSync(join(tree, 'libexec'));
  symlinkSync('../dist/bellwether.mjs', join(tree, 'libexec/bellwether'));
  for (const [name, text] of await manPages(version))
    write(join(tree, 'share/man/man1', name), text);
  for (const [shell, path] of Object.entries(completions))
    write(join(tree, path), run('bellwether.mjs', 'completion', shell));
}

async function writePackages(tarball: string, out: string, cpu: string, work: string) {
  execFileSync('tar', ['-xzf', tarball, '--no-same-owner', '-C', work]);
  const manifest = readFileSync(join(work, 'package/package.json'), 'utf8');
  const { version, description, engines } = JSON.parse(manifest);
  const name = `bellwether-${version}-linux-${cpu}`;
  const tree = join(work, name);
  renameSync(join(work, 'package'), tree);
  addNode(tree, engines.node.replace('>=', ''), cpu, work);
  await complete(tree, version, cpu);
  execFileSync('chmod', ['-R', 'u=rwX,go=rX', tree]);
  const asRoot = ['--owner=0', '--group=0', '--numeric-owner'];
  execFileSync('tar', ['-czf', join(out, `${name}.tar.gz`), ...asRoot, '-C', work, name]);
  if (spawnSync('dpkg-deb', ['--version']).status === 0)
    writeDeb({ tree, version, description, cpu, work, out });
  else console.error(`note: without dpkg-deb, no .deb was written for ${cpu}`);
}

const [tarball, out, ...cpus] = process.argv.slice(2);
if (!tarball || !out || cpus.length === 0 || cpus.some((cpu) => !/^(x64|arm64)$/.test(cpu))) {
  console.error('usage: node scripts/package/main.ts NPM-PACKAGE FOLDER [x64] [arm64]');
  process.exit(2);
}
for (const cpu of cpus) {
  const work = mkdtempSync(join(tmpdir(), 'bellwether-package-'));
  try {
    await writePackages(resolve(tarball), resolve(out), cpu, work);
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}
