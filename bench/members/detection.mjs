// How soon another node calls a member failed, after kill -9: ours from the status page of another
// agent, Serf's from another agent's member list. Ours tells besides when it began to suspect it.
import { setTimeout as wait } from 'node:timers/promises';
import { pageOf, until } from '#cli/demo/wait.ts';
import { settledLeader, startFive } from '../harness/cluster.mjs';
import { median, quantile, rounded, row } from '../harness/figures.mjs';
import { startSerf } from '../peers/serf.mjs';

export const peers = ['serf'];

const serfCount = 5;
const askEveryMs = 5;
const settledMs = 2000;

async function ours(five) {
  const { cluster, ending } = five;
  await settledLeader(five);
  await wait(settledMs);
  const [watching, dying] = [cluster.node('master-1'), cluster.node('worker-2')];
  ending.add(dying.name);
  const killedMs = await cluster.kill(dying.name);
  const stateOf = async () =>
    (await pageOf(watching))?.members.find(({ name }) => name === dying.name)?.state ?? 'unknown';
  const seen = (what, states) =>
    until(
      `the killed one to be ${what}`,
      60_000,
      async () => (states.includes(await stateOf()) ? performance.now() : null),
      askEveryMs,
    );
  const suspectMs = (await seen('suspected', ['suspect', 'failed'])) - killedMs;
  const failedMs = (await seen('called failed', ['failed'])) - killedMs;
  cluster.start(dying.name);
  await seen('back', ['alive']);
  return { suspectMs, failedMs };
}

async function theirs(serf) {
  const [watching, ...others] = serf.members;
  const dying = others.at(-1);
  const all = () => {
    const states = serf.statesAt(watching);
    return states?.size === serfCount && [...states.values()].every((s) => s === 'alive');
  };
  await until('all of Serf', 60_000, async () => (all() ? true : null));
  await wait(settledMs);
  const killedMs = performance.now();
  dying.child.kill('SIGKILL');
  const knownMs = await until(
    'Serf to call the killed one failed',
    120_000,
    async () => (serf.statesAt(watching)?.get(dying.name) === 'failed' ? performance.now() : null),
    askEveryMs,
  );
  serf.start(dying);
  return knownMs - killedMs;
}

export async function run({ rounds, say }) {
  const five = await startFive(say);
  const serf = await startSerf(serfCount);
  const own = [];
  const peer = [];
  try {
    for (let round = 1; round <= rounds; round++) {
      own.push(await ours(five));
      peer.push(await theirs(serf));
      const [ms, serfMs] = [own.at(-1).failedMs, peer.at(-1)].map((each) => rounded(each));
      say(`round ${round}: called failed after ${ms} ms, by Serf after ${serfMs} ms`);
    }
  } finally {
    await serf.end();
    await five.end();
  }
  const [suspected, failed] = ['suspectMs', 'failedMs'].map((at) => own.map((each) => each[at]));
  const rows = [
    ['median', median],
    ['longest', (values) => quantile(values, 1)],
  ].flatMap(([label, of]) => [
    row({
      what: `called failed by another node after kill -9, ${label}`,
      unit: 'ms',
      ours: of(failed),
      peer: of(peer),
      peerName: 'Serf (defaults)',
    }),
    row({ what: `suspected before that, ${label}`, unit: 'ms', ours: of(suspected) }),
  ]);
  const order = (values) => values.map((ms) => rounded(ms)).join(', ');
  const profileText = `Ours in order, ms: ${order(failed)}\n\nSerf's: ${order(peer)}`;
  return { rows, rounds, profileText };
}
