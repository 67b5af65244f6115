/**
 * `scripts/setup.mjs` in a small checkout, with an npm that works as long as the test wants: one
 * set-up at a time, whatever is started, interrupted or killed meanwhile.
 */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, expect, test } from 'vitest';

const scripts = fileURLToPath(new URL('../scripts', import.meta.url));
let root: string;
let children: ChildProcess[];

/** Says when it begins, and ends when there is a file `go`, or when the test is over. */
const slowNpm = `#!/bin/sh
[ "$2" != --prefix ] || exit 0
echo "begin $1" >>npm.log
until rm go 2>/dev/null || [ ! -e npm.log ]; do sleep 0.05; done
mkdir -p node_modules/.bin
ln -sf '${process.execPath}' node_modules/.bin/node
echo "end $1" >>npm.log
`;

/** As one whose configuration says ignore-scripts: Node comes only where the command line says no. */
const strictNpm = `#!/bin/sh
echo "$*" >>npm.log
mkdir -p node_modules/.bin
case "$*" in *--ignore-scripts=false*) ln -s '${process.execPath}' node_modules/.bin/node ;; esac
`;

/** As where the package `node` has no build: its script fails, and another package has one. */
const macNpm = `#!/bin/sh
[ "$1" != rebuild ] || exit 1
for last; do :; done
case "$last" in node-*@*)
  echo "$last" >>npm.log
  mkdir -p "$3/node_modules/\${last%@*}/bin"
  ln -s '${process.execPath}' "$3/node_modules/\${last%@*}/bin/node"
esac
`;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'bellwether-set-up-'));
  children = [];
  cpSync(scripts, join(root, 'scripts'), { recursive: true });
  for (const folder of ['bin', 'src', 'web']) mkdirSync(join(root, folder));
  mkdirSync(join(root, 'native'));
  for (const folder of ['.', 'native'])
    writeFileSync(join(root, folder, 'package-lock.json'), '{}');
  writeFileSync(join(root, 'bin/npm'), slowNpm, { mode: 0o755 });
});

afterEach(() => {
  for (const child of children) child.kill('SIGKILL');
  rmSync(root, { recursive: true, force: true });
});

const npmLog = (): string[] => {
  const file = join(root, 'npm.log');
  return existsSync(file) ? readFileSync(file, 'utf8').trim().split('\n') : [];
};
const logged = (...lines: string[]) =>
  expect.poll(npmLog, { timeout: 60_000, interval: 20 }).toEqual(lines);
/** Lets the npm that runs end. */
const go = () => writeFileSync(join(root, 'go'), '');

interface SetUp {
  readonly child: ChildProcess;
  readonly ended: Promise<unknown>;
  readonly says: (text: string) => Promise<void>;
}

