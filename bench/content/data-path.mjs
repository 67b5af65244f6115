// Small files, their reads, one large file and a burst of adds, on three agents, on Garage and on
// SeaweedFS in turn. All get the same client, warm-up and load. Afterwards every file is read back,
// ours from each node's own store.
// Options: --only small,reads,large,burst,rest, --count FILES, --no-peer.

import { createHash, randomBytes } from 'node:crypto';
import { setTimeout as wait } from 'node:timers/promises';
import { cpuSecondsOf, peakMegabytesOf, threadSecondsOf } from '../harness/cpu-time.mjs';
import { median, rounded, row } from '../harness/figures.mjs';
import { startGarage } from '../peers/garage.mjs';
import { startSeaweedFs } from '../peers/seaweedfs.mjs';
import { countOf, inLanes } from '../pins/pins-load.mjs';
import { startAgents } from './data-path-agents.mjs';

export const peers = ['garage', 'seaweedfs'];
export const isPeerOptional = true;

const clients = 64;
const retryMs = 100;
const sum = (list) => list.reduce((total, each) => total + each, 0);

/** `waits`: a refused add is repeated, and programs before 0.8 are told to wait for the copies. */
function loadsOf(smallCount) {
  const small = { count: smallCount, bytes: 1000, copies: 2, waits: true };
  const large = { count: 1, bytes: 200_000_000, copies: 2, waits: true };
  const warmSmall = { ...small, count: Math.min(smallCount, 3000) };
  return {
    small: {
      what: '1 kB files to two synced copies',
      load: small,
      warmUp: warmSmall,
      figure: { unit: '1/s', of: ({ seconds }) => small.count / seconds },
    },
    reads: {
      what: 'reads of 1 kB files',
      load: { ...small, reads: true },
      warmUp: { ...small, reads: true },
      figure: { unit: '1/s', of: ({ seconds }) => small.count / seconds },
    },
    large: {
      what: '200 MB to two copies, from the start of the add',
      load: large,
      warmUp: { ...large, bytes: 50_000_000 },
      figure: { unit: 'MB/s', of: ({ seconds }) => large.bytes / 1e6 / seconds },
    },
    burst: {
      what: `500 adds from ${clients} clients`,
      load: { ...small, count: 500, waits: false },
      warmUp: { ...small, count: clients },
      figure: null,
    },
  };
}

function digestOf(parts) {
  const hash = createHash('sha256');
  for (const part of parts) hash.update(part);
  return hash.digest('hex');
}

function cpuOf({ processes }) {
  const { user, system } = process.cpuUsage();
  const threads = processes.flatMap(({ name, pid }) =>
    [...threadSecondsOf(pid)].map(([thread, seconds]) => [`${name} ${thread}`, seconds]),
  );
  return {
    client: (user + system) / 1e6,
    servers: sum(processes.map(({ pid }) => cpuSecondsOf(pid))),
    threads: new Map(threads),
  };
}

/** CPU milliseconds per item between two readings; threads of one name count together. */
function cpuBetween(before, after, items) {
  const perItem = (seconds) => (seconds * 1000) / items;
  const threads = {};
  for (const [key, seconds] of after.threads) {
    const name = key.slice(0, key.lastIndexOf('/'));
    threads[name] = (threads[name] ?? 0) + perItem(seconds - (before.threads.get(key) ?? 0));
  }
  return {
    cpuMs: perItem(after.servers - before.servers),
    clientCpuMs: perItem(after.client - before.client),
    threads,
  };
}

/** Reads each of the newest small files once, and adds them first if there are too few. */
async function measureReads(system, load) {
  const smallFiles = () => system.stored.filter(({ bytes }) => bytes === load.bytes);
  if (smallFiles().length < load.count) await measureAdds(system, load);
  const files = smallFiles().slice(-load.count);
  let refused = 0;
  const before = cpuOf(system);
  const startedMs = performance.now();
  await inLanes(files.length, clients, async (n) => {
    const parts = await system.read(files[n].id);
    if (parts === null) refused += 1;
    else if (digestOf(parts) !== files[n].digest)
      throw new Error(`${system.name} read wrong bytes`);
  });
  const seconds = (performance.now() - startedMs) / 1000;
  return { seconds, refused, ...cpuBetween(before, cpuOf(system), files.length) };
}

const measure = (system, load) => (load.reads ? measureReads : measureAdds)(system, load);

/** The leader's share of a core, over 10 s from 20 s after a burst of small adds. */
async function restingRow(system, load) {
  await measureAdds(system, load);
  await wait(20_000);
  const { pid } = system.processes.find(({ name }) => name === 'leader');
  const before = cpuSecondsOf(pid);
  await wait(10_000);
  const what = `the leader's CPU 20 s after ${load.count} adds`;
  return row({ what, unit: '%', ours: (cpuSecondsOf(pid) - before) * 10 });
}

