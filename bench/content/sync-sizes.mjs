// Versions of names of different sizes, in each of which one small text has changed. The agents
// index the texts. The other files are random bytes, 1,000 to a folder.
import { randomBytes } from 'node:crypto';
import { globSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { setTimeout as wait } from 'node:timers/promises';
import { createCluster, getJson, until } from '../../test/e2e/cluster.ts';
import { jsonOf, runCommand } from '../../test/e2e/command.ts';
import { cpuSecondsOf } from '../harness/cpu-time.mjs';
import { median, row } from '../harness/figures.mjs';

const fileBytes = 100_000;
const filesPerFolder = 1000;
const hourMs = 3_600_000;
/** Files that are younger than this are read again by every sync. */
const settleMs = 2100;
const configOf = () => ({ index: { embedder: 'none' } });

/** With that of its running child processes, which do the indexing. */
function cpuOfTree(pid) {
  const children = readdirSync(`/proc/${pid}/task`).flatMap((id) => {
    try {
      return readFileSync(`/proc/${pid}/task/${id}/children`, 'utf8').split(' ').filter(Boolean);
    } catch {
      return []; // the thread has ended
    }
  });
  return children.reduce((sum, child) => sum + cpuOfTree(child), cpuSecondsOf(pid, true));
}

/** The pages in use of all databases of a node, apart from those that hold blocks or figures. */
function tableBytesOf({ data }) {
  const paths = globSync('{content,catalog,search}/*.sqlite', { cwd: data });
  return paths.reduce((sum, path) => {
    using db = new DatabaseSync(join(data, path), { readOnly: true, timeout: 10_000 });
    const pragma = (name) => db.prepare(`PRAGMA ${name}`).get()[name];
    return sum + (pragma('page_count') - pragma('freelist_count')) * pragma('page_size');
  }, 0);
}

async function createName(cluster, name, files) {
  const [entry] = cluster.nodes;
  const folder = join(cluster.dir, name);
  for (let n = 0; n < files; n++) {
    const parent = join(folder, `${Math.floor(n / filesPerFolder)}`);
    if (n % filesPerFolder === 0) mkdirSync(parent, { recursive: true });
    writeFileSync(join(parent, `${n}.bin`), randomBytes(fileBytes));
  }
  const copies = `${cluster.nodes.length}`;
  const how = { deadlineMs: hourMs, everyMs: 25 };
  const cpuSeconds = () => cluster.nodes.reduce((sum, { pid }) => sum + cpuOfTree(pid()), 0);

  /** Returns the seconds from the commit to the copies and to the hit, and the agents' CPU time. */
  async function change() {
    const word = `word${randomBytes(6).toString('hex')}`;
    writeFileSync(join(folder, '0/notes.txt'), `A text with the ${word}.`);
    await wait(settleMs);
    const before = cpuSeconds();
    const words = [
      'sync',
      folder,
      name,
      '--min',
      copies,
      '--max',
      copies,
      '--keep',
      '20',
      '--json',
    ];
    const command = [...words, '--data', entry.data];
    const { cid } = jsonOf(await runCommand(cluster.program, command, { deadlineMs: hourMs }));
    const pinNow = () => getJson(`${entry.url}/v1/pins/${cid}`);
    const isCopied = async () => (await pinNow())?.verified === cluster.nodes.length || null;
    const isFound = async () =>
      (await getJson(`${entry.url}/v1/search?q=${word}`))?.hits.length > 0 || null;
    const timeOf = (what, holds) => until(what, holds, how).then(Date.now);
    const times = await Promise.all([timeOf('the copies', isCopied), timeOf('a hit', isFound)]);
    await wait(1000); // the other nodes index the version too
    const cpu = cpuSeconds() - before;
    const committedMs = Date.parse((await pinNow()).createdAt);
    const [copied, found] = times.map((atMs) => (atMs - committedMs) / 1000);
    return { cpu, copied, found };
  }

  // The first version is indexed as a whole, and the second warms up the path of a change.
  for (let i = 0; i < 2; i++) await change();
  return change;
}

async function withCluster(names, work) {
  const cluster = await createCluster({ names, configOf, logLevel: 'warn' });
  process.env.XDG_CACHE_HOME = join(cluster.dir, 'cache');
  try {
    cluster.startAll();
    await cluster.leader();
    return await work(cluster);
  } finally {
    await cluster.stop();
  }
}

async function repeat(change, count, say) {
  const results = [];
  for (let round = 1; round <= count; round++) {
    results.push(await change());
    say(`round ${round}: ${JSON.stringify(results.at(-1))}`);
  }
  return (field) => results.map((result) => result[field]);
}

export async function measureSizes({ rounds, say }) {
  const cpuOf = (files) =>
    withCluster(['master-1', 'worker-1'], async (cluster) => {
      const of = await repeat(await createName(cluster, 'name', files), rounds, say);
      return median(of('cpu'));
    });
  const small = await cpuOf(500);
  const large = await cpuOf(10_000);
  const what = 'CPU of two agents for one changed file in';
  return {
    ok: large <= 2 * small,
    limits: 'twice the CPU time',
    rows: [
      row({ what: `${what} 50 MB`, unit: 's', ours: small, digits: 2 }),
      row({ what: `${what} 1 GB`, unit: 's', ours: large, digits: 2 }),
    ],
  };
}

export const measureLarge = ({ count = 100_000, say }) =>
  withCluster(['master-1', 'master-2', 'worker-1'], async (cluster) => {
    const change = await createName(cluster, 'large', Number(count));
    const before = cluster.nodes.map(tableBytesOf);
    const of = await repeat(change, 10, say);
    const grown = Math.max(...cluster.nodes.map((node, at) => tableBytesOf(node) - before[at]));
    const [copied, found] = ['copied', 'found'].map((field) => median(of(field)));
    const what = `one changed file of ${count}`;
    return {
      ok: Math.max(copied, found) < 2 && grown < 1e6,
      limits: '2 s and 1 MB',
      rows: [
        row({ what: `${what}: commit to three copies`, unit: 's', ours: copied, digits: 2 }),
        row({ what: `${what}: commit to a search hit`, unit: 's', ours: found, digits: 2 }),
        row({ what: "ten versions: growth of a node's tables", unit: 'kB', ours: grown / 1000 }),
      ],
    };
  });
