// Gives three agents inputs that are small to send and expensive to process, and reports the peak
// memory of the largest agent. After each input every agent must still take an add and serve it.
// `--count` multiplies the size of the inputs, and `--only` selects inputs by name.

import { randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { createCluster, getJson, until } from '../../test/e2e/cluster.ts';
import { runCommand } from '../../test/e2e/command.ts';
import { fetchAsOwner } from '../../test/e2e/owner.ts';
import {
  carBytes,
  fileBlock,
  folderBlock,
  rawBlock,
  stacked,
} from '../../test/unit/content/dag-blocks.ts';
import { row } from '../harness/figures.mjs';

export const indexes = true;
/** How long the agents are watched after an import of pins. */
export const secondsUsual = 60;

const names = ['master-1', 'master-2', 'master-3'];
const megabytesMax = 500;
const carType = 'application/vnd.ipld.car';
const leaf = rawBlock('x');

const peakOf = (node) =>
  (Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${node.pid()}/status`, 'utf8'))[1]) * 1024) /
  1e6;

async function add(cluster, body, { node = cluster.nodes[0], type, index = true } = {}) {
  const response = await fetch(`${node.url}/v1/content?name=bench&index=${index}`, {
    method: 'POST',
    headers: {
      authorization: `Bearer ${cluster.token(node.name)}`,
      'content-type': type ?? 'application/octet-stream',
    },
    body,
    duplex: 'half',
  });
  return { status: response.status, ...(await response.json()) };
}

/** Reads the response to its end, and returns its status. */
async function download(url) {
  const response = await fetchAsOwner(url);
  for await (const _ of response.body);
  return response.status;
}

const indexingOf = async (cluster) =>
  (await fetchAsOwner(`${cluster.nodes[0].url}/v1/indexing`)).json();

async function indexed(cluster, blocks) {
  const { status, cid } = await add(cluster, carBytes(blocks), { type: carType });
  const { failures } = await until(
    'the end of indexing',
    async () => {
      const report = await indexingOf(cluster);
      return report.pending === 0 ? report : null;
    },
    { deadlineMs: 120_000, seen: () => indexingOf(cluster) },
  );
  const listed = await download(`${cluster.nodes[0].url}/v1/content/${cid}?list=true`);
  return `added with ${status}, listed with ${listed}, indexing: ${failures[0]?.error}`;
}

const folderOf = (count, entry) =>
  folderBlock(Object.fromEntries(Array.from({ length: count }, (_, i) => [`${i}`, entry])));

const inputs = {
  /** A folder of text files on disks of 400 MiB. */
  text: async (cluster, scale) => {
    const files = Array.from({ length: 119 }, () =>
      rawBlock(randomBytes(500_000).toString('hex').replaceAll('f', ' ')),
    );
    const more = function* () {
      yield carBytes([
        folderBlock(Object.fromEntries(files.map((file, i) => [`${i}.txt`, file]))),
        ...files,
      ]);
    };
    const endless = function* () {
      for (let i = 0; i < 119 * scale; i++) yield Buffer.from(randomBytes(500_000).toString('hex'));
    };
    const refused =
      scale > 1
        ? await add(cluster, ReadableStream.from(endless())).catch(() => ({
            status: 'a closed connection',
          }))
        : null;
    const { status } = await add(cluster, ReadableStream.from(more()), { type: carType });
    const why = await until('indexing to wait', async () => (await indexingOf(cluster)).waiting, {
      deadlineMs: 120_000,
    });
    return `${refused === null ? '' : `refused with ${refused.status}; `}119 MB added with ${status}; ${why}`;
  },
  nested: (cluster, scale) =>
    indexed(
      cluster,
      stacked(leaf, 40 * scale, (below) => folderBlock({ a: below, b: below })),
    ),
  names: (cluster, scale) =>
    indexed(cluster, [
      ...stacked(folderOf(30_000, leaf), 400 * scale, (below) =>
        folderBlock({ ['n'.repeat(255)]: below }),
      ),
      leaf,
    ]),
  /** The largest listing that is not refused, asked for several times at once. */
  listing: async (cluster) => {
    const inner = folderOf(999, leaf);
    const car = carBytes([folderOf(1000, inner), inner, leaf]);
    const { cid } = await add(cluster, car, { type: carType, index: false });
    const url = `${cluster.nodes[0].url}/v1/content/${cid}?list=true`;
    return `listed with ${await Promise.all([url, url, url].map(download))}`;
  },
  range: async (cluster) => {
    const blocks = stacked(leaf, 50, (below, level) => fileBlock([below, below], 2 ** level));
    const { cid } = await add(cluster, carBytes(blocks), { type: carType, index: false });
    const url = `${cluster.nodes[0].url}/ipfs/${cid}?format=car&entity-bytes=0:*`;
    return `served with ${await download(url)}`;
  },
  stalled: async (cluster, scale) => {
    const { cid } = await add(cluster, randomBytes(64 * 2 ** 20), { index: false });
    await until(
      'three copies',
      async () => (await getJson(`${cluster.nodes[0].url}/v1/pins/${cid}`))?.verified === 3 || null,
      { deadlineMs: 60_000 },
    );
    const before = Math.round(peakOf(cluster.nodes[0]));
    const begin = (i) =>
      new Promise((resolve, reject) => {
        const url = `${cluster.nodes[0].url}/${i % 2 === 0 ? 'v1/content' : 'ipfs'}/${cid}`;
        get(url, { agent: false }, (response) => resolve(response.on('error', () => {}))).on(
          'error',
          reject,
        );
      });
    const begun = await Promise.allSettled(Array.from({ length: 100 * scale }, (_, i) => begin(i)));
    const taken = begun.filter(({ value }) => value?.statusCode === 200);
    for (const { value } of begun) if (value?.statusCode !== 200) value?.destroy();
    await wait(5000);
    return `${taken.length} of ${begun.length} taken, ${before} MB before`;
  },
  import: async (cluster, scale, seconds) => {
    const file = join(cluster.dir, 'cids');
    writeFileSync(
      file,
      Array.from({ length: 50_000 * scale }, (_, i) => rawBlock(`nobody ${i}`).cid).join('\n'),
    );
    const ran = await runCommand(cluster.program, [
      'pin',
      'import',
      file,
      '--data',
      cluster.nodes[0].data,
    ]);
    await wait(seconds * 1000);
    return `${ran.out}${ran.exit === 0 ? '' : ran.err}`.trim();
  },
};

async function isServing(cluster, say) {
  for (const node of cluster.nodes) {
    const { cid, detail } = await add(cluster, randomBytes(100), { node, index: false });
    if (cid === undefined) say(`${node.name} refused an add: ${detail}`);
    if ((await download(`${node.url}/v1/content/${cid}`)) !== 200) return false;
  }
  return true;
}

export async function run({ count = '10', only, seconds, say }) {
  process.env.BELLWETHER_INDEX_EMBEDDER = 'none';
  const rows = [];
  let ok = true;
  for (const name of only?.split(',') ?? Object.keys(inputs)) {
    const cluster = await createCluster({ names, ...(name === 'text' && { diskMegabytes: 400 }) });
    try {
      cluster.startAll();
      await cluster.voters(3);
      const leader = await cluster.leader();
      await until('content', async () => (await cluster.status(leader))?.replication ?? null, {
        deadlineMs: 30_000,
      });
      const outcome = await inputs[name](cluster, Number(count), seconds);
      const serves = await isServing(cluster, say);
      const peaks = cluster.nodes.map(peakOf);
      say(
        `${name}: ${outcome}; serving: ${serves}; MB: ${peaks.map(Math.round)}; leader: ${leader}`,
      );
      ok &&= serves && Math.max(...peaks) < megabytesMax;
      rows.push(
        row({ what: `${name}: peak memory`, unit: 'MB', ours: Math.max(...peaks), digits: 0 }),
      );
    } finally {
      await cluster.stop();
    }
  }
  return {
    rows,
    ok,
    profileText: `${ok ? 'All' : 'Not all'} agents served, within ${megabytesMax} MB.`,
  };
}
