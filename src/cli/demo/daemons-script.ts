/**
 * `demo --script daemons`: five agents with real kubo and ipfs-cluster. It kills each kind of
 * daemon, freezes one, and restarts an agent, while an unrelated ipfs-cluster-service holds the
 * follower's default port. It prints the measurements as one JSON object.
 */

import type { Daemon } from '#api/client/index.ts';
import type { DaemonType } from '#base/wire/enums.ts';
import { copiesMax } from '#base/wire/files/pin-fields.ts';
import { plural } from '#base/words.ts';
import type { Io } from '../io.ts';
import { addParts, type DemoPart, demoPartsOf, waitForPins } from './content.ts';
import { createForeign, type Foreign, foreignPort } from './external-cluster.ts';
import type { DemoOptions } from './harness.ts';
import { onStage, reportScript, type Stage } from './harness.ts';
import type { LocalNode } from './local-cluster.ts';
import { asked, until } from './wait.ts';

/** Followers get only the pins that may be everywhere. */
const copies = { min: 2, max: copiesMax };
const healthyMsMax = 120_000;
const syncMsMax = 120_000;
const healMsMax = 120_000;
const probeEveryMs = 25;

async function daemonsOf(node: LocalNode): Promise<Daemon[] | null> {
  const page = await asked(() => node.client().listDaemons());
  return page?.daemons.filter(({ mode }) => mode === 'managed') ?? null;
}

async function daemonOf(node: LocalNode, type: DaemonType): Promise<Daemon | null> {
  return (await daemonsOf(node))?.find((daemon) => daemon.type === type) ?? null;
}

const works = ({ state, finding }: Daemon): boolean =>
  state === 'running' && finding?.ready === true;

/** The node's daemons if all of them work, or else null. */
export async function workingDaemons(node: LocalNode): Promise<Daemon[] | null> {
  const daemons = await daemonsOf(node);
  return daemons !== null && daemons.length > 0 && daemons.every(works) ? daemons : null;
}

export const allWork = (node: LocalNode): Promise<Daemon[]> =>
  until(`every daemon of ${node.name} works`, healthyMsMax, () => workingDaemons(node));

/** Waits until the daemon is as `isIt` wants it, and returns it. */
function untilDaemon(
  what: string,
  { node, type }: { readonly node: LocalNode; readonly type: DaemonType },
  isIt: (daemon: Daemon) => boolean,
): Promise<Daemon> {
  async function probe(): Promise<Daemon | null> {
    const daemon = await daemonOf(node, type);
    return daemon !== null && isIt(daemon) ? daemon : null;
  }
  return until(what, healMsMax, probe, probeEveryMs);
}

const working = (node: LocalNode, type: DaemonType, isIt: (daemon: Daemon) => boolean) =>
  untilDaemon(
    `${type} of ${node.name} works again`,
    { node, type },
    (now) => works(now) && isIt(now),
  );

const pidOf = ({ pid, type }: Daemon): number => {
  if (pid === null) throw new Error(`${type} has no process`);
  return pid;
};

/** Kills one daemon, and measures the time until the agent notices and until it is healthy. */
async function killOne(node: LocalNode, type: DaemonType) {
  const before = await working(node, type, () => true);
  const atMs = performance.now();
  process.kill(pidOf(before), 'SIGKILL');
  const noticed = await untilDaemon(
    `the end of ${type} is noticed`,
    { node, type },
    ({ pid }) => pid !== before.pid,
  );
  const noticedMs = Math.round(performance.now() - atMs);
  const after = await working(node, type, ({ pid }) => pid !== before.pid);
  const healthyMs = Math.round(performance.now() - atMs);
  return {
    cause: after.lastFailure?.cause ?? noticed.lastFailure?.cause ?? null,
    told: { node: node.name, daemon: type, noticedMs, healthyMs },
  };
}

/** Kills it again within the cool-down, and measures how long the restart is delayed. */
async function killAgain(node: LocalNode, type: DaemonType) {
  const before = await working(node, type, () => true);
  process.kill(pidOf(before), 'SIGKILL');
  const atMs = performance.now();
  const cooling = await untilDaemon(
    'the second kill waits',
    { node, type },
    ({ state }) => state === 'cooling-down',
  );
  await working(node, type, ({ pid }) => pid !== before.pid);
  return {
    waitedMs: Math.round(performance.now() - atMs),
    announcedMs: Math.round(cooling.cooldownMsRemaining),
  };
}

/** Freezes a daemon with SIGSTOP, and measures detection and healing. */
async function freeze(node: LocalNode, type: DaemonType) {
  const before = await working(node, type, () => true);
  const atMs = performance.now();
  process.kill(pidOf(before), 'SIGSTOP');
  await untilDaemon(
    `${type} is seen to be unresponsive`,
    { node, type },
    ({ state, pid }) => state === 'unresponsive' || pid !== before.pid,
  );
  const unresponsiveMs = Math.round(performance.now() - atMs);
  const after = await working(node, type, ({ pid }) => pid !== before.pid);
  const healedMs = Math.round(performance.now() - atMs);
  return { daemon: type, unresponsiveMs, healedMs, cause: after.lastFailure?.cause ?? null };
}

const pidsOf = (daemons: readonly Daemon[]): Record<string, number> =>
  Object.fromEntries(daemons.map((daemon) => [daemon.type, pidOf(daemon)]));

