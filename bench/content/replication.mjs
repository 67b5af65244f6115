// 100 MB of files added on one agent and replicated to two more, all as whole processes: bytes that
// are verified on the targets per second from the moment the add was accepted, whether anybody was
// elected meanwhile, and how late the event loops were. Then the time until 100 MB have a second
// copy, with the engine kubo and with ipfs-cluster; `--only kubo` runs just that.
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { addParts } from '#cli/demo/content.ts';
import { copiesOn, mastersVote, pageOf, pinOf, until } from '#cli/demo/wait.ts';
import { localTreeOf } from '#cli/local-tree.ts';
import { startFive } from '../harness/cluster.mjs';
import { median, rounded, row } from '../harness/figures.mjs';
import { metricsOf } from '../harness/metrics.mjs';
import { startIpfsCluster, startKuboEngine } from '../peers/ipfs-cluster.mjs';

export const peers = ['kubo', 'ipfs-cluster'];

const files = 20;
const fileBytes = 5_000_000;
const copies = 3;

function makeFiles(folder, count = files) {
  mkdirSync(folder, { recursive: true });
  for (let i = 0; i < count; i++)
    writeFileSync(join(folder, `file-${i}.bin`), randomBytes(fileBytes));
  return folder;
}

/** Upper bound, in ms, of what 99 of 100 samples between two scrapes stayed below. */
function delayP99(before, after) {
  const delay = 'bellwether_event_loop_delay_seconds';
  const counts = after.buckets(delay).map(([bound, count]) => {
    const was = before.buckets(delay).find(([at]) => at === bound);
    return [rounded(bound * 1000, 0), count - (was?.[1] ?? 0)];
  });
  const [, total = 0] = counts.at(-1) ?? [];
  const [bound = null] = counts.find(([, below]) => below >= 0.99 * total) ?? [];
  return { p99Ms: bound, samples: total };
}

async function oneRound({ cluster, leader }, round) {
  const path = makeFiles(join(cluster.dir, `files-${round}`));
  const tree = await localTreeOf(path);
  const others = new Set(
    cluster.nodes.map(({ name }) => name).filter((name) => name !== leader.name),
  );
  const termBefore = (await pageOf(leader)).election.term;
  const before = await Promise.all(cluster.nodes.map(metricsOf));
  const beganMs = performance.now();
  const parts = [{ path, name: `files-${round}`, tree }];
  const { pins, acceptedMs } = await addParts(leader.client(), parts, { min: copies, max: copies });
  const [{ cid }] = pins;
  await until(
    'verified copies on two more nodes',
    120_000,
    async () => {
      const pin = await pinOf(leader, cid);
      return pin !== null && copiesOn(pin, others) >= copies - 1 ? true : null;
    },
    5,
  );
  const endMs = performance.now();
  const after = await Promise.all(cluster.nodes.map(metricsOf));
  const termAfter = (await pageOf(leader)).election.term;
  const holders = new Set((await pinOf(leader, cid)).copies.map(({ node }) => node));
  const loops = cluster.nodes
    .map(({ name }, i) => {
      const cpu = (at) => at[i].value('bellwether_process_cpu_seconds_total');
      const cpuSeconds = rounded(cpu(after) - cpu(before), 2);
      const rssMB = rounded(after[i].value('bellwether_process_resident_memory_bytes') / 1e6, 0);
      return { name, ...delayP99(before[i], after[i]), cpuSeconds, rssMB };
    })
    .filter(({ name }) => holders.has(name));
  const bytes = tree.bytes * (copies - 1);
  const perSecond = (fromMs) => bytes / 1e3 / (endMs - fromMs);
  return {
    addSeconds: rounded((acceptedMs - beganMs) / 1000, 2),
    copySeconds: rounded((endMs - acceptedMs) / 1000, 2),
    fromAccepted: perSecond(acceptedMs),
    fromBegin: perSecond(beganMs),
    elections: termAfter - termBefore,
    loops,
  };
}

/** MB/s until both nodes hold new content: from the start of an add, and from a pin request. */
async function secondCopies(start, rounds, say) {
  const folder = mkdtempSync(join(tmpdir(), 'bellwether-files-'));
  const nodes = await start();
  const speedOf = async (begin) => {
    const beganMs = performance.now();
    const cid = await begin();
    const acceptedMs = performance.now();
    await until('two copies', 120_000, async () => (await nodes.hasTwo(cid)) || null, 25);
    const speed = (fromMs) => (files * fileBytes) / 1e3 / (performance.now() - fromMs);
    return [speed(beganMs), speed(acceptedMs)];
  };
  const all = [];
  try {
    await speedOf(() => nodes.add(makeFiles(join(folder, 'warm-up'), 2)));
    for (let round = 1; round <= rounds; round++) {
      const path = join(folder, 'files');
      makeFiles(path);
      const [added, copied] = await speedOf(() => nodes.add(path));
      const cid = await nodes.ipfs('add', '-Q', '-r', makeFiles(path));
      const [pinned] = await speedOf(() => nodes.pin(cid).then(() => cid));
      all.push({ added, copied, pinned });
      say(`${start.name}, round ${round}: ${JSON.stringify(all.at(-1))}`);
    }
  } finally {
    await nodes.end();
    rmSync(folder, { recursive: true });
  }
  return (way) => median(all.map((round) => round[way]));
}

async function compareKubo(rounds, say) {
  const ours = await secondCopies(startKuboEngine, rounds, say);
  const theirs = await secondCopies(startIpfsCluster, rounds, say);
  const compared = (what, way, theirWay = way) =>
    row({ what, unit: 'MB/s', ours: ours(way), peer: theirs(theirWay), peerName: 'ipfs-cluster' });
  return [
    compared('engine kubo: a second copy, from the start of the add', 'added'),
    // An add of ipfs-cluster writes to both nodes at once, so its copying shows only in a pin.
    compared('engine kubo: a second copy, from the accepted add', 'copied', 'pinned'),
    compared('engine kubo: a second copy of what `ipfs add` stored, from the pin', 'pinned'),
  ];
}

export async function run({ rounds, only, say }) {
  if (only === 'kubo') return { rows: await compareKubo(rounds, say), rounds, profileText: '' };
  if (only !== undefined) throw new Error(`--only takes kubo, not ${only}`);
  const five = await startFive(say);
  const all = [];
  try {
    await mastersVote(five.cluster, five.leader);
    for (let round = 1; round <= rounds; round++) {
      const done = await oneRound(five, round);
      all.push(done);
      say(`round ${round}: ${JSON.stringify(done)}`);
    }
  } finally {
    await five.end();
  }
  const most = (of) => Math.max(...all.flatMap(({ loops }) => loops.map(of)));
  const rows = [
    row({
      what: 'verified on two targets, from the accepted add',
      unit: 'MB/s',
      ours: median(all.map(({ fromAccepted }) => fromAccepted)),
    }),
    row({
      what: 'verified on two targets, from the begin of the add',
      unit: 'MB/s',
      ours: median(all.map(({ fromBegin }) => fromBegin)),
    }),
    row({
      what: 'event-loop delay, p99 of the worst node',
      unit: 'ms',
      ours: most((l) => l.p99Ms),
    }),
    row({ what: 'elections meanwhile', unit: '1', ours: Math.max(...all.map((r) => r.elections)) }),
    ...(await compareKubo(rounds, say)),
  ];
  return { rows, rounds, all, profileText: all.map((each) => JSON.stringify(each)).join('\n') };
}
