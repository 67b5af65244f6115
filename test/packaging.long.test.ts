/** The scripts that make the package, on small made-up projects, with the real npm and git. */
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { buildSync } from 'esbuild';
import { execa } from 'execa';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { sweep } from '../scripts/bundle/sweep.ts';
import { serve } from './http-server.ts';

const repository = join(import.meta.dirname, '..');
let root: string;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'bellwether-packaging-'));
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

function write(name: string, content: string | object): string {
  const path = join(root, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, typeof content === 'string' ? content : JSON.stringify(content));
  return path;
}
const read = (name: string): string => readFileSync(join(root, name), 'utf8');

/** Returns the path of its one bundled file. */
function library(name: string, license: string, code = ''): string {
  write(`node_modules/${name}/package.json`, { name, version: '1.0.0', license, author: 'Us' });
  return write(`node_modules/${name}/dist/index.js`, code);
}

async function noticesOf(...files: string[]): Promise<string> {
  const script = `const [, module, project, folder, ...files] = process.argv;
    (await import(module)).writeNotices(project, folder, files);`;
  const words = [join(repository, 'scripts/bundle/notices.mjs'), repository, root, ...files];
  await execa(process.execPath, ['--input-type=module', '--eval', script, ...words]);
  return read('THIRD_PARTY_NOTICES');
}

test('the notices hold the terms of a licence that a package only names or links', async () => {
  write('node_modules/linked/LICENSE', 'MIT or Apache-2.0: see their web pages.');
  const files = [library('linked', 'Apache-2.0 OR MIT'), library('a', 'Apache-2.0')];
  const [, apache, isc, mit] = (await noticesOf(...files, library('i', 'ISC'))).split(/={80}/);
  expect(apache).toContain('TERMS AND CONDITIONS FOR USE');
  expect(isc).toContain('Copyright (c) Us\n\nPermission to use, copy');
  expect(mit).toContain('web pages.\n\nPermission is hereby granted');
  await expect(noticesOf(library('odd', 'Odd-1.0'))).rejects.toThrow('odd 1.0.0 is bundled, but');
});

test('the notices cover code that a package took from elsewhere', async () => {
  const region = (folder: string): string => `//#region ../node_modules/.pnpm/${folder}/index.js\n`;
  const code = `// Copyright (c) 2014 Line\n// and its terms\nrun(); // no notice
    /*!\n * Copyright(c) 2015 Block\n */\n${region('ajv@8.0.1_peer@2.0.0')}`;
  write('node_modules/outer/dist/licenses/LICENSE_DECODER', 'Terms of the decoder');
  write('node_modules/outer/unused/LICENSE', 'Terms of unused code');
  const notices = await noticesOf(library('outer', 'MIT', code));
  for (const text of [
    '2014 Line\n// and its terms',
    '2015 Block',
    'the decoder',
    'ajv 8.0.1 (MIT)',
  ])
    expect(notices).toContain(text);
  expect(notices).not.toMatch(/no notice|unused code/);
  expect(JSON.parse(read('components.cdx.json')).components).toMatchObject([
    { purl: 'pkg:npm/ajv@8.0.1', licenses: [{ license: { id: 'MIT' } }] },
    { purl: 'pkg:npm/outer@1.0.0' },
  ]);
  await expect(noticesOf(library('outer', 'MIT', region('@a+new@2.0.0')))).rejects.toThrow(
    '@a/new 2.0.0 is bundled: add its licence',
  );
});

test('npm packs only the last build, though the folder keeps earlier ones', async () => {
  const { files } = JSON.parse(readFileSync(join(repository, 'package.json'), 'utf8'));
  write('package.json', { name: 'p', version: '1.0.0', files });
  write('dist/web/app.js', '');
  for (const worker of ['worker-1', 'worker-2']) {
    const there = readdirSync(join(root, 'dist'));
    for (const name of ['main', worker]) write(`dist/${name}`, '');
    sweep(join(root, 'dist'), there, ['main', worker], true);
  }
  expect(readdirSync(join(root, 'dist'))).toContain('worker-1');
  const { stdout } = await execa('npm', ['pack', '--dry-run', '--json'], { cwd: root });
  const [packed] = JSON.parse(stdout) as { files: { path: string }[] }[];
  expect(packed?.files.map(({ path }) => path).sort()).toEqual([
    'dist/main',
    'dist/web/app.js',
    'dist/worker-2',
    'package.json',
  ]);
});

