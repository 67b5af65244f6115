/** The set-up of a small checkout, with an npm and a build that only note their runs. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';

const repository = join(import.meta.dirname, '..');
const { scripts } = JSON.parse(readFileSync(join(repository, 'package.json'), 'utf8'));
const installs = ['install global=false', 'install global=false'];
let root: string;

const write = (name: string, text: string): void =>
  writeFileSync(join(root, name), text, { mode: 0o755 });

/** `rest` is what npm does after it has noted its run. */
const useNpm = (rest = ''): void =>
  write(
    'bin/npm',
    `#!/bin/sh\necho "$1 global=$npm_config_global" >>runs\nmkdir -p node_modules\n${rest}\n`,
  );

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'bellwether-set-up-'));
  for (const name of ['package.json', 'scripts/setup.mjs', 'scripts/prepare.mjs'])
    cpSync(join(repository, name), join(root, name));
  for (const folder of ['bin', 'dist', 'search-libraries', 'src', 'web'])
    mkdirSync(join(root, folder));
  for (const name of ['package-lock.json', 'search-libraries/package-lock.json', 'src/a.ts'])
    write(name, '');
  write(
    'scripts/build.mjs',
    `import fs from 'node:fs';
    fs.appendFileSync('runs', 'build\\n');
    fs.writeFileSync('dist/bellwether.mjs', 'console.log(process.argv[2])');`,
  );
  // The set-up puts its Node's folder first on the PATH, and the real npm may be in there.
  write('own-node.cjs', `process.execPath = ${JSON.stringify(join(root, 'bin/node'))};`);
  symlinkSync(process.execPath, join(root, 'bin/node'));
  useNpm();
});

afterEach(() => rmSync(root, { recursive: true, force: true }));

/** Returns the runs since the last call. */
function takeRuns(): string[] {
  const file = join(root, 'runs');
  if (!existsSync(file)) return [];
  const runs = readFileSync(file, 'utf8').trim().split('\n');
  rmSync(file);
  return runs;
}

/** `pretence` is code that Node runs first. */
function envWith(pretence = ''): NodeJS.ProcessEnv {
  write('pretence.cjs', pretence);
  const NODE_OPTIONS = `-r ${join(root, 'own-node.cjs')} -r ${join(root, 'pretence.cjs')}`;
  return { PATH: `${join(root, 'bin')}:${process.env.PATH}`, NODE_OPTIONS };
}

const run = (script: string, env = envWith()) =>
  spawnSync(scripts[script], { shell: true, cwd: root, env, encoding: 'utf8' });

test('start installs, builds and runs the demo, and later repeats only what is out of date', () => {
  expect(run('start')).toMatchObject({ status: 0, stdout: 'demo\n' });
  expect(takeRuns()).toEqual([...installs, 'build']);
  run('start');
  expect(takeRuns()).toEqual([]);
  write('search-libraries/package-lock.json', '{}');
  run('start');
  expect(takeRuns()).toEqual([...installs, 'build']);
  const later = new Date(Date.now() + 60_000);
  utimesSync(join(root, 'src/a.ts'), later, later);
  run('start');
  expect(takeRuns()).toEqual(['build']);
});

test('packages that were installed for another platform are installed again', () => {
  run('start', envWith("Object.defineProperty(process, 'arch', { value: 'other' })"));
  takeRuns();
  run('start');
  expect(takeRuns()).toEqual([...installs, 'build']);
});

test.each(['start', 'test'])('%s refuses an older Node with one line', (script) => {
  const asOld = "Object.defineProperty(process.versions, 'node', { value: '26.9.0' })";
  expect(run(script, envWith(asOld))).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/^bellwether: it needs Node 26\S+ or later; this is v\S+\n$/),
  });
  expect(takeRuns()).toEqual([]);
});

test('a failed install ends the set-up with its error, and is repeated by the next one', () => {
  useNpm('[ "$2" != --prefix ] || { echo no registry >&2; exit 7; }');
  expect(run('start')).toMatchObject({ status: 7, stderr: expect.stringContaining('no registry') });
  expect(takeRuns()).toEqual(installs);
  useNpm();
  run('start');
  expect(takeRuns()).toEqual([...installs, 'build']);
});

test('after a Ctrl-C the set-up stays until its npm has ended', async () => {
  useNpm('until [ -e go ] || [ ! -e runs ]; do sleep 0.05; done; exit 130');
  const how = { cwd: root, env: envWith(), stdio: 'ignore' } as const;
  const child = spawn(process.execPath, ['scripts/setup.mjs'], how);
  onTestFinished(() => void child.kill('SIGKILL'));
  await expect.poll(() => existsSync(join(root, 'runs')), { timeout: 60_000 }).toBe(true);
  child.kill('SIGINT');
  write('go', '');
  expect(await once(child, 'exit')).toEqual([130, null]);
});

test('under a global install, prepare installs into the checkout', () => {
  expect(run('prepare', { ...envWith(), npm_config_global: 'true' }).status).toBe(0);
  expect(takeRuns()).toEqual([...installs, 'build']);
});

test('the link that npm makes in a global install from git becomes a folder again', () => {
  const installed = join(root, 'prefix/lib/node_modules/bellwether');
  mkdirSync(join(installed, '..'), { recursive: true });
  symlinkSync(root, installed);
  const global = { ...envWith(), npm_config_global_prefix: join(root, 'prefix') };
  // The link of `npm link` stays.
  run('prepare', global);
  expect(readdirSync(installed)).toContain('scripts');
  run('prepare', { ...global, _PACOTE_NO_PREPARE_: 'git+file:///it' });
  expect(readdirSync(installed)).toEqual([]);
});
