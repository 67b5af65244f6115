// Five agents under constant writes all start `update` at the same moment: the longest time without
// an acknowledged write, for a good release and for one that crashes after it has become ready.
import { agentAfter, configure, packRelease } from '../../test/e2e/releases.ts';
import { startFive, updateAll } from '../../test/e2e/rolling-update.ts';
import { compare, readIndex } from '../../test/e2e/writer.ts';
import { rounded } from '../harness/figures.mjs';

const gapMsMax = 2000;

async function measure(cluster, { kind, source, exit, settleMs }, say) {
  configure(cluster, { source, settleMs });
  const startMs = performance.now();
  const { ended, writer } = await updateAll(cluster, kind);
  const seconds = (performance.now() - startMs) / 1000;
  if (ended.some((one) => one.exit !== exit)) throw new Error(JSON.stringify(ended));
  const found = await readIndex(cluster.node(await cluster.leader()).url, kind);
  const { acknowledged, lost } = compare(writer.acknowledged, found);
  const gapMs = writer.gapMsMax();
  say(`${kind}: ${rounded(seconds)} s, ${acknowledged} writes, longest gap ${rounded(gapMs)} ms`);
  return { kind, seconds, gapMs, lost: lost.length };
}

export async function run({ rounds, say }) {
  const runs = [];
  for (let round = 1; round <= rounds; round++) {
    const cluster = await startFive();
    try {
      const crashes = agentAfter(cluster, 'setTimeout(() => process.abort(), 6000);');
      const releases = [
        { kind: 'good', source: packRelease(cluster, '9.1.0'), exit: 0, settleMs: 10_000 },
        {
          kind: 'broken',
          source: packRelease(cluster, '9.2.0', crashes),
          exit: 4,
          settleMs: 10_000,
        },
      ];
      await cluster.voters(3);
      for (const release of releases) runs.push(await measure(cluster, release, say));
    } finally {
      await cluster.stop();
    }
  }
  const row = (kind, what, unit, field) => {
    const ours = rounded(Math.max(...runs.filter((one) => one.kind === kind).map(field)));
    return {
      what: `${kind} release: ${what}`,
      unit,
      ours,
      peer: null,
      peerName: null,
      ratio: null,
    };
  };
  const rows = ['good', 'broken'].flatMap((kind) => [
    row(kind, 'longest write gap', 'ms', ({ gapMs }) => gapMs),
    row(kind, 'acknowledged writes lost', 'writes', ({ lost }) => lost),
    row(kind, 'until all five commands have ended', 's', ({ seconds }) => seconds),
  ]);
  const ok = runs.every(({ gapMs, lost }) => gapMs < gapMsMax && lost === 0);
  return { rows, rounds, ok, profileText: 'Each figure is the worst of all rounds.' };
}