async function commitProject(manifest: object): Promise<void> {
  write('package.json', manifest);
  cpSync(join(repository, 'scripts/release'), join(root, 'scripts/release'));
  const commit = 'git -c user.name=test -c user.email=test@example.org commit -qm Start';
  await execa('sh', ['-c', `git init -q && git add . && ${commit}`], { cwd: root });
}

const release = (words: string[], env: Record<string, string> = {}) =>
  execa(join(root, 'scripts/release'), words, {
    cwd: root,
    env: { BELLWETHER_NODE_RELEASES: 'none', BELLWETHER_CPUS: 'none', ...env },
    reject: false,
  });

test('a release that fails at its last step leaves the earlier one and its checksum', async () => {
  await commitProject({ name: 'p', version: '1.0.0' });
  expect((await release(['out'])).stdout).toMatch(/\/out\/p-1\.0\.0\.tgz$/);
  writeFileSync(join(root, 'sha256sum'), '#!/bin/sh\nexit 1', { mode: 0o755 });
  expect((await release(['out'], { PATH: `${root}:${process.env.PATH}` })).exitCode).toBe(1);
  expect(readdirSync(join(root, 'out'))).toEqual(['p-1.0.0.tgz', 'p-1.0.0.tgz.sha256']);
  expect(read('out/p-1.0.0.tgz.sha256')).toMatch(/^[0-9a-f]{64} {2}p-1\.0\.0\.tgz\n$/);
});

test('a release is written only while its Node has the latest security release', async () => {
  const index = ['v24.9.0', process.version].map((version) => ({ version, security: true }));
  const { url, close } = await serve((_, response) => response.end(JSON.stringify(index)));
  onTestFinished(close);
  const check = 'scripts/checks/node-security.mjs';
  cpSync(join(repository, check), join(root, check));
  write('dist/node-version.mjs', 'export const nodeRefusal = () => null;');
  await commitProject({ name: 'p', version: '1.0.0', engines: { node: '>=24.9.0' } });
  const env = { BELLWETHER_NODE_RELEASES: url };
  expect((await release(['before'], env)).stdout).toMatch(/^\S+\.tgz$/);
  index.push({ version: 'v24.10.0', security: true });
  expect(await release(['after'], env)).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining('24.10.0 is a security release'),
  });
  expect(readdirSync(join(root, 'after'))).toEqual([]);
});

test("a failed release shows npm's error, or the usage", async () => {
  await commitProject({ name: 'p' });
  expect((await release(['out'])).stderr).toContain('must have name and version');
  for (const words of [['--help'], ['out', '--offline']])
    expect(await release(words)).toMatchObject({
      exitCode: 2,
      stderr: expect.stringContaining('usage: '),
    });
});

test('npm keeps the installed release if Node is too old for the new one', async () => {
  const prefix = join(root, 'prefix');
  async function install(version: string, env: Record<string, string> = {}) {
    const scripts = { postinstall: 'node scripts/postinstall.mjs' };
    write('package/package.json', { name: 'p', version, scripts });
    const file = join(root, `p-${version}.tgz`);
    await execa('tar', ['-C', root, '-czf', file, 'package']);
    const words = ['install', '-g', '--prefix', prefix, `--allow-scripts=${file}`, file];
    return execa('npm', words, { env, reject: false });
  }
  const script = 'scripts/postinstall.mjs';
  cpSync(join(repository, script), join(root, 'package', script));
  buildSync({
    entryPoints: [join(repository, 'src/cli/node-version.ts')],
    outfile: join(root, 'package/dist/node-version.mjs'),
    bundle: true,
    format: 'esm',
  });
  // A library that can't be fetched does not fail the installation.
  write('package/dist/install-native.mjs', 'process.exit(1)');
  expect(await install('1.0.0')).toMatchObject({ exitCode: 0 });
  const asOld = "Object.defineProperty(process.versions, 'node', { value: '24.24.1' })";
  expect(await install('2.0.0', { NODE_OPTIONS: `-r ${write('old.cjs', asOld)}` })).toMatchObject({
    exitCode: 1,
    stderr: expect.stringMatching(/bellwether: it needs Node 26\S+ or later; this is v24.24.1/),
  });
  expect(JSON.parse(read('prefix/lib/node_modules/p/package.json')).version).toBe('1.0.0');
});
