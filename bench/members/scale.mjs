// How a cluster grows. BENCH_SCALE=5,25 picks the sizes, and --only one of the two parts:
// - join: up to 25 agents start together, first ours and then those of release 0.7.0 (join-cost.mjs).
// - sizes: 5, 25 and 100 agents. Each voter and the first leecher has a process, and the rest share
//   three. It measures the join, the cost of resting, and after kill -9 of the leader how long it
//   takes until all follow the same new one and call the killed one failed. --rounds gives the kills.
//   SCALE_TRACE=FILE records who suspected whom, on whose word and why.
import { fork, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, openSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { machineMonoMs } from '#base/system/system-clock.ts';
import { until } from '#cli/demo/wait.ts';
import { bootstrapMembers } from '#cluster/trust/bootstrap.ts';
import { programOfCommit, releasedCommits } from '../../test/upgrade/releases.ts';
import { programOf } from '../harness/cluster.mjs';
import { socketsOf } from '../harness/cpu-time.mjs';
import { rounded, row } from '../harness/figures.mjs';
import { freePorts } from '../peers/etcd.mjs';
import { joinCost } from './join-cost.mjs';

export const secondsUsual = 60;
const sharedProcesses = 3;
/**
 * The first members that may vote get the votes. In a shared process, their heartbeats would
 * wait for the work of thirty other agents. SCALE_VOTERS_ALONE=1 measures that case.
 */
const votersAlone = Number(process.env.SCALE_VOTERS_ALONE ?? 7);
/** A process for each of more agents would need too much memory. */
const ownProcessesMax = 25;
const peerRelease = '0.7.0';
const settleMs = Number(process.env.SCALE_SETTLE_MS ?? 45_000);
const startMsMax = 600_000;
const agreeMsMax = 120_000;
const betweenKillsMs = 15_000;
const root = fileURLToPath(new URL('../..', import.meta.url));

/** What gossip sends, counted where it leaves: pushed records and control, and the exchanges. */
const counted = {
  name: 'gossip-bytes',
  edits: [
    {
      file: '../node_modules/@libp2p/gossipsub/dist/src/stream.js',
      find: 'this.rawStream.send(data);',
      replace:
        'globalThis.gossipBytes = (globalThis.gossipBytes ?? 0) + data.byteLength; this.rawStream.send(data);',
    },
    {
      file: 'cluster/mesh/mesh.ts',
      find: 'request: (to, name, body, timeoutMs) => linesTo(to).asker.request(name, body, timeoutMs),',
      replace: `request: async (to, name, body, timeoutMs) => {
        const answer = await linesTo(to).asker.request(name, body, timeoutMs);
        const counters = globalThis as unknown as { gossipBytes?: number };
        counters.gossipBytes = (counters.gossipBytes ?? 0) + body.byteLength + answer.byteLength;
        return answer;
      },`,
    },
  ],
};

/** Each of thirty agents would take the shared loop's work for its own, and sample it often. */
const restingSampler = {
  file: 'cluster/telemetry/loop-lag.ts',
  find: 'const busyShare = 0.25;',
  replace: 'const busyShare = 1;',
};

function bundle(dir) {
  const args = [
    '--outdir',
    dir,
    '--bug',
    JSON.stringify({ ...counted, edits: [...counted.edits, restingSampler] }),
    '--entry',
    'bench/members/scale-agents.ts',
  ];
  const { status, stderr } = spawnSync(process.execPath, ['scripts/build.mjs', ...args], {
    cwd: root,
    encoding: 'utf8',
  });
  if (status !== 0) throw new Error(`the bundle could not be built: ${stderr}`);
  return join(dir, 'scale-agents.mjs');
}

/** Two masters, two workers of five, and of a larger cluster two fifths workers, the rest leechers. */
function rolesOf(count) {
  const workers = Math.floor((count * 2) / 5);
  return Array.from({ length: count }, (_, i) =>
    i < 2 ? 'master' : i < 2 + workers ? 'worker' : 'leecher',
  );
}

const namesOf = (count) => rolesOf(count).map((role, i) => `${role}-${i + 1}`);

async function plan(folder, count) {
  const [port] = await freePorts(1);
  const names = namesOf(count);
  const agents = rolesOf(count).map((role, i) => ({
    name: names[i],
    role,
    data: join(folder, names[i]),
    // Only the first is told to the others; whatever is free when they start does for the rest.
    port: i === 0 ? port : 0,
    mesh: `/ip4/127.0.0.1/tcp/${i === 0 ? port : 0}`,
    seed: i === 0 ? null : `127.0.0.1:${port}`,
  }));
  await bootstrapMembers(agents, Date.now());
  return agents;
}

function startProcess(program, out) {
  // As many threads for files as an agent of its own has, shared by some thirty.
  const env = { ...process.env, UV_THREADPOOL_SIZE: '32' };
  const child = fork(program, [], { env, stdio: ['ignore', out, out, 'ipc'] });
  const started = new Set();
  let onLook = null;
  let onEnd = null;
  child.on('exit', (code) => onEnd?.(new Error(`a process of agents ended with ${code}`)));
  child.on('message', (said) => {
    if (said.type === 'started') started.add(said.name);
    else onLook?.(said);
  });
  return {
    child,
    started,
    start: (agents) => child.send({ type: 'start', agents }),
    async look(about, isBrief = false) {
      const said = new Promise((resolve, reject) => {
        onLook = resolve;
        onEnd = reject;
      });
      child.send({ type: 'look', about, isBrief });
      return said;
    },
    async kill() {
      if (child.exitCode !== null || child.signalCode !== null) return;
      child.kill('SIGKILL');
      await once(child, 'exit');
    },
  };
}

/** The one leader that all looks name, if it acts; else null. */
function agreed(looks) {
  const leaders = new Set(looks.map(({ leader }) => leader));
  const [leader] = leaders;
  const acts = looks.some(({ name, acting }) => name === leader && acting);
  return leaders.size === 1 && leader !== null && acts ? leader : null;
}

async function measure(processes, seconds) {
  const sample = () => Promise.all(processes.map((each) => each.look(null)));
  const before = await sample();
  const beganMs = performance.now();
  await wait(seconds * 1000);
  const after = await sample();
  const lasted = (performance.now() - beganMs) / 1000;
  const nodes = after.reduce((sum, { looks }) => sum + looks.length, 0);
  const gossip = after.reduce((sum, each, i) => sum + each.gossipBytes - before[i].gossipBytes, 0);
  const share = (i) => (after[i].cpuMs - before[i].cpuMs) / (lasted * 10);
  const others = after.slice(1).reduce((sum, _, i) => sum + share(i + 1), 0);
  const rss = after.slice(1).reduce((sum, { rssBytes }) => sum + rssBytes, 0);
  return {
    gossipBytes: gossip / nodes / lasted,
    leaderPercent: share(0),
    otherPercent: others / (nodes - 1),
    leaderMB: after[0].rssBytes / 1e6,
    otherMB: rss / 1e6 / (nodes - 1),
    lagMs: Math.max(...after.map(({ lagMs }) => lagMs)),
  };
}

const looksOf = async (processes, about, isBrief) =>
  (await Promise.all(processes.map((each) => each.look(about, isBrief)))).flatMap(
    (each) => each.looks,
  );

/** The first leecher is alone in the second process, whose channel to this one is a socket too. */
async function linksOf(processes) {
  const looks = await looksOf(processes, null);
  const leechers = looks.filter(({ name }) => name.startsWith('leecher'));
  return {
    leecherSockets: socketsOf(processes[1].child.pid) - 1,
    leecherLinks: Math.max(...leechers.map(({ links }) => links)),
    falseFailures: looks.reduce((sum, { failures }) => sum + failures, 0),
  };
}

/** After kill -9 of the leader, which is alone in the first process: when all follow another one. */
async function killLeader([leading, ...left], name) {
  const killedMs = machineMonoMs();
  await leading.kill();
  const agreedMs = await until(
    'everybody to agree',
    agreeMsMax,
    async () => {
      const looks = await looksOf(left, null, true);
      if ([null, name].includes(agreed(looks))) return null;
      // A busy process answers a look up to a second late.
      return Math.max(...looks.map(({ changedMs }) => changedMs));
    },
    100,
  );
  const followMs = agreedMs - killedMs;
  await until(
    'everybody to call it failed',
    agreeMsMax,
    async () => (await looksOf(left, name, true)).every(({ state }) => state === 'failed') || null,
    250,
  );
  return { followMs, failedMs: machineMonoMs() - killedMs };
}

/** The killed one comes back and is given the lead, so that it can be killed again. */
async function leadAgain(processes, first, count) {
  processes[0].start([first]);
  const back = async () => {
    if (processes[0].started.size === 0) return null;
    const looks = await looksOf(processes, first.name);
    return looks.every(({ state, members }) => state === 'alive' && members === count) || null;
  };
  await until(`${first.name} to be back`, agreeMsMax, back, 1000);
  const leads = async () => {
    if (agreed(await looksOf(processes, null)) === first.name) return true;
    processes[0].child.send({ type: 'lead', name: first.name });
    return null;
  };
  await until(`${first.name} to lead again`, agreeMsMax, leads, 2000);
  await wait(betweenKillsMs);
}

async function size(program, count, { seconds, rounds, say }) {
  const folder = mkdtempSync(join(tmpdir(), 'bellwether-scale-'));
  const out = openSync(join(folder, 'agents.log'), 'a');
  const agents = await plan(folder, count);
  const [first, ...others] = agents;
  const leecher = others.find(({ role }) => role === 'leecher');
  const voters = others.filter(({ role }) => role !== 'leecher').slice(0, votersAlone - 1);
  const alone = [leecher, ...voters];
  const rest = others.filter((agent) => !alone.includes(agent));
  const shared = Math.min(sharedProcesses, rest.length);
  const length = 1 + alone.length + shared;
  const processes = Array.from({ length }, () => startProcess(program, out));
  const started = () => processes.reduce((sum, each) => sum + each.started.size, 0);
  const waited = setInterval(() => say(`${started()} of ${count} have started`), 30_000);
  try {
    const begunMs = performance.now();
    processes[0].start([first]);
    await until(
      `${first.name} to start`,
      startMsMax,
      async () => processes[0].started.size || null,
    );
    for (const [i, agent] of alone.entries()) processes[1 + i].start([agent]);
    await until('the voters to start', startMsMax, async () => started() > alone.length || null);
    for (const [i, each] of processes.slice(1 + alone.length).entries())
      each.start(rest.filter((_, at) => at % shared === i));
    await until(
      'all to be members with one leader',
      startMsMax,
      async () => {
        const looks = await looksOf(processes, null, started() < count);
        const inside = started() === count && looks.every(({ members }) => members === count);
        return inside && agreed(looks) === first.name ? true : null;
      },
      1000,
    );
    const startMs = performance.now() - begunMs;
    clearInterval(waited);
    say(`${count} agents are in after ${rounded(startMs / 1000)} s`);
    await wait(settleMs);
    const figures = { ...(await measure(processes, seconds)), ...(await linksOf(processes)) };
    say(`${count}: ${JSON.stringify(figures)}`);
    const kills = [];
    for (let i = 0; i < rounds; i += 1) {
      if (i > 0) {
        processes[0] = startProcess(program, out);
        await leadAgain(processes, first, count);
      }
      kills.push(await killLeader(processes, first.name));
      say(`${count}: ${JSON.stringify(kills.at(-1))}`);
    }
    const worst = (pick) => Math.max(...kills.map(pick));
    const looks = await looksOf(processes.slice(1), null, true);
    const failures = looks.reduce((sum, look) => sum + look.failures, 0);
    const laterFailures = failures - figures.falseFailures - rounds * (count - 1);
    const followMs = worst((kill) => kill.followMs);
    const failedMs = worst((kill) => kill.failedMs);
    return { count, startMs, kills, followMs, failedMs, laterFailures, ...figures };
  } finally {
    clearInterval(waited);
    for (const each of processes) await each.kill();
    rmSync(folder, { recursive: true, force: true });
  }
}

async function compareJoins(count, say) {
  const names = namesOf(count);
  const released = programOfCommit(releasedCommits[peerRelease]);
  const ours = await joinCost(programOf(), names);
  say(`${count} processes: ${JSON.stringify(ours)}`);
  const peer = await joinCost(released, names);
  const line = (what, unit, figure) =>
    row({
      what: `${count} processes: ${what}`,
      unit,
      ours: ours[figure],
      peer: peer[figure],
      peerName: `release ${peerRelease}`,
    });
  return [
    line('CPU time until all have joined', 's', 'cpuSeconds'),
    line('all have joined after', 'ms', 'joinMs'),
    line('false failures', 'events', 'falseFailures'),
    line('most sockets of a resting leecher', 'sockets', 'sockets'),
  ];
}

async function measureSizes(sizes, options) {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-scale-bundle-'));
  const found = [];
  try {
    const program = bundle(dir);
    for (const count of sizes) found.push(await size(program, count, options));
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
  const rows = found.flatMap((one) => {
    const line = (what, unit, ours, digits = 1) =>
      row({ what: `${one.count} agents: ${what}`, unit, ours, digits });
    return [
      line('gossip sent per node', 'bytes/s', one.gossipBytes),
      line('processor of the leader', '% of a core', one.leaderPercent, 2),
      line('processor of each other', '% of a core', one.otherPercent, 2),
      line('memory of the leader, RSS', 'MB', one.leaderMB),
      line('memory of each other, RSS', 'MB', one.otherMB),
      line('one new leader for all after kill -9, worst', 'ms', one.followMs),
      line('the killed one failed for all', 'ms', one.failedMs),
      line('all have joined after', 'ms', one.startMs),
      line('false failures before the first kill', 'events', one.falseFailures),
      line('false failures during the kills and restarts', 'events', one.laterFailures),
      line('sockets of the first leecher at rest', 'sockets', one.leecherSockets),
      line('most mesh links of a leecher at rest', 'links', one.leecherLinks),
    ];
  });
  const profileText = found.map(
    ({ count, lagMs, kills }) =>
      `${count}: loop late by at most ${rounded(lagMs)} ms; all followed after ` +
      `${kills.map((kill) => rounded(kill.followMs)).join(', ')} ms`,
  );
  return { rows, profileText: profileText.join('\n') };
}

export async function run(options) {
  const { only, seconds, say } = options;
  if (![undefined, 'join', 'sizes'].includes(only)) throw new Error('--only takes join or sizes');
  const sizes = (process.env.BENCH_SCALE ?? '5,25,100').split(',').map(Number);
  const joining = Math.min(ownProcessesMax, Math.max(...sizes));
  const joins = only === 'sizes' ? [] : await compareJoins(joining, say);
  const { rows, profileText } =
    only === 'join' ? { rows: [], profileText: '' } : await measureSizes(sizes, options);
  return { rows: [...joins, ...rows], seconds, profileText };
}
