// How long a person waits for a command, from its start to its exit, against one agent. `version`,
// `ls` and `status` run in turns with a Node that has nothing to do. A sync with one changed file
// runs in turns with `git status` on the same files. `--only start` or `--only sync` runs one part.
import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { createCluster } from '../../test/e2e/cluster.ts';
import { programOf } from '../harness/cluster.mjs';
import { median, row } from '../harness/figures.mjs';

const startRatioMax = 3;
const startsPerRound = 7;
const syncRatioMax = 2;
const syncMsAllowed = 2000;
const filesPerFolder = 1000;
/** Files that are younger than this are read again by every sync. */
const settleMs = 2100;

function timed(file, args, env) {
  const beganMs = performance.now();
  const out = execFileSync(file, args, { env, encoding: 'utf8' });
  return { ms: performance.now() - beganMs, out };
}

function measureStarts({ command, env, rounds }) {
  command('mkdir', '@notes/drafts');
  return ['version', 'ls', 'status'].map((what) => {
    const ours = [];
    const bare = [];
    for (let turn = 0; turn < rounds * startsPerRound; turn++) {
      bare.push(timed(process.execPath, ['-e', '0'], env).ms);
      ours.push(command(what).ms);
    }
    return row({ what, unit: 'ms', ours: median(ours), peer: median(bare), peerName: 'node -e 0' });
  });
}

async function measureSync({ command, env, rounds, count, say }) {
  const folder = join(env.HOME, 'files');
  for (let n = 0; n < count; n++) {
    const parent = join(folder, `${Math.floor(n / filesPerFolder)}`);
    if (n % filesPerFolder === 0) mkdirSync(parent, { recursive: true });
    writeFileSync(join(parent, `${n}.txt`), `file ${n}\n`);
  }
  await wait(settleMs);
  // The threshold makes git write one pack, and not a file for each object.
  const settings = [
    'user.name=a',
    'user.email=a@example.org',
    'gc.auto=0',
    'core.bigFileThreshold=1',
  ];
  const flags = [
    '-C',
    folder,
    '--git-dir=../git',
    '--work-tree=.',
    ...settings.flatMap((one) => ['-c', one]),
  ];
  const git = (...args) => timed('git', [...flags, ...args], env);
  git('init', '--quiet');
  git('add', '.');
  git('commit', '--quiet', '--message', 'All files');
  const sync = (...more) => command('sync', folder, 'files', '--json', ...more);
  say(`the first sync took ${Math.round(sync('--min', '1', '--max', '1').ms)} ms`);
  const ours = [];
  const peer = [];
  for (let round = 1; round <= rounds; round++) {
    writeFileSync(join(folder, '0/0.txt'), `change ${round}\n`);
    await wait(settleMs);
    peer.push(git('status').ms);
    const { ms, out } = sync();
    if (JSON.parse(out).changes?.length !== 1) throw new Error(`not one change: ${out}`);
    ours.push(ms);
    say(`round ${round}: ${Math.round(ms)} ms`);
  }
  const what = `sync of ${count} files, one changed`;
  const peerName = `git status, ${git('--version').out.trim().split(' ')[2]}`;
  return [row({ what, unit: 'ms', ours: median(ours), peer: median(peer), peerName })];
}

export async function run({ rounds, count = 100_000, only = 'start,sync', say }) {
  const program = programOf();
  const cluster = await createCluster({ names: ['master-1'], program, endsWithParent: true });
  try {
    cluster.startAll();
    const [node] = cluster.nodes;
    await cluster.leader();
    const env = { PATH: process.env.PATH, HOME: cluster.dir, BELLWETHER_DATA: node.data };
    const command = (...words) => timed(process.execPath, [program, ...words], env);
    const how = { command, env, rounds, count: Number(count), say };
    const starts = only.includes('start') ? measureStarts(how) : [];
    const syncs = only.includes('sync') ? await measureSync(how) : [];
    const ok =
      starts.every(({ ratio }) => ratio <= startRatioMax) &&
      syncs.every(({ ours, ratio }) => ratio <= syncRatioMax || ours <= syncMsAllowed);
    const profileText =
      `${ok ? 'Within' : 'Over'} the limits: ${startRatioMax} times bare Node for a command; ` +
      `for a sync ${syncRatioMax} times git status or ${syncMsAllowed} ms, whichever is more.`;
    return { rows: [...starts, ...syncs], rounds, ok, profileText };
  } finally {
    await cluster.stop();
  }
}
