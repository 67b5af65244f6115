// Sets a checkout up: installs the packages when a lock file has changed, and with --build bundles
// the agent when a source is newer than the bundle. It runs before any package is there, and on any
// Node far enough to refuse it.
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('..', import.meta.url));
const read = (name) => readFileSync(join(root, name), 'utf8');

const floor = JSON.parse(read('package.json')).engines.node.replace('>=', '');
if (process.versions.node.localeCompare(floor, 'en', { numeric: true }) < 0) {
  console.error(`bellwether: it needs Node ${floor} or later; this is ${process.version}`);
  process.exit(1);
}

const env = {
  ...process.env,
  PATH: `${dirname(process.execPath)}${delimiter}${process.env.PATH}`,
  // Under `npm pack` or `npm install -g`, the set-up's npm must not inherit that command's mode.
  npm_config_global: 'false',
  npm_config_location: 'project',
  npm_config_dry_run: 'false',
  npm_config_allow_scripts: '',
};

const stdio = ['ignore', 'ignore', 'inherit'];

/** Runs a command in the checkout with its errors shown, and ends with its code if it fails. */
function run(command, ...args) {
  const { status, error } = spawnSync(command, args, { cwd: root, env, stdio });
  if (error) console.error(`can't run ${command}: ${error.message}`);
  if (status !== 0) process.exit(status ?? 1);
}

const stamp = 'node_modules/.bellwether-lock';
const wanted = createHash('sha256')
  .update(`${process.platform}-${process.arch}`)
  .update(read('package-lock.json'))
  .update(read('search-libraries/package-lock.json'))
  .digest('hex');

function install() {
  console.error('installing packages ...');
  rmSync(join(root, stamp), { force: true });
  // After a Ctrl-C, npm goes on to take back its work. The next set-up must not run beside that.
  const waitForNpm = () => undefined;
  process.on('SIGINT', waitForNpm);
  // Not `npm ci`, which refuses a lock file that lacks the packages of other platforms. No package
  // needs its script, and this checkout's `prepare` would start the set-up again.
  const flags = ['--ignore-scripts', '--no-save', '--no-audit', '--no-fund', '--loglevel=error'];
  // Where NODE_ENV says production, npm would leave out the bundler.
  run('npm', 'install', '--include=dev', ...flags);
  run('npm', 'install', '--prefix', 'search-libraries', ...flags);
  process.off('SIGINT', waitForNpm);
  writeFileSync(join(root, stamp), wanted);
}

function isBuilt() {
  const changedMs = (path) => statSync(join(root, path), { throwIfNoEntry: false })?.mtimeMs ?? 0;
  const sources = ['src', 'web'].flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true }).map((name) => join(folder, name)),
  );
  const builtMs = changedMs('dist/bellwether.mjs');
  return [...sources, 'scripts/build.mjs', stamp].every((path) => changedMs(path) <= builtMs);
}

if (!existsSync(join(root, stamp)) || read(stamp) !== wanted) install();
if (process.argv.includes('--build') && !isBuilt()) {
  console.error('building ...');
  run('node', 'scripts/build.mjs');
}
