// The steps that three agents take for each operation of one client, for a failover, and in a second
// of rest. An operation's counts include the heartbeats and the clean-up during its run.
// --count is the length of a run. --release COMMIT counts that commit too. --only takes the
// operations whose names have one of its words, and lists their steps, the most frequent first.
import { setTimeout as wait } from 'node:timers/promises';
import { createCountedCluster } from '../../test/cost/counted-cluster.ts';
import { kinds, totalOf } from '../../test/cost/counters.ts';
import { programOfCommit } from '../../test/upgrade/releases.ts';
import { median, row } from '../harness/figures.mjs';

/** Followers apply, and holders release passed states, within this time. */
const settleMs = 2000;
/** A restarted node checks its store within this time. Those steps belong to no failover. */
const restartMs = 5000;
const listedMin = 0.05;

const divided = (steps, by) =>
  Object.fromEntries(Object.entries(steps).map(([step, count]) => [step, count / by]));

async function runOf({ take }, operation, count) {
  await take();
  for (let n = 0; n < count; n++) await operation();
  return divided(await take(), count);
}

/** From the kill to the first acknowledged write. */
async function failover({ cluster, take, writeAt }) {
  const leader = await cluster.leader();
  await take();
  await cluster.signal(leader, 'SIGKILL');
  await writeAt(cluster.nodes.find((node) => node.running()).name);
  const steps = await take();
  cluster.start(leader);
  await cluster.voters(cluster.nodes.length);
  await wait(restartMs);
  return steps;
}

/** The steps of each round, by operation. */
async function countAll(commit, { count = 200, only, rounds, seconds }) {
  const counted = await createCountedCluster(commit && { program: programOfCommit(commit) });
  try {
    const operations = Object.entries(await counted.start());
    const cases = [
      ['a second of rest', () => runOf(counted, () => wait(1000), seconds)],
      ...operations.map(([what, one]) => [what, () => runOf(counted, one, Number(count))]),
      ['a failover', () => failover(counted)],
    ];
    const results = new Map();
    for (const [what, measure] of cases) {
      if (only?.split(',').every((word) => !what.includes(word))) continue;
      await wait(settleMs);
      results.set(what, []);
      for (let round = 0; round < rounds; round++) results.get(what).push(await measure());
    }
    return results;
  } finally {
    await counted.stop();
  }
}

function listOf([what, rounds]) {
  const steps = Object.entries(rounds.at(-1)).filter(([, count]) => count >= listedMin);
  steps.sort((a, b) => b[1] - a[1]);
  return [what, ...steps.map(([step, count]) => `${count.toFixed(2)} ${step}`)].join('\n  ');
}

export async function run(options) {
  const { only, release = null } = options;
  const ours = await countAll(undefined, options);
  const theirs = release && (await countAll(release, options));
  const rows = [...ours.keys()].flatMap((what) =>
    Object.entries(kinds).map(([kind, unit]) => {
      const medianIn = (results) => median(results.get(what).map((steps) => totalOf(steps, kind)));
      return row({
        what,
        unit,
        ours: medianIn(ours),
        peer: theirs && medianIn(theirs),
        peerName: release,
      });
    }),
  );
  return { rows, profileText: only ? [...ours].map(listOf).join('\n\n') : '' };
}
