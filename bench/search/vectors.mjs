// Users' own vectors and edges on three voters: the rate of `index import`, then queries over HTTP.
// The vectors are 200 synthetic clusters. numpy searches the same ones, and gives the true top 10.
import { execFileSync } from 'node:child_process';
import { closeSync, openSync, writeFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { createPrng } from '#base/prng.ts';
import { until } from '#cli/demo/wait.ts';
import { command, settledLeader, startCluster } from '../harness/cluster.mjs';
import { median, row } from '../harness/figures.mjs';

export const indexes = true;
export const peers = ['numpy'];

const dimensions = 384;
const queryCount = 200;
const edgesPerNode = 10;

const numpySearch = `
import json, sys, time, numpy as np
data, queries = (np.fromfile(name, 'float32').reshape(-1, ${dimensions}) for name in sys.argv[1:])
data /= np.linalg.norm(data, axis=1, keepdims=True)
times, tops = [], []
for query in queries:
    begun = time.perf_counter()
    scores = data @ query
    top = np.argpartition(-scores, 10)[:10]
    tops.append(top[np.argsort(-scores[top])].tolist())
    times.append((time.perf_counter() - begun) * 1000)
print(json.dumps({'times': times, 'tops': tops}))`;

function clustered(count, random) {
  const normal = () => Math.sqrt(-2 * Math.log(1 - random())) * Math.cos(2 * Math.PI * random());
  const centres = Float32Array.from({ length: 200 * dimensions }, normal);
  return Float32Array.from(
    { length: count * dimensions },
    (_, i) => centres[i % centres.length] + normal(),
  );
}

async function importRate(node, file, type, count, rowOf) {
  const out = openSync(file, 'w');
  for (let first = 0; first < count; first += 1000) {
    const length = Math.min(1000, count - first);
    writeSync(
      out,
      Array.from({ length }, (_, i) => `${JSON.stringify(rowOf(first + i))}\n`).join(''),
    );
  }
  closeSync(out);
  const begunMs = performance.now();
  await command(node, ['index', 'import', type, file]);
  return (count * 1000) / (performance.now() - begunMs);
}

/** Waits until every node's index has caught up, so that the machine is quiet. */
async function untilIndexed(cluster) {
  for (const node of cluster.living()) {
    const isDone = async () => {
      if ((await node.client().getGraphNeighbors({ node: 'n0' })).notice !== null) return null;
      const { totals } = await node.client().getIndexing();
      return totals.collections.every(({ backlog }) => backlog === 0) || null;
    };
    await until(`the index of ${node.name}`, 1_800_000, isDone, 1000);
  }
}

/** The first passes warm up the compiler, and are not counted. */
async function timed(asks, passes = 5) {
  for (let pass = 1; pass < passes; pass++) for (const ask of asks) await ask();
  const [times, answers] = [[], []];
  for (const ask of asks) {
    const begunMs = performance.now();
    answers.push(await ask());
    times.push(performance.now() - begunMs);
  }
  return { ms: median(times), answers };
}

async function vectorRows({ cluster }, node, count, random) {
  const all = clustered(count + queryCount, random);
  const vectorAt = (i) => all.subarray(i * dimensions, (i + 1) * dimensions);
  const file = (name) => join(cluster.dir, name);
  const rate = await importRate(node, file('vectors.jsonl'), 'embeddings', count, (i) => {
    const vectorBase64 = Buffer.from(vectorAt(i).slice().buffer).toString('base64');
    return { key: String(i), value: { vectorBase64 } };
  });
  await untilIndexed(cluster);
  writeFileSync(file('data'), all.subarray(0, count * dimensions));
  writeFileSync(file('queries'), all.subarray(count * dimensions));
  const numpy = JSON.parse(
    execFileSync('python3', ['-c', numpySearch, file('data'), file('queries')]),
  );
  const rows = [
    row({ what: `import of ${count} vectors`, unit: 'a second', ours: rate, digits: 0 }),
  ];
  for (const exact of [false, true]) {
    const { ms, answers } = await timed(
      numpy.tops.map((_, i) => {
        const body = { vector: [...vectorAt(count + i)], exact };
        return () => node.client().searchVectors({ body });
      }),
      exact ? 1 : 5,
    );
    const found = answers.flatMap(({ hits }, i) =>
      hits.filter(({ key }) => numpy.tops[i].includes(Number(key))),
    );
    const what = `${exact ? 'exact' : 'approximate'} top 10`;
    rows.push(
      row({ what, unit: 'ms, median', ours: ms, peer: median(numpy.times), peerName: 'numpy' }),
      row({ what, unit: 'recall', ours: found.length / (10 * queryCount), digits: 3 }),
    );
  }
  return rows;
}

async function edgeRows({ cluster }, node, count, random) {
  const anyNode = () => `n${Math.floor((random() * count) / edgesPerNode)}`;
  const rate = await importRate(
    node,
    join(cluster.dir, 'edges.jsonl'),
    'knowledge_graph',
    count,
    (i) => ({
      key: `e${String(i).padStart(8, '0')}`,
      value: { from: `n${Math.floor(i / edgesPerNode)}`, to: anyNode(), type: 'cites' },
    }),
  );
  await untilIndexed(cluster);
  const ask = () => node.client().getGraphNeighbors({ node: anyNode(), depth: 2 });
  const { ms, answers } = await timed(Array(queryCount).fill(ask));
  const size = median(answers.map(({ nodes }) => nodes.length));
  return [
    row({ what: `import of ${count} edges`, unit: 'a second', ours: rate, digits: 0 }),
    row({ what: `two hops, ${size} nodes`, unit: 'ms, median', ours: ms }),
  ];
}

export async function run({ count = 100_000, say }) {
  const started = await startCluster(say);
  try {
    const node = await settledLeader(started);
    const prng = createPrng(1);
    const random = () => prng.float();
    const rows = await vectorRows(started, node, Number(count), random);
    for (const { what, unit, ours, peer } of rows) say(`${what}: ${ours} ${unit} (${peer})`);
    rows.push(...(await edgeRows(started, node, count * edgesPerNode, random)));
    return { rows, profileText: `${dimensions} dimensions, ${queryCount} queries, one at a time.` };
  } finally {
    await started.end();
  }
}
