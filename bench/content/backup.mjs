// A backup to a folder, a run after one changed file, and a restore, beside restic on the same files
// and the same disk. --count N files of 100 kB on average (100,000 need 45 GB of disk); with
// `--only small` they have 10 kB. Each time is that of a whole command, with its start-up.
import { spawn, spawnSync } from 'node:child_process';
import { createCipheriv, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { until } from '#cli/demo/wait.ts';
import { createCluster } from '../../test/e2e/cluster.ts';
import { peakMegabytesOf } from '../harness/cpu-time.mjs';
import { median, row } from '../harness/figures.mjs';

export const peers = ['restic'];
export const isPeerOptional = true;

const unmeasured = { seconds: 0, megabytes: 0 };
const filesPerFolder = 100;
const limits = { timesRestic: 2, restoreSpeed: 0.7, changeBytes: 5e6, megabytes: 500 };

/** Random bytes, so that neither program gains from compression. Returns their number. */
function writeFiles(folder, count, meanBytes) {
  const random = createCipheriv('aes-128-ctr', randomBytes(16), randomBytes(16));
  let total = 0;
  for (let i = 0; i < count; i++) {
    const below = join(folder, `d${Math.floor(i / filesPerFolder)}`);
    // One file in a hundred is large, and those have 30 % of the bytes.
    const bytes = Math.round(meanBytes * (i % 100 === 0 ? 30 : (i % 100) / 70.7));
    if (i % filesPerFolder === 0) mkdirSync(below, { recursive: true });
    writeFileSync(join(below, `f${i}`), random.update(Buffer.alloc(bytes)));
    total += bytes;
  }
  return total;
}

/**
 * Frees the space, but no inode. ext4 without a journal searches past recently freed inodes for
 * each new file, which would slow whichever program runs next.
 */
function emptyFiles(folder) {
  for (const entry of readdirSync(folder, { recursive: true, withFileTypes: true }))
    if (entry.isFile()) truncateSync(join(entry.parentPath, entry.name));
}

/** Runs a program, until what it has written is on the disk. Its memory is read ten times a second. */
async function timed([program, ...args], env) {
  spawnSync('sync');
  const beganMs = performance.now();
  const child = spawn(program, args, { env, stdio: ['ignore', 'pipe', 'inherit'] });
  let megabytes = 0;
  const timer = setInterval(() => {
    const [, kilobytes = 0] =
      /VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${child.pid}/status`, 'utf8')) ?? [];
    megabytes = Math.max(megabytes, kilobytes * 1024e-6);
  }, 100);
  child.on('exit', () => clearInterval(timer));
  const [out, [code]] = await Promise.all([text(child.stdout), once(child, 'exit')]);
  if (code !== 0) throw new Error(`${args.join(' ')} ended with ${code}: ${out}`);
  spawnSync('sync');
  return { seconds: (performance.now() - beganMs) / 1000, megabytes, out };
}

async function measure(cluster, { count, meanBytes, rounds, peer, say }) {
  const at = (name) => join(cluster.dir, name);
  const node = cluster.node('master-1');
  writeFileSync(at('key'), randomBytes(32).toString('hex'));
  const env = {
    ...process.env,
    XDG_CACHE_HOME: at('cache'),
    RESTIC_REPOSITORY: at('restic'),
    RESTIC_PASSWORD_FILE: at('key'),
  };
  const ours = (...words) => timed([process.execPath, cluster.program, ...words, '--json'], env);
  const restic = (...words) => (peer ? timed(['restic', '--quiet', ...words], env) : unmeasured);
  const sync = () => ours('sync', at('files'), 'files', '--min', '1', '--data', node.data);
  const backUp = () =>
    ours('backup', '--to', at('target'), '--key-file', at('key'), '--data', node.data);
  async function both(what, own, other) {
    const pair = { ours: await own(), peer: await other() };
    say(`${what}: ${pair.ours.seconds.toFixed(1)} s, restic ${pair.peer.seconds.toFixed(1)} s`);
    return pair;
  }

  const bytes = writeFiles(at('files'), count, meanBytes);
  say(`${count} files were stored in ${(await sync()).seconds.toFixed(1)} s`);
  // The agent's peak counts from here.
  writeFileSync(`/proc/${node.pid()}/clear_refs`, '5');
  const sayPeak = () =>
    say(`the agent's peak is ${peakMegabytesOf({ pid: node.pid() }).toFixed()} MB`);
  sayPeak();
  await restic('init');
  const first = await both('first backup', backUp, () => restic('backup', at('files')));
  sayPeak();
  const changes = [];
  for (let round = 0; round < rounds; round++) {
    writeFileSync(at('files/d0/f1'), randomBytes(meanBytes));
    await sync();
    changes.push(await both('one changed file', backUp, () => restic('backup', at('files'))));
  }
  sayPeak();
  const agentMegabytes = peakMegabytesOf({ pid: node.pid() });
  await cluster.signal('master-1', 'SIGTERM');
  rmSync(at('cache'), { recursive: true });
  for (const folder of [at('files'), node.data]) emptyFiles(folder);
  const restore = await both(
    'restore',
    () => ours('restore', '--from', at('target'), '--key-file', at('key'), '--data', at('new')),
    () => restic('restore', 'latest', '--target', at('restored')),
  );
  if (JSON.parse(restore.ours.out).blockBytes < bytes) throw new Error('the restore lacks blocks');
  return { bytes, first, changes, restore, agentMegabytes };
}

export async function run({ count = '100000', only, rounds, peer, say }) {
  if (only !== undefined && only !== 'small') throw new Error(`--only takes small, not ${only}`);
  const cluster = await createCluster({
    names: ['master-1'],
    logLevel: 'warn',
    endsWithParent: true,
  });
  try {
    cluster.startAll();
    const leads = async () => (await cluster.status('master-1'))?.election.acting || null;
    await until('a leader', 60_000, leads);
    const how = { count: Number(count), meanBytes: only ? 10_000 : 100_000, rounds, peer, say };
    const { bytes, first, changes, restore, agentMegabytes } = await measure(cluster, how);
    const beside = (what, unit, of) =>
      row({ what, unit, ours: of('ours'), peer: peer ? of('peer') : null, peerName: 'restic' });
    const all = [first, ...changes, restore];
    const sentBytes = Math.max(...changes.map(({ ours }) => JSON.parse(ours.out).sentBytes));
    const rows = [
      beside(
        `first backup of ${(bytes / 1e9).toFixed(1)} GB in ${count} files`,
        's',
        (side) => first[side].seconds,
      ),
      beside('restore', 's', (side) => restore[side].seconds),
      beside('run after one changed file', 's', (side) =>
        median(changes.map((one) => one[side].seconds)),
      ),
      row({ what: 'sent by that run', unit: 'kB', ours: sentBytes / 1000 }),
      beside('peak memory of the command', 'MB', (side) =>
        Math.max(...all.map((one) => one[side].megabytes)),
      ),
      row({ what: 'peak memory of the agent', unit: 'MB', ours: agentMegabytes }),
    ];
    const [backedUp, restored, changed, , command] = rows;
    const isWithin =
      peer &&
      backedUp.ratio <= limits.timesRestic &&
      1 / restored.ratio >= limits.restoreSpeed &&
      changed.ratio < 1 &&
      sentBytes < limits.changeBytes &&
      Math.max(command.ours, agentMegabytes) < limits.megabytes;
    return {
      rows,
      rounds,
      // With few files, the start-up of the commands is all that is measured.
      ok: isWithin || !peer || how.count < 100_000,
      profileText:
        `${isWithin ? 'Within' : 'Over'} the limits for 100,000 files: twice restic's time for a ` +
        'backup, 0.7 of its speed for a restore, less than its time and 5 MB after one change, ' +
        'and 500 MB of memory.',
    };
  } finally {
    await cluster.stop();
  }
}
