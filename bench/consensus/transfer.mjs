// A planned transfer as a caller sees it: the longest time without an acknowledgement while writes
// flow. The leader is asked to give the lead to another voter, or ended by SIGTERM; the same for all
// systems, alternating. The same time without either shows what of a gap is the machine's own.
import { setTimeout as wait } from 'node:timers/promises';
import { until } from '#cli/demo/wait.ts';
import { median, quantile, rounded } from '../harness/figures.mjs';
import { compared, peers, startSystems, tuning } from './systems.mjs';

export { peers };

const lanes = 2;
const settledMs = 1500;
const warmWrites = 20;
/** `watchedMs`: how long after `act`, which for a transfer ends when another one leads. */
const kinds = {
  transfer: {
    what: 'of a requested transfer',
    act: (system, old) => system.handOver(old),
    watchedMs: 500,
  },
  calm: { what: 'without a leadership transfer', act: () => undefined, watchedMs: 500 },
  SIGTERM: {
    what: 'of a leadership transfer by SIGTERM',
    act: (system, old) => system.signal(old, 'SIGTERM'),
    watchedMs: 2500,
  },
};
/** After more restarts than these our nodes count as flapping, and are no heirs. */
const restartsMax = 4;
const caveat =
  'In a transfer the old master of Redis takes writes for some ten seconds more, and they are lost.';

/** The longest gap from just before `act` until some time after it, when writes flow again. */
async function gapOf(writer, act, watchedMs) {
  const flow = (from) =>
    until('writes flow', 60_000, async () => writer.acknowledged() > from || null, 5);
  writer.start(lanes);
  await flow(warmWrites);
  await wait(300);
  const fromMs = performance.now();
  await act();
  await wait(watchedMs);
  await flow(writer.acknowledged());
  const toMs = performance.now();
  await writer.stop();
  return writer.longestGapMs(fromMs, toMs);
}

async function round(system, kind, run) {
  const old = await system.leader();
  await wait(settledMs);
  const { act, watchedMs } = kinds[kind];
  const gapMs = await gapOf(system.writer(old, run), () => act(system, old), watchedMs);
  if (kind === 'SIGTERM') await system.restart(old);
  return gapMs;
}

/** Rounds `from` to `to` of these kinds, on systems that are started for them; adds to `gaps`. */
async function sitting(gaps, played, { from, to, say }) {
  const started = await startSystems(say);
  try {
    for (let i = from; i <= to; i++)
      for (const kind of played)
        for (const system of started) {
          const gapMs = await round(system, kind, `${kind}-${i}`);
          const key = `${system.name} ${kind}`;
          gaps.set(key, [...(gaps.get(key) ?? []), gapMs]);
          say(`round ${i}, ${key}: longest gap ${rounded(gapMs)} ms`);
        }
  } finally {
    for (const { end } of started) await end();
  }
}

export async function run({ rounds, say }) {
  const gaps = new Map();
  await sitting(gaps, ['transfer', 'calm'], { from: 1, to: rounds, say });
  for (let from = 1; from <= rounds; from += restartsMax)
    await sitting(gaps, ['SIGTERM'], { from, to: Math.min(rounds, from + restartsMax - 1), say });
  const rows = Object.entries(kinds).flatMap(([kind, { what }]) =>
    [
      ['median', median],
      ['longest', (values) => quantile(values, 1)],
    ].flatMap(([label, of]) =>
      compared(`write gap ${what}, ${label}`, (name) => of(gaps.get(`${name} ${kind}`))),
    ),
  );
  const lines = [...gaps].map(
    ([key, each]) => `${key}, ms: ${each.map((ms) => rounded(ms)).join(', ')}`,
  );
  return { rows, rounds, profileText: [tuning, caveat, '', ...lines].join('\n') };
}
