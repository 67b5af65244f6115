// `get` of one folder of tiny files, from the node that stored it. Ten times the files may take at
// most fifteen times as long. The command runs in this process, so its start-up is not counted.
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { command, settledLeader, startCluster } from '../harness/cluster.mjs';
import { median, row } from '../harness/figures.mjs';

const [few, many] = [2000, 20_000];
const ratioMax = 15;

async function secondsOf(node, folder, { count, rounds, say }) {
  const [source, copy] = [join(folder, `files-${count}`), join(folder, 'copy')];
  const names = Array.from({ length: count }, (_, i) => `f${i}.txt`);
  mkdirSync(source);
  for (const name of names) writeFileSync(join(source, name), name);
  const { cid } = await command(node, ['add', source, '--min', '1', '--max', '1']);
  const seconds = [];
  for (let round = 1; round <= rounds; round++) {
    const beganMs = performance.now();
    await command(node, ['get', cid, '--output', copy]);
    seconds.push((performance.now() - beganMs) / 1000);
    const isEqual = names.every((name) => readFileSync(join(copy, name), 'utf8') === name);
    if (!isEqual || readdirSync(copy).length !== count) throw new Error('the copy differs');
    rmSync(copy, { recursive: true });
    say(`round ${round}, ${count} files: ${seconds.at(-1).toFixed(1)} s`);
  }
  return median(seconds);
}

export async function run({ rounds, say }) {
  const started = await startCluster(say);
  try {
    const node = await settledLeader(started);
    const short = await secondsOf(node, started.cluster.dir, { count: few, rounds, say });
    const long = await secondsOf(node, started.cluster.dir, { count: many, rounds, say });
    const ok = long / short <= ratioMax;
    const rows = [
      row({ what: `get of ${few} files in one folder`, unit: 's', ours: short }),
      row({ what: `get of ${many} files in one folder`, unit: 's', ours: long }),
      row({ what: 'the second over the first', unit: 'times', ours: long / short }),
    ];
    return {
      rows,
      rounds,
      ok,
      profileText: `${ok ? 'Within' : 'Over'} the limit of ${ratioMax} times.`,
    };
  } finally {
    await started.end();
  }
}
