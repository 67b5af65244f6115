// Whether readers of /status disturb the leader: a serial writer's rate alone and beside
// `wrk -c512`, and the number of elections meanwhile.
import { execa } from 'execa';
import { startCluster, tokenOf } from '../harness/cluster.mjs';
import { row } from '../harness/figures.mjs';

export const peers = ['wrk'];
export const secondsUsual = 10;

async function writesPerSecond(node, seconds) {
  const headers = { authorization: `Bearer ${tokenOf(node)}`, 'content-type': 'application/json' };
  const endMs = performance.now() + seconds * 1000;
  let writes = 0;
  while (performance.now() < endMs) {
    const url = `${node.statusUrl}/v1/index/peer_lists/bench`;
    const response = await fetch(url, { method: 'PUT', headers, body: '{}' });
    await response.arrayBuffer();
    if (response.ok) writes += 1;
  }
  return writes / seconds;
}

export async function run({ seconds, say }) {
  const { node, end } = await startCluster(say);
  const term = async () => (await (await fetch(`${node.statusUrl}/leader`)).json()).term;
  try {
    await writesPerSecond(node, 3);
    const calm = await writesPerSecond(node, seconds);
    const before = await term();
    const [{ stdout }, loaded] = await Promise.all([
      execa('wrk', ['-t1', '-c512', `-d${seconds}s`, `${node.statusUrl}/status`]),
      writesPerSecond(node, seconds),
    ]);
    const elections = (await term()) - before;
    const figures = [
      ['serial writes, no readers', '1/s', calm],
      ['serial writes, 512 readers of /status', '1/s', loaded],
      ['answers of /status', '1/s', Number(/Requests\/sec:\s*([\d.]+)/.exec(stdout)?.[1])],
      ['elections', 'count', elections],
    ];
    return {
      rows: figures.map(([what, unit, ours]) => row({ what, unit, ours, digits: 0 })),
      ok: elections === 0,
      profileText: `The writer kept ${Math.round((100 * loaded) / calm)} % of its rate.`,
    };
  } finally {
    await end();
  }
}
