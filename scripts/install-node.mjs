// Installs a Node where the package `node` has installed none, or one for the wrong platform. That
// package wants a build of exactly its own version, which for macOS often does not exist. It
// ignores `npm install --os --cpu`, and fails under npm 11's `--allow-scripts`. Runs on Node 20.
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';

/** @param {string} root */
const nodeRangeOf = (root) =>
  JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')).optionalDependencies.node;

/**
 * Whether this binary runs, and is in package.json's range, which has the form `^26.13.1`.
 * @param {string} root
 * @param {string} node
 */
export function isWantedNode(root, node) {
  const floor = nodeRangeOf(root).slice(1);
  const version =
    spawnSync(node, ['--version'], { encoding: 'utf8' }).stdout?.trim().slice(1) ?? '';
  const hasSameMajor = parseInt(version, 10) === parseInt(floor, 10);
  return hasSameMajor && version.localeCompare(floor, 'en', { numeric: true }) >= 0;
}

/**
 * Takes the newest build that package.json allows, and returns its path; null if npm fails.
 * @param {string} root
 * @param {string} os
 * @param {string} cpu
 */
export function installNode(root, os, cpu) {
  const name = `${os === 'darwin' && cpu === 'arm64' ? 'node-bin' : 'node'}-${os}-${cpu}`;
  // npm deletes the folder of a failed optional package, but leaves alone a name with a dot.
  const folder = join(root, 'node_modules/.node');
  mkdirSync(join(folder, 'bin'), { recursive: true });
  const work = mkdtempSync(join(folder, 'work-'));
  const flags = [
    ...['--prefix', work, '--global=false', '--location=project', '--dry-run=false'],
    // Without --force, npm refuses a package of another platform.
    ...['--force', '--no-bin-links', '--no-audit', '--no-fund', '--loglevel=error'],
  ];
  try {
    const wanted = `${name}@${nodeRangeOf(root)}`;
    const { status } = spawnSync('npm', ['install', ...flags, wanted], {
      cwd: root,
      // npm passes a global install's --allow-scripts on, and refuses that setting in a project.
      env: { ...process.env, npm_config_allow_scripts: '' },
      stdio: ['ignore', 2, 2],
    });
    if (status !== 0) return null;
    const node = join(folder, 'bin/node');
    renameSync(join(work, 'node_modules', name, 'bin/node'), node);
    const licence = join(work, 'node_modules', name, 'LICENSE');
    if (existsSync(licence)) renameSync(licence, join(folder, 'LICENSE'));
    return node;
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}