function setUp(): SetUp {
  const child = spawn(process.execPath, [join(root, 'scripts/setup.mjs')], {
    env: { ...process.env, PATH: `${join(root, 'bin')}:${process.env.PATH}` },
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  children.push(child);
  let said = '';
  child.stderr?.on('data', (chunk) => {
    said += chunk;
  });
  return {
    child,
    ended: once(child, 'close').then(([code, signal]) => code ?? signal),
    says: (text) => expect.poll(() => said, { timeout: 60_000, interval: 20 }).toContain(text),
  };
}

test('of two set-ups at once, the second waits and finds everything done', async () => {
  const first = setUp();
  await logged('begin install');
  const second = setUp();
  await second.says(`process ${first.child.pid}`);
  go();
  expect(await Promise.all([first.ended, second.ended])).toEqual([0, 0]);
  expect(npmLog()).toEqual(['begin install', 'end install']);
});

test.each([
  ['SIGINT', 130],
  ['SIGHUP', 129],
] as const)(
  'after %s it stays until its npm has ended, and the next one installs anew',
  async (signal, code) => {
    const first = setUp();
    await logged('begin install');
    first.child.kill(signal);
    await first.says('this ends as soon as npm has ended');
    const second = setUp();
    await second.says(`process ${first.child.pid}`);
    go();
    expect(await first.ended).toBe(code);
    await logged('begin install', 'end install', 'begin install');
    go();
    expect(await second.ended).toBe(0);
  },
);

test('SIGTERM to the set-up alone also ends its npm', async () => {
  const { child, ended } = setUp();
  await logged('begin install');
  child.kill('SIGTERM');
  expect(await ended).toBe(143);
  expect(npmLog()).toEqual(['begin install']);
});

test('a killed set-up leaves nothing that blocks the next one', async () => {
  const killed = setUp();
  await logged('begin install');
  killed.child.kill('SIGKILL');
  go();
  await killed.ended;
  await logged('begin install', 'end install');
  const next = [setUp(), setUp()];
  await logged('begin install', 'end install', 'begin install');
  go();
  expect(await Promise.all(next.map(({ ended }) => ended))).toEqual([0, 0]);
  expect(npmLog()).toHaveLength(4);
});

test('an npm that ignores install scripts is asked for the one of Node', async () => {
  writeFileSync(join(root, 'bin/npm'), strictNpm);
  const { ended, says } = setUp();
  expect(await ended).toBe(0);
  await says("running the install script of the package 'node'");
  expect(npmLog()).toEqual([
    expect.stringMatching(/^install /),
    expect.stringMatching(/^install --prefix native --ignore-scripts/),
    expect.stringMatching(/^rebuild node --ignore-scripts=false/),
  ]);
});

test("another build of Node is installed where the package 'node' has none", async () => {
  writeFileSync(join(root, 'bin/npm'), macNpm);
  writeFileSync(join(root, 'package.json'), '{"optionalDependencies":{"node":"^24.16.0"}}');
  expect(await setUp().ended).toBe(0);
  expect(npmLog()).toEqual([expect.stringMatching(/^node-.*-(x64|arm64)@\^24\.16\.0$/)]);
  expect(realpathSync(join(root, 'node_modules/.bin/node'))).toBe(process.execPath);
});

/** An earlier set-up has installed another build of Node, and the floor has risen since. */
function leaveOldNode(npm: string, floor: string): void {
  writeFileSync(join(root, 'bin/npm'), npm);
  writeFileSync(join(root, 'package.json'), `{"optionalDependencies":{"node":"^${floor}"}}`);
  for (const folder of ['.bin', '.node/bin'])
    mkdirSync(join(root, 'node_modules', folder), { recursive: true });
  const node = join(root, 'node_modules/.node/bin/node');
  writeFileSync(node, '#!/bin/sh\necho v24.9.0', { mode: 0o755 });
  symlinkSync(node, join(root, 'node_modules/.bin/node'));
}

test('that build is replaced once it is too old', async () => {
  leaveOldNode(macNpm, '24.22.3');
  expect(await setUp().ended).toBe(0);
  expect(npmLog()).toEqual([expect.stringMatching(/@\^24\.22\.3$/)]);
  expect(realpathSync(join(root, 'node_modules/.bin/node'))).toBe(process.execPath);
});

const npmWithoutNode = '#!/bin/sh\ncase "$*" in rebuild* | *node-*@*) exit 1 ;; esac';

test('where npm has no build that is new enough, the running Node is taken', async () => {
  leaveOldNode(npmWithoutNode, process.versions.node);
  expect(await setUp().ended).toBe(0);
  expect(realpathSync(join(root, 'node_modules/.bin/node'))).toBe(process.execPath);
});

test('if the running Node is too old as well, the set-up says what to install', async () => {
  leaveOldNode(npmWithoutNode, '26.999.0');
  const { ended, says } = setUp();
  expect(await ended).toBe(1);
  await says('install the newest Node 26 yourself');
});

test('start and test say what to do where npm has left their set-up out', () => {
  const { scripts: own } = JSON.parse(readFileSync(join(scripts, '../package.json'), 'utf8'));
  for (const script of [own.start, own.test]) {
    const { status, stderr } = spawnSync(script, { shell: true, cwd: root, encoding: 'utf8' });
    expect([status, stderr]).toEqual([
      1,
      expect.stringMatching(/not set up.*: node scripts\/setup\.mjs --build\n$/),
    ]);
  }
});

/** Runs `prepare` as npm does, with an npm that runs it again and a build that only logs. */
function prepare(env: Record<string, string> = {}): void {
  const script = join(root, 'scripts/prepare.mjs');
  const npm = `#!/bin/sh
echo "$1 global=$npm_config_global" >>npm.log
mkdir -p node_modules/.bin
ln -sf '${process.execPath}' node_modules/.bin/node
'${process.execPath}' '${script}'
`;
  writeFileSync(join(root, 'bin/npm'), npm);
  const build = `import fs from 'node:fs';
    fs.appendFileSync('npm.log', 'build\\n');
    fs.cpSync('npm.log', 'dist/bellwether.mjs');`;
  if (npmLog().length === 0) writeFileSync(join(root, 'scripts/build.mjs'), build);
  const { status, stderr } = spawnSync(process.execPath, [script], {
    env: { ...process.env, ...env, PATH: `${join(root, 'bin')}:${process.env.PATH}` },
    encoding: 'utf8',
    timeout: 50_000,
  });
  expect(status, stderr).toBe(0);
}

test('prepare installs into the checkout and builds, once', () => {
  prepare({ npm_config_global: 'true' });
  prepare();
  expect(npmLog()).toEqual(['install global=false', 'install global=false', 'build']);
});

test('the link that npm makes in a global install from git becomes a folder again', () => {
  const packages = { '': {}, 'node_modules/node': {}, 'node_modules/tool': { dev: true } };
  writeFileSync(join(root, 'package-lock.json'), JSON.stringify({ name: 'it', packages }));
  const installed = join(root, 'prefix/lib/node_modules/it');
  for (const folder of ['prefix/lib/node_modules', 'node_modules/node/node_modules'])
    mkdirSync(join(root, folder), { recursive: true });
  symlinkSync(root, installed);
  const global = { npm_config_global_prefix: join(root, 'prefix') };
  // The link of `npm link` stays.
  prepare(global);
  expect(readdirSync(installed)).toContain('scripts');
  prepare({ ...global, _PACOTE_NO_PREPARE_: 'git+file:///it' });
  expect(readdirSync(installed, { recursive: true })).toEqual([
    'node_modules',
    'node_modules/node',
  ]);
});
