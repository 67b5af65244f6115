// Sets a checkout up: installs the packages when the lock file is newer than what is installed, and
// with --build bundles the agent when a source is newer than the bundle. Runs on Node 20, before any
// package is there, so it uses nothing but Node.
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { constants } from 'node:os';
import { basename, dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { installNode, isWantedNode } from './install-node.mjs';
import { takeLock } from './lock.mjs';

const root = join(dirname(fileURLToPath(import.meta.url)), '..');
const [major = 0] = process.versions.node.split('.').map(Number);
if (major < 20) {
  console.error(`bellwether needs Node 20 or newer; this is ${process.version}`);
  process.exit(1);
}

/** Under `npm pack` or `npm install -g`, the set-up's npm must not inherit that command's mode. */
const ownInstall = {
  npm_config_global: 'false',
  npm_config_location: 'project',
  npm_config_dry_run: 'false',
  npm_config_progress: 'false',
  // npm refuses this setting in a project, whose package.json has its own list.
  npm_config_allow_scripts: '',
  // Read by prepare.mjs.
  BELLWETHER_SETTING_UP: realpathSync(root),
};

/** Shows a step: as one redrawn line on a terminal, or else once. Returns what erases that line. */
function showStep(step, detail = () => '') {
  if (!process.stderr.isTTY) {
    console.error(`${step} ...`);
    return () => undefined;
  }
  const startedMs = performance.now();
  // The cursor returns to the start, so that an error of npm overwrites the line.
  const draw = () => {
    const seconds = Math.floor((performance.now() - startedMs) / 1000);
    process.stderr.write(`\x1b[K${step}${detail()} (${seconds} s)\r`);
  };
  draw();
  const drawing = setInterval(draw, 500).unref();
  return () => {
    clearInterval(drawing);
    process.stderr.write('\x1b[K');
  };
}

/** How many of the packages that every platform needs are unpacked. */
function packagesText() {
  const { packages = {} } = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8'));
  const needed = Object.keys(packages).filter((folder) => folder && !packages[folder].optional);
  const there = needed.filter((folder) => existsSync(join(root, folder, 'package.json')));
  return `: ${there.length} of ${needed.length}`;
}

const stopSignals = ['SIGINT', 'SIGTERM', 'SIGHUP'];

/**
 * Runs a command in the checkout with its errors shown, and ends with its code if it fails. Whoever
 * stops this process meanwhile doesn't stop it before the command has ended: after a Ctrl-C npm goes
 * on for half a minute and then takes away what it has installed, the work of a next npm with it.
 */
async function run(command, args, { mayFail = false } = {}) {
  const path = `${join(root, 'node_modules/.bin')}:${process.env.PATH ?? ''}`;
  let stop = null;
  const outlive = (signal) => {
    if (stop === null) console.error(`this ends as soon as ${basename(command)} has ended ...`);
    stop = signal;
    // A terminal sends the others to the whole group, and a second one ends npm in mid-work.
    if (signal === 'SIGTERM') child.kill(signal);
  };
  // Before it is there: a signal must not come in between.
  for (const signal of stopSignals) process.on(signal, outlive);
  const child = spawn(command, args, {
    cwd: root,
    stdio: ['ignore', 'ignore', 2],
    env: { ...process.env, ...ownInstall, PATH: path },
  });
  const code = await once(child, 'exit').then(
    ([status]) => status ?? 1,
    (error) => {
      console.error(`can't run ${command}: ${error.message}`);
      return 1;
    },
  );
  for (const signal of stopSignals) process.off(signal, outlive);
  if (stop !== null) process.exit(128 + constants.signals[stop]);
  if (code !== 0 && !mayFail) process.exit(code);
}

const wanted = createHash('sha256')
  .update(readFileSync(join(root, 'package-lock.json')))
  .update(readFileSync(join(root, 'native/package-lock.json')))
  .digest('hex');
const stamp = join(root, 'node_modules/.bellwether-lock');
const ownNode = join(root, 'node_modules/.bin/node');
const isInstalled = () =>
  existsSync(ownNode) && existsSync(stamp) && readFileSync(stamp, 'utf8') === wanted;

/** npm does not update the Node of `installNode`. It keeps its path, which a service may name. */
function renewOtherNode() {
  const node = join(root, 'node_modules/.node/bin/node');
  if (!existsSync(node) || isWantedNode(root, node)) return;
  console.error('the installed build of Node is too old: installing another ...');
  if (installNode(root, process.platform, process.arch) === null) rmSync(node);
}

async function install() {
  const erase = showStep('installing packages', packagesText);
  rmSync(stamp, { force: true });
  // Not `npm ci`: it refuses a lock file that lacks the packages of other platforms, and which of
  // those a lock file has depends on the registry it was made with. This one installs what the lock
  // file pins as well, and leaves the file alone. The bundler is a dev dependency, which npm leaves
  // out where NODE_ENV says production.
  await run('npm', [
    'install',
    '--include=dev',
    '--no-save',
    '--no-audit',
    '--no-fund',
    '--loglevel=error',
  ]);
  const quiet = ['--no-save', '--no-audit', '--no-fund', '--loglevel=error'];
  await run('npm', ['install', '--prefix', 'native', '--ignore-scripts', ...quiet]);
  erase();
  renewOtherNode();
  if (!existsSync(ownNode)) {
    // What npm's configuration says of all packages: this one is nothing without its script.
    console.error("Node 26 is missing: running the install script of the package 'node' ...");
    await run('npm', ['rebuild', 'node', '--ignore-scripts=false', '--loglevel=error'], {
      mayFail: true,
    });
  }
  if (!existsSync(ownNode)) {
    console.error("the package 'node' has no Node for this platform: installing another build ...");
    const running = isWantedNode(root, process.execPath) ? process.execPath : null;
    const node = installNode(root, process.platform, process.arch) ?? running;
    mkdirSync(dirname(ownNode), { recursive: true });
    rmSync(ownNode, { force: true });
    if (node !== null) symlinkSync(relative(dirname(ownNode), node), ownNode);
  }
  if (!existsSync(ownNode)) {
    console.error(`npm could not install Node 26 for ${process.platform} ${process.arch}`);
    console.error('install the newest Node 26 yourself, and run this with it');
    process.exit(1);
  }
  writeFileSync(stamp, wanted);
}

/** Newest modification time below a folder, ms. */
function newest(folder) {
  let time = 0;
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    const path = join(folder, entry.name);
    time = Math.max(time, entry.isDirectory() ? newest(path) : statSync(path).mtimeMs);
  }
  return time;
}

function isBuilt() {
  const bundle = join(root, 'dist/bellwether.mjs');
  const sources = Math.max(
    newest(join(root, 'src')),
    newest(join(root, 'web')),
    statSync(join(root, 'scripts/build.mjs')).mtimeMs,
    statSync(stamp).mtimeMs,
  );
  return existsSync(bundle) && statSync(bundle).mtimeMs >= sources;
}

const wantsBundle = process.argv.includes('--build');
if (!isInstalled() || (wantsBundle && !isBuilt())) {
  const folder = join(root, 'node_modules/.cache');
  mkdirSync(folder, { recursive: true });
  const release = await takeLock(join(folder, 'bellwether-set-up.lock'), (pid) =>
    console.error(`process ${pid} sets this checkout up: waiting for it ...`),
  );
  process.on('exit', release);
  // Another one may have done it meanwhile.
  if (!isInstalled()) await install();
  if (wantsBundle && !isBuilt()) {
    const erase = showStep('building');
    await run(ownNode, ['scripts/build.mjs']);
    erase();
  }
}
