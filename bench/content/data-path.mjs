// Small files, one large file and a burst of adds, on three agents and on SeaweedFS in turn. Both
// get the same client, warm-up and load. Afterwards every copy is read back from its own store.
// Options: --only small|large|burst, --count FILES, --no-peer.
import { createHash, randomBytes } from 'node:crypto';
import { setTimeout as wait } from 'node:timers/promises';
import { cpuSecondsOf, threadSecondsOf } from '../harness/cpu-time.mjs';
import { median, rounded, row } from '../harness/figures.mjs';
import { startSeaweedFs } from '../peers/seaweedfs.mjs';
import { countOf, inLanes } from '../pins/pins-load.mjs';
import { startAgents } from './data-path-agents.mjs';

export const peers = ['seaweedfs'];
export const isPeerOptional = true;

const clients = 64;
const retryMs = 100;
const sum = (list) => list.reduce((total, each) => total + each, 0);

/** `waits`: each add waits for its copies, and is repeated if it is refused. */
function loadsOf(smallCount) {
  const small = { count: smallCount, bytes: 1000, copies: 2, waits: true };
  const large = { count: 1, bytes: 300_000_000, copies: 3, waits: true };
  const warmSmall = { ...small, count: Math.min(smallCount, 3000) };
  return {
    small: {
      what: '1 kB files to two synced copies',
      load: small,
      warmUp: warmSmall,
      figure: { unit: '1/s', of: ({ seconds }) => small.count / seconds },
    },
    large: {
      what: '300 MB to three copies, from the start of the add',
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

/** Runs one load, and appends what was acknowledged to `system.stored`. */
async function measure(system, load) {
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
    if (id !== null) system.stored.push({ id, digest: digestOf([files[n]]), wanted: load.copies });
  return { seconds: (endMs - startedMs) / 1000, refused, ...cpu };
}

/** The number of acknowledged copies that no store returns intact. */
async function missingCopies({ stores, stored }) {
  const found = stored.map(() => 0);
  for await (const read of stores())
    await inLanes(stored.length, 8, async (n) => {
      const parts = await read(stored[n].id);
      if (parts !== null && digestOf(parts) === stored[n].digest) found[n] += 1;
    });
  return sum(stored.map(({ wanted }, n) => Math.max(0, wanted - found[n])));
}

function rowsOf({ what, figure, results }, peerName) {
  const compared = (label, unit, of, digits) => {
    const [ours, peer = null] = results.map(of);
    return row({ what: label, unit, ours, peer, peerName, digits });
  };
  const middle = (of) => (rounds) => median(rounds.map(of));
  const refusals = (rounds) => Math.max(...rounds.map(({ refused }) => refused));
  const cpuMs = middle((each) => each.cpuMs);
  return [
    ...(figure === null ? [] : [compared(what, figure.unit, middle(figure.of), 0)]),
    compared(`${what}: refused, worst round`, '1', refusals, 0),
    compared(`${what}: CPU of all servers`, 'ms a file', cpuMs, 2),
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
  if (only !== undefined && !Object.hasOwn(loads, only))
    throw new Error(`--only takes ${Object.keys(loads).join(', ')}, not ${only}`);
  const cases = only === undefined ? Object.values(loads) : [loads[only]];
  const systems = [];
  try {
    systems.push({ ...(await startAgents(say)), stored: [] });
    if (peer) systems.push({ ...(await startSeaweedFs()), stored: [] });
    const [ours] = systems;
    const peerName = systems[1]?.name ?? null;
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
    const elections = (await ours.term()) - termBefore;
    const missing = [];
    for (const system of systems) missing.push(await missingCopies(system));
    const rows = [
      ...measured.flatMap((each) => rowsOf(each, peerName)),
      row({ what: 'elections meanwhile', unit: '1', ours: elections }),
      row({
        what: 'copies missing afterwards',
        unit: '1',
        ours: missing[0],
        peer: missing[1],
        peerName,
      }),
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
