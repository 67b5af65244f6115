// The CPU time and memory of resting masters with a private kubo and ipfs-cluster-service each,
// beside those of release 0.7.0. Both run at the same time, and so meet the same noise. Each has
// two masters, or one if there are pins. The measurement spans a whole pause between two listings.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { setTimeout as wait } from 'node:timers/promises';
import { CarWriter } from '@ipld/car';
import { execa } from 'execa';
import { CID } from 'multiformats/cid';
import { createClient } from '#api/client/index.ts';
import { pagesOf } from '#base/system/pages.ts';
import { identityIn } from '#daemons/cluster/home.ts';
import { markName } from '#daemons/cluster/rest.ts';
import { openUserPinFile } from '#daemons/kubo/user-pin-file.ts';
import { restAfterListing } from '#daemons/listing-pace.ts';
import { daemonBinary } from '../../test/daemons/binaries.ts';
import { createDaemonCluster } from '../../test/daemons/daemon-cluster.ts';
import { until } from '../../test/e2e/cluster.ts';
import { programOfCommit, releasedCommits } from '../../test/upgrade/releases.ts';
import { programOf } from '../harness/cluster.mjs';
import { cpuSecondsOf } from '../harness/cpu-time.mjs';
import { row } from '../harness/figures.mjs';
import { blocksOf, seedCatalogs, seedPinTable } from '../pins/pins-seed.mjs';

const types = ['ipfs', 'ipfs_cluster_service'];
const peerRelease = '0.7.0';

const create = (program, names, programNow) =>
  createDaemonCluster({
    names,
    program,
    programOf: programNow,
    logLevel: 'info',
    workersMayLead: true,
    engine: 'ipfs-cluster',
    kubo: { network: undefined, privateNetwork: true },
    daemonsOf: () => ({ checkMs: undefined, unresponsiveMs: undefined }),
  });

/** Starts the agents, and waits until they and their services have this many pins. */
async function start(cluster, count) {
  cluster.startAll();
  const countsOf = async ({ name }) => {
    const { pins, underReplicated, checking } = (await cluster.status(name))?.replication ?? {};
    const service = await cluster.daemon(name, 'ipfs_cluster_service');
    return [pins - underReplicated - checking, service?.finding?.facts.pins_pinned];
  };
  const seen = async () => (await Promise.all(cluster.nodes.map(countsOf))).flat();
  const isDone = async () => (await seen()).every((pins) => pins === count) || null;
  await until(`${count} pins`, isDone, { deadlineMs: 1_800_000, everyMs: 2000, seen });
}

async function carOf(blocks) {
  const roots = blocks.map(({ cid }) => CID.parse(cid));
  const { writer, out } = CarWriter.create(roots);
  const car = buffer(out);
  for (const [n, cid] of roots.entries())
    await writer.put({ cid, bytes: Buffer.from(blocks[n].text) });
  await writer.close();
  return car;
}

async function seedService(home, blocks) {
  const pin = {
    type: 'pin',
    max_depth: -1,
    timestamp: new Date(),
    replication_factor_min: 1,
    replication_factor_max: 1,
    allocations: [identityIn(home)],
    metadata: { [markName]: 'pin' },
  };
  const lines = blocks.map(({ cid }, n) => JSON.stringify({ ...pin, cid, name: `file-${n}` }));
  const args = ['-c', home, 'state', 'import', '-f'];
  await execa(daemonBinary('ipfs-cluster-service'), args, { input: lines.join('\n') });
}

/** Stops the only agent, and writes the pins into its data folder, its kubo and its service. */
async function seed(cluster, count) {
  const [{ name, data }] = cluster.nodes;
  const { node } = await cluster.status(name);
  await cluster.signal(name, 'SIGTERM');
  const blocks = blocksOf(count);
  seedCatalogs(cluster.nodes, [node.peerId], blocks);
  seedPinTable(join(data, 'content/kubo/content.sqlite'), blocks);
  const makers = openUserPinFile(data);
  for (const { cid } of blocks) makers.set(cid, 'cluster');
  await makers.save();
  const env = { IPFS_PATH: join(data, 'daemons/ipfs/home') };
  await execa(daemonBinary('ipfs'), ['dag', 'import'], { env, input: await carOf(blocks) });
  await seedService(join(data, 'daemons/ipfs_cluster_service/home'), blocks);
}