/** Kills an agent. Its daemons keep running, and the next agent adopts them. */
async function adopt({ cluster }: Stage, node: LocalNode) {
  const pidsBefore = pidsOf(await allWork(node));
  await cluster.kill(node.name);
  cluster.start(node.name);
  const pidsAfter = pidsOf(await allWork(node));
  return { pidsBefore, pidsAfter };
}

async function followers(stage: Stage, pins: number) {
  const nodes = stage.cluster.nodes.filter(({ role }) => role !== 'master');
  const seen = await Promise.all(
    nodes.map((node) =>
      until(`the pinset of ${node.name} is in sync`, syncMsMax, async () => {
        const facts = (await daemonOf(node, 'ipfs_cluster_follow'))?.finding?.facts;
        const ready = facts?.pinset_in_sync === true && Number(facts.pinset_expected) >= pins;
        return ready && facts ? facts : null;
      }),
    ),
  );
  const [facts] = seen;
  return {
    leaderConnected: seen.every((each) => each.leader_connected === true),
    pinset: {
      expected: facts?.pinset_expected ?? null,
      pinned: facts?.pinset_pinned ?? null,
      missing: facts?.pinset_missing ?? null,
      in_sync: seen.every((each) => each.pinset_in_sync === true),
      last_synced: facts?.pinset_last_synced ?? null,
    },
  };
}

/** The unrelated service must be neither mistaken for a follower nor stopped. */
async function checkForeign(node: LocalNode, foreign: Foreign) {
  const follower = await working(node, 'ipfs_cluster_follow', () => true);
  return {
    followReachable: follower.ports.api === foreignPort,
    untouched: foreign.alive(),
    followPort: follower.ports.api ?? null,
    followWorks: works(follower),
  };
}

async function perform(
  stage: Stage,
  foreign: Foreign,
  parts: readonly DemoPart[],
  say: (text: string) => void,
) {
  const { cluster } = stage;
  const startedMs = performance.now();
  const daemons = await Promise.all(cluster.nodes.map(allWork));
  const allHealthyMs = Math.round(performance.now() - startedMs);
  say(`all daemons work after ${allHealthyMs} ms`);
  const nodes = cluster.nodes.map(({ name, role }, i) => ({
    name,
    role,
    daemons: Object.fromEntries(
      (daemons[i] ?? []).map(({ type, state, pid, ports, finding }) => [
        type,
        { state, pid, ports, version: finding?.version ?? null },
      ]),
    ),
  }));
  const leader = cluster.node(stage.leader.name);
  const { pins } = await addParts(leader.client(), parts, copies);
  await waitForPins(
    () => leader,
    pins.map(({ cid }) => cid),
    syncMsMax,
  );
  const follow = await followers(stage, pins.length);
  const expected = plural(Number(follow.pinset.expected), 'pin');
  say(`the followers hold ${follow.pinset.pinned} of ${expected}`);
  const worker = cluster.node('worker-1');
  const killed = [
    await killOne(worker, 'ipfs'),
    await killOne(cluster.node('master-2'), 'ipfs_cluster_service'),
    await killOne(cluster.node('worker-2'), 'ipfs_cluster_follow'),
  ];
  say(
    `killed: ${killed.map(({ told }) => `${told.daemon} back in ${told.healthyMs} ms`).join(', ')}`,
  );
  const cooldown = await killAgain(worker, 'ipfs');
  say(`the second kill waited ${cooldown.waitedMs} ms`);
  const unresponsive = await freeze(cluster.node('leecher-1'), 'ipfs');
  say(`frozen kubo healed after ${unresponsive.healedMs} ms`);
  const { events } = await worker.client().listEvents({ after: 0, limit: 1000 });
  const told = events.some(({ type }) => type === 'daemon-failed');
  const adopted = await adopt(stage, cluster.node('worker-2'));
  return {
    nodes,
    allHealthyMs,
    killed: killed.map((one) => one.told),
    eventsTell: told && killed.every(({ cause }) => cause === 'killed'),
    cooldown,
    unresponsive,
    adopted,
    follow,
    foreign: await checkForeign(worker, foreign),
  };
}

type ScriptReport = Awaited<ReturnType<typeof perform>>;

/** The script's success conditions. */
function holds({
  killed,
  cooldown,
  unresponsive,
  adopted,
  follow,
  foreign,
  ...told
}: ScriptReport): boolean {
  return (
    told.eventsTell &&
    killed.every(({ noticedMs, healthyMs }) => noticedMs <= 3000 && healthyMs <= 15_000) &&
    cooldown.waitedMs >= cooldown.announcedMs * 0.9 &&
    unresponsive.cause === 'unresponsive' &&
    JSON.stringify(adopted.pidsBefore) === JSON.stringify(adopted.pidsAfter) &&
    follow.leaderConnected &&
    follow.pinset.in_sync &&
    !foreign.followReachable &&
    foreign.followWorks &&
    foreign.untouched
  );
}

export async function runDaemonsScript(options: DemoOptions, io: Io): Promise<number> {
  const parts = await demoPartsOf(options.files, io);
  const bytes = parts.reduce((sum, { tree }) => sum + tree.bytes, 0);
  const say = (text: string): void => io.err(`${text}\n`);
  const foreign = await createForeign();
  try {
    const place = { ...options, bytes, usualPorts: false, daemons: true, say };
    const told = await onStage(place, io, (stage) => perform(stage, foreign, parts, say));
    return reportScript({ ok: holds(told), ...told }, options, io);
  } finally {
    await foreign.end();
  }
}
