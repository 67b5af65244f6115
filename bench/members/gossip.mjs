// How gossip grows with a cluster of up to 1,000 members, by simulation on a virtual clock
// (test/virtual-cluster/gossip-cluster.ts): nobody comes, goes or falls ill, and all have run for long. Bytes are
// counted as `scale` counts them among real agents; processor time is that of health records, their
// exchange and the failure detector, without libp2p and signatures. BENCH_GOSSIP=5,25 picks sizes.
import { createGossipCluster } from '../../test/virtual-cluster/gossip-cluster.ts';
import { rounded, row } from '../harness/figures.mjs';

export const secondsUsual = 60;
/** What is new is everywhere after this, so that as much comes as is overtaken. */
const settleMs = 30_000;

async function size(count, seconds) {
  const cluster = await createGossipCluster({ seed: count, count });
  await cluster.passUntil(settleMs);
  const [bytes, { user, system }] = [cluster.bytes(), process.cpuUsage()];
  await cluster.passUntil(settleMs + seconds * 1000);
  const used = process.cpuUsage({ user, system });
  const failed = cluster.exchangesFailed();
  if (failed > 0) throw new Error(`${failed} exchanges failed among ${count} simulated members`);
  return {
    count,
    bytes: (cluster.bytes() - bytes) / count / seconds,
    percent: (used.user + used.system) / 10_000 / count / seconds,
  };
}

export async function run({ seconds, say }) {
  const sizes = (process.env.BENCH_GOSSIP ?? '5,25,100,300,1000').split(',').map(Number);
  const found = [];
  for (const count of sizes) {
    found.push(await size(count, seconds));
    say(JSON.stringify(found.at(-1)));
  }
  const rows = found.flatMap(({ count, bytes, percent }) => [
    row({ what: `${count} simulated: gossip sent per node`, unit: 'bytes/s', ours: bytes }),
    row({
      what: `${count} simulated: processor for gossip and failure detection per node`,
      unit: '% of a core',
      ours: percent,
      digits: 3,
    }),
  ]);
  const [least, most] = [Math.min, Math.max].map((pick) => pick(...found.map((f) => f.bytes)));
  const profileText = `The most is ${rounded(most / least, 2)} times the least.`;
  return { rows, seconds, profileText };
}