/** Runs one load, and appends what was acknowledged to `system.stored`. */
async function measureAdds(system, load) {
  const files = Array.from({ length: load.count }, () => randomBytes(load.bytes));
  const ids = [];
  let refused = 0;
  const before = cpuOf(system);
  const startedMs = performance.now();
  await inLanes(load.count, clients, async (n) => {
    for (;;) {
      ids[n] = await system.add(files[n], load);
      if (ids[n] !== null) return;
      refused += 1;
      if (!load.waits) return;
      if (performance.now() - startedMs > 600_000) throw new Error(`${system.name} keeps refusing`);
      await wait(retryMs);
    }
  });
  const answeredMs = performance.now();
  // Work that follows the answers, such as reports to the leader, counts as CPU time too.
  await system.settle?.();
  const endMs = system.answersEarly?.() ? performance.now() : answeredMs;
  const cpu = cpuBetween(before, cpuOf(system), ids.filter((id) => id !== null).length);
  for (const [n, id] of ids.entries())
    if (id !== null) system.stored.push({ id, digest: digestOf([files[n]]), ...load });
  return { seconds: (endMs - startedMs) / 1000, refused, ...cpu };
}

/** The number of acknowledged copies that no store returns intact. */
async function missingCopies({ stores, read: readAny, stored }) {
  const found = stored.map(() => 0);
  for await (const read of stores?.() ?? [readAny])
    await inLanes(stored.length, 8, async (n) => {
      const parts = await read(stored[n].id);
      if (parts !== null && digestOf(parts) === stored[n].digest) found[n] += 1;
    });
  return sum(stored.map(({ copies }, n) => Math.max(0, (stores ? copies : 1) - found[n])));
}

/** One row for each peer, or a single one without peers. `values` has ours first. */
function comparedRows(line, [ours, ...others], peerNames) {
  if (others.length === 0) return [row({ ...line, ours })];
  return others.map((peer, i) => row({ ...line, ours, peer, peerName: peerNames[i] }));
}

function rowsOf({ what, figure, results }, peerNames) {
  const compared = (label, unit, of, digits) =>
    comparedRows({ what: label, unit, digits }, results.map(of), peerNames);
  const middle = (of) => (rounds) => median(rounds.map(of));
  const refusals = (rounds) => Math.max(...rounds.map(({ refused }) => refused));
  const cpuMs = middle((each) => each.cpuMs);
  return [
    ...(figure === null ? [] : compared(what, figure.unit, middle(figure.of), 0)),
    ...compared(`${what}: refused, worst round`, '1', refusals, 0),
    ...compared(`${what}: CPU of all servers`, 'ms a file', cpuMs, 2),
  ];
}

function profileOf({ what, results: [ours] }) {
  const { threads, cpuMs, clientCpuMs } = ours.at(-1);
  const busy = Object.entries(threads).filter(([, ms]) => ms >= cpuMs / 100);
  return [
    `${what}: CPU ms a file in the last round`,
    ...[...busy, ['load generator', clientCpuMs]].map(
      ([name, ms]) => `  ${name}: ${rounded(ms, 2)}`,
    ),
  ].join('\n');
}

export async function run({ rounds, count, only, peer, say }) {
  const loads = loadsOf(countOf(count, 5000));
  const names = [...Object.keys(loads), 'rest'];
  if (only !== undefined && !only.split(',').every((name) => names.includes(name)))
    throw new Error(`--only takes ${names.join(', ')}, not ${only}`);
  const wanted = only?.split(',') ?? names;
  const cases = wanted.flatMap((name) => loads[name] ?? []);
  const systems = [];
  try {
    systems.push({ ...(await startAgents(say)), stored: [] });
    for (const start of peer ? [startGarage, startSeaweedFs] : [])
      systems.push({ ...(await start()), stored: [] });
    const [ours] = systems;
    const peerNames = systems.slice(1).map(({ name }) => name);
    const termBefore = await ours.term();
    const measured = [];
    for (const each of cases) {
      const results = systems.map(() => []);
      for (const system of systems) await measure(system, each.warmUp);
      for (let round = 1; round <= rounds; round++)
        for (const [i, system] of systems.entries()) {
          const result = await measure(system, each.load);
          results[i].push(result);
          const cost = `${rounded(result.cpuMs, 2)} ms of CPU a file, ${result.refused} refused`;
          say(
            `round ${round}, ${each.what}, ${system.name}: ${rounded(result.seconds, 2)} s, ${cost}`,
          );
        }
      measured.push({ ...each, results });
    }
    const burst = { ...loads.small.load, count: 4 * loads.small.load.count };
    const resting = wanted.includes('rest') ? [await restingRow(ours, burst)] : [];
    const peaks = systems.map(({ processes }) => Math.max(...processes.map(peakMegabytesOf)));
    const elections = (await ours.term()) - termBefore;
    const missing = [];
    for (const system of systems) missing.push(await missingCopies(system));
    const rows = [
      ...measured.flatMap((each) => rowsOf(each, peerNames)),
      ...resting,
      ...comparedRows({ what: 'peak memory of a server', unit: 'MB', digits: 0 }, peaks, peerNames),
      row({ what: 'elections meanwhile', unit: '1', ours: elections }),
      ...comparedRows({ what: 'copies missing afterwards', unit: '1' }, missing, peerNames),
    ];
    return {
      rows,
      rounds,
      ok: sum(missing) === 0,
      profileText: measured.map(profileOf).join('\n'),
    };
  } finally {
    for (const { end } of systems) await end();
  }
}
