// npm's `postinstall`: fits an installed package to one platform. That is this machine's, or the
// one of `npm install --os --cpu`. Runs on Node 20.
import { spawnSync } from 'node:child_process';
import { existsSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { installNode } from './install-node.mjs';

const root = join(dirname(fileURLToPath(import.meta.url)), '..');

// A checkout has its native packages in native/, and its set-up installs Node. npm runs this file
// during that set-up; a person runs it on the advice of the command.
if (existsSync(join(root, 'native'))) {
  if (process.env.npm_lifecycle_event !== 'postinstall') await import('./setup.mjs');
  process.exit(0);
}

const { nodesWanted, packagedNode, platformRefusal, runsOn } = await import(
  new URL('../dist/node-version.mjs', import.meta.url).href
);

function fail(text) {
  console.error(`bellwether: ${text}`);
  process.exit(1);
}

const nodeFor = (os, cpu) =>
  installNode(root, os, cpu) ??
  fail(`it needs ${nodesWanted}, and npm could not install one for ${os} ${cpu}`);

const os = process.env.npm_config_os || process.platform;
const cpu = process.env.npm_config_cpu || process.arch;
const refusal = platformRefusal(os, cpu);
if (refusal !== null) fail(refusal);

const node = runsOn(process.versions.node)
  ? process.execPath
  : (packagedNode() ?? nodeFor(process.platform, process.arch));
// After this failure, npm keeps the release that was installed before.
const trial = spawnSync(node, ['--version'], { encoding: 'utf8' });
if (trial.status !== 0)
  fail(`the Node that it brings does not run: ${trial.error?.message ?? trial.stderr.trim()}`);

const installer = join(root, 'dist/install-native.mjs');
// A failure does not fail the installation: the agent fetches what it lacks, or runs without.
if (spawnSync(node, [installer, `${os}-${cpu}`], { stdio: 'inherit' }).status !== 0)
  console.error('bellwether: the agent tries again when it first embeds a text');

if (os !== process.platform || cpu !== process.arch) {
  nodeFor(os, cpu);
  for (const own of ['node/bin/node', 'node/node_modules'])
    rmSync(join(root, 'node_modules', own), { recursive: true, force: true });
}