const samplesApartMs = 5000;
const sum = (values) => values.reduce((total, value) => total + value, 0);

function residentMegabytesOf(pid) {
  const [, kilobytes] = /^VmRSS:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'));
  return (Number(kilobytes) * 1024) / 1e6;
}

/** The means of the machines for the agent, each daemon and all: percent of a core, and MB. */
async function measure(cluster, seconds) {
  const names = cluster.nodes.map(({ name }) => name);
  const pidsOf = (type) =>
    Promise.all(names.map(async (name) => (await cluster.daemon(name, type)).pid));
  const groups = [
    cluster.nodes.map((node) => node.pid()),
    ...(await Promise.all(types.map(pidsOf))),
  ];
  const sample = (of) => [...groups, groups.flat()].map((pids) => sum(pids.map(of)) / names.length);
  const before = sample(cpuSecondsOf);
  const count = Math.ceil((seconds * 1000) / samplesApartMs);
  const sizes = [];
  while (sizes.length < count) {
    await wait((seconds * 1000) / count);
    sizes.push(sample(residentMegabytesOf));
  }
  return sample(cpuSecondsOf).map((after, i) => ({
    processor: (100 * (after - before[i])) / seconds,
    memory: sum(sizes.map((size) => size[i])) / count,
  }));
}

/** Waits until the only agent has recorded that both sides have all pins. */
async function shared(cluster, count) {
  const [{ name, url }] = cluster.nodes;
  const client = createClient({ urls: url, token: cluster.token(name) });
  const read = (after) => client.listAdoptedPins({ limit: 1000, ...(after && { after }) });
  const isDone = async () => {
    const pages = await Array.fromAsync(pagesOf(read));
    return sum(pages.map(({ cids }) => cids.length)) === count || null;
  };
  await until(`${count} shared pins`, isDone, { deadlineMs: 1_800_000, everyMs: 5000 });
  await client.close();
}

/** The release takes the seeded pins in, for both. This build would write each entry anew. */
async function costOf(program, released, { count, seconds, settleMs, say }) {
  let running = count > 0 ? released : program;
  const names = count > 0 ? ['master-1'] : ['master-1', 'master-2'];
  const cluster = await create(program, names, () => running);
  try {
    await start(cluster, 0);
    if (count > 0) {
      await seed(cluster, count);
      await start(cluster, count);
      await shared(cluster, count);
      await cluster.signal(names[0], 'SIGTERM');
      running = program;
      await start(cluster, count);
    }
    say(`${program} rests; after ${settleMs / 1000} s, ${seconds} s are measured`);
    await wait(settleMs);
    return await measure(cluster, seconds);
  } finally {
    await cluster.end();
  }
}

const units = { processor: '% of a core', memory: 'MB' };

export async function idleWithDaemons(asked) {
  const { count } = asked;
  const seconds = Math.max(asked.seconds, restAfterListing(count) / 1000);
  const how = { ...asked, seconds };
  const released = programOfCommit(releasedCommits[peerRelease]);
  const [ours, theirs] = await Promise.all([
    costOf(programOf(), released, how),
    costOf(released, released, how),
  ]);
  const rows = Object.entries(units).flatMap(([cost, unit]) =>
    ['the agent', ...types, 'all three'].map((what, i) =>
      row({
        what: `${cost} of ${what}, ${count} pins`,
        unit,
        ours: ours[i][cost],
        peer: theirs[i][cost],
        peerName: `release ${peerRelease}`,
        digits: 2,
      }),
    ),
  );
  return { rows, seconds, profileText: '' };
}
