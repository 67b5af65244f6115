/**
 * Runs the official Pinning Service API compliance checker against a new cluster, and fails unless
 * all nine checks pass. The checker is installed into the user's cache folder.
 */
import { existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { createCluster } from '../e2e/cluster.ts';
import { nodeBinary } from '../e2e/program.ts';

const name = '@ipfs-shipyard/pinning-service-compliance';
const version = '1.8.1';
const checks = 9;
const cache = process.env.XDG_CACHE_HOME || join(homedir(), '.cache');
const folder = join(cache, 'bellwether', `pinning-compliance-${version}`);
const checker = join(folder, 'node_modules', name, 'dist');

if (!existsSync(checker)) {
  mkdirSync(folder, { recursive: true });
  const args = [
    'install',
    '--prefix',
    folder,
    '--ignore-scripts',
    '--no-audit',
    `${name}@${version}`,
  ];
  await execa('npm', args, { stdio: 'inherit' });
}

const report = join(checker, 'docs', '127.0.0.1.json');
rmSync(report, { force: true });
const cluster = await createCluster({ names: ['master-1', 'worker-1'] });
try {
  cluster.startAll();
  await cluster.leads('master-1');
  const service = [`${cluster.node('worker-1').url}/pinning`, cluster.token('worker-1')];
  const preload = join(import.meta.dirname, 'preload.mjs');
  const args = ['--import', preload, join(checker, 'src', 'index.js'), '-s', ...service];
  await execa(nodeBinary(), args, { cwd: cluster.dir, stdio: 'inherit', timeout: 600_000 });
} finally {
  await cluster.stop();
}
const { total, failed } = JSON.parse(readFileSync(report, 'utf8')) as Record<string, number>;
console.log(`${total} checks ran, ${failed} failed`);
if (total !== checks || failed !== 0) process.exitCode = 1;
