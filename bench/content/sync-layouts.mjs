// `sync` of 10,000 files of which one has changed, on three nodes. The time is that of the whole
// command, with the start of its process. A node's bytes are all that its TCP sockets received
// until every copy was verified, with the log and gossip.
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { createCluster, getJson, until } from '../../test/e2e/cluster.ts';
import { jsonOf, runCommand } from '../../test/e2e/command.ts';
import { median, row } from '../harness/figures.mjs';

const files = 10_000;
const fileBytes = 4000;
const secondsMax = 3;
const kilobytesMax = 2000;
/** Files that are younger than this are read again by every sync. */
const settleMs = 2100;

const layouts = {
  '100 folders': (n) => `${n % 100}/${n}.bin`,
  'one folder': (n) => `${n}.bin`,
};

/** The bytes that each open connection of the process has received. */
function receivedBy(pid) {
  const sockets = execFileSync('ss', ['-tinpOH'], { encoding: 'utf8' }).split('\n');
  return new Map(
    sockets
      .filter((line) => line.includes(`pid=${pid},`))
      .map((line) => [
        line.split(/\s+/).slice(3, 5).join(),
        Number(/bytes_received:(\d+)/.exec(line)?.[1] ?? 0),
      ]),
  );
}

const growthOf = (before, after) =>
  [...after].reduce((sum, [socket, bytes]) => sum + bytes - (before.get(socket) ?? 0), 0);

async function measure(cluster, [layout, pathOf], { rounds, say }) {
  const [entry, ...others] = cluster.nodes;
  const name = layout.replace(' ', '-');
  const folder = join(cluster.dir, name);
  function write(n) {
    mkdirSync(dirname(join(folder, pathOf(n))), { recursive: true });
    writeFileSync(join(folder, pathOf(n)), randomBytes(fileBytes));
  }
  async function sync() {
    const beganMs = performance.now();
    const words = ['sync', folder, name, '--min', '3', '--json', '--data', entry.data];
    const done = jsonOf(await runCommand(cluster.program, words));
    const seconds = (performance.now() - beganMs) / 1000;
    const isCopied = async () =>
      (await getJson(`${entry.url}/v1/pins/${done.cid}`))?.verified === 3 || null;
    await until('three verified copies', isCopied, { deadlineMs: 120_000 });
    return { ...done, seconds, copiedSeconds: (performance.now() - beganMs) / 1000 };
  }
  for (let n = 0; n < files; n++) write(n);
  await wait(settleMs);
  const first = await sync();
  const results = [];
  for (let round = 1; round <= rounds; round++) {
    write(round);
    const before = others.map(({ pid }) => receivedBy(pid()));
    const done = await sync();
    const bytes = others.map(({ pid }, at) => growthOf(before[at], receivedBy(pid())));
    if (done.changes.length !== 1) throw new Error('the sync did not find one change');
    results.push({ ...done, kilobytes: Math.max(...bytes) / 1000 });
    say(`${layout}, round ${round}: ${done.seconds.toFixed(2)} s, ${done.filesRead} files read`);
  }
  const of = (field) => median(results.map((result) => result[field]));
  return {
    ok: of('seconds') < secondsMax && of('kilobytes') < kilobytesMax,
    rows: [
      row({ what: `${layout}: first sync`, unit: 's', ours: first.seconds }),
      row({ what: `${layout}: one changed`, unit: 's', ours: of('seconds') }),
      row({ what: `${layout}: until three copies`, unit: 's', ours: of('copiedSeconds') }),
      row({ what: `${layout}: sent by the command`, unit: 'kB', ours: of('bytesSent') / 1000 }),
      row({ what: `${layout}: received by a holder`, unit: 'kB', ours: of('kilobytes') }),
    ],
  };
}

export async function measureLayouts(options) {
  const cluster = await createCluster({
    names: ['master-1', 'master-2', 'worker-1'],
    configOf: () => ({ index: { enabled: false } }),
  });
  process.env.XDG_CACHE_HOME = join(cluster.dir, 'cache');
  try {
    cluster.startAll();
    await cluster.voters(3);
    const results = [];
    for (const layout of Object.entries(layouts))
      results.push(await measure(cluster, layout, options));
    const ok = results.every((result) => result.ok);
    const limits = `${secondsMax} s and ${kilobytesMax} kB`;
    return { rows: results.flatMap(({ rows }) => rows), ok, limits };
  } finally {
    await cluster.stop();
  }
}
