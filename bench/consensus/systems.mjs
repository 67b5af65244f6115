// Three voters of each system whose leader is lost or hands over, behind one face: our default
// timing, etcd's defaults, etcd tuned to our heartbeat and lease, and a Redis master under three
// Sentinels that call it down after our lease. Of each: how long it took from nothing to the first
// acknowledged write (ours: to a leader that acts), who leads once all is well, and writes as a
// caller would say them while that one goes.
import { actingLeader, until } from '#cli/demo/wait.ts';
import { defaultTiming } from '#cluster/consensus/timing.ts';
import { agentWrite, settledLeader, startCluster } from '../harness/cluster.mjs';
import { row } from '../harness/figures.mjs';
import { createHttpWriter } from '../harness/http-writer.mjs';
import { etcdWrite, startEtcd } from '../peers/etcd.mjs';
import { startRedis } from '../peers/redis.mjs';

export const peers = ['etcd', 'redis'];
const { heartbeatMs, leaseMs } = defaultTiming;

export const tuning = `Tuned alike: a heartbeat every ${heartbeatMs} ms, lost after ${leaseMs} ms.`;

async function firstWriteMs(startedMs, writer) {
  const ackMs = await writer.firstAckFromNow();
  await writer.stop();
  return ackMs - startedMs;
}

async function startOurs(say) {
  const started = await startCluster(say);
  const { cluster, ending, electionMs, end } = started;
  const other = (old) => cluster.living().find(({ name }) => name !== old.name);
  const signal = (old, name) => {
    ending.add(old.name);
    process.kill(old.pid(), name);
  };
  return {
    coldMs: electionMs,
    end,
    signal,
    leader: () => settledLeader(started),
    writer: (old, run) => createHttpWriter(other(old).statusUrl, agentWrite(other(old), run)),
    handOver: (old) => old.client().transferLeadership({ body: { to: other(old).name } }),
    async restart(old) {
      await until('the old leader has ended', 20_000, async () => (old.alive() ? null : true), 5);
      cluster.start(old.name);
    },
    /** When another one than `old` acts as the leader. */
    othersActMs: (old) =>
      until(
        'another leader',
        60_000,
        async () => {
          const others = cluster.living().filter(({ name }) => name !== old.name);
          const leader = await actingLeader({ living: () => others });
          return leader === null ? null : performance.now();
        },
        5,
      ),
  };
}

async function startTheirs(timing) {
  const etcd = await startEtcd(timing);
  const { members, startedMs, settled, end } = etcd;
  const other = (old) => members.find((member) => member !== old);
  const cold = createHttpWriter(members[0].url, etcdWrite('cold'));
  return {
    end,
    leader: settled,
    handOver: (old) => etcd.handOver(old, other(old)),
    coldMs: await firstWriteMs(startedMs, cold),
    writer: (old, run) => createHttpWriter(other(old).url, etcdWrite(run)),
    signal: (old, name) => old.signal(name),
    async restart(old) {
      await old.gone();
      old.start();
    },
  };
}

async function startSentinels() {
  const redis = await startRedis({ downAfterMs: leaseMs });
  return { ...redis, coldMs: await firstWriteMs(redis.startedMs, redis.writer()) };
}

/** Ours comes first. */
export const systems = [
  { name: 'bellwether', start: startOurs },
  { name: 'etcd (defaults)', start: () => startTheirs({}) },
  {
    name: 'etcd (tuned alike)',
    start: () => startTheirs({ heartbeatMs, electionMs: leaseMs }),
  },
  { name: 'Redis Sentinel (tuned alike)', start: startSentinels },
];

/** Starts the systems, and returns each with its name. */
export async function startSystems(say, chosen = systems) {
  const started = [];
  for (const { name, start } of chosen) started.push({ name, ...(await start(say)) });
  return started;
}

/** A line for each peer; `of` answers the figure of a system by its name. */
export function compared(what, of) {
  const [own, ...others] = systems.map(({ name }) => name);
  return others.map((peerName) =>
    row({ what, unit: 'ms', ours: of(own), peer: of(peerName), peerName }),
  );
}
