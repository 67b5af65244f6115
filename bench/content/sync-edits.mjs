// Writes of 1 kB into one folder of 100,000 files, and into a new folder of the same name, beside
// plain adds on the same three agents. Also the first page of the large folder, sorted.
import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { Pool } from 'undici';
import { until } from '#cli/demo/wait.ts';
import { writeTar } from '#content/ipld/tar-folder.ts';
import { startCluster, tokenOf } from '../harness/cluster.mjs';
import { median, row } from '../harness/figures.mjs';
import { allReporting, config, hourMs, inLanes } from '../pins/pins-load.mjs';

const clients = 64;
const fileBytes = 1000;
const byName = 'all?sort=name&limit=100';

export async function measureEdits({ count = 100_000, rounds, say }) {
  const { cluster, node, end } = await startCluster(say, config);
  const pool = new Pool(node.statusUrl, { headersTimeout: 0 });
  const writes = Math.min(2000, Number(count));

  async function send(method, path, body, type = 'application/octet-stream') {
    const headers = { authorization: `Bearer ${tokenOf(node)}`, 'content-type': type };
    const answer = await pool.request({ method, path, headers, body });
    const text = await answer.body.text();
    if (answer.statusCode >= 300) throw new Error(`${path}: ${text}`);
    return text;
  }

  /** An edit is answered at `min` copies. The last holder's work would slow the next step. */
  async function allCopies() {
    const { cid } = JSON.parse(await send('GET', '/v1/names/large'));
    await until('all copies of the name', hourMs, async () => {
      const { allocations, verified } = JSON.parse(await send('GET', `/v1/pins/${cid}`));
      return verified === allocations.length ? true : null;
    });
  }

  async function rateOf(method, pathOf) {
    const begunMs = performance.now();
    await inLanes(writes, clients, (n) => send(method, pathOf(n), randomBytes(fileBytes)));
    return (1000 * writes) / (performance.now() - begunMs);
  }

  async function msOf(query) {
    const begunMs = performance.now();
    await send('GET', `/v1/files/@large/${query}`);
    const ms = performance.now() - begunMs;
    say(`${query}: ${Math.round(ms)} ms`);
    return ms;
  }

  try {
    await allReporting(cluster);
    const file = (_, n) => ({ path: `${n}.bin`, type: 'file', bytes: fileBytes });
    const items = Array.from({ length: Number(count) }, file);
    const tar = writeTar(items, () => Readable.from([randomBytes(fileBytes)]));
    await send('PUT', '/v1/names/large/files/all', tar, 'application/x-tar');
    await allCopies();
    const firstMs = await msOf(byName);
    const times = { name: [], size: [], usage: [] };
    const rates = { edits: [], beside: [], adds: [] };
    for (let round = 1; round <= rounds; round++) {
      rates.edits.push(await rateOf('PUT', (n) => `/v1/names/large/files/all/${round}-${n}.bin`));
      times.name.push(await msOf(byName));
      times.size.push(await msOf('all?sort=size&descending=true&limit=100'));
      times.usage.push(await msOf('?sort=usage&descending=true&limit=20'));
      rates.beside.push(await rateOf('PUT', (n) => `/v1/names/large/files/${round}/${n}.bin`));
      rates.adds.push(await rateOf('POST', () => '/v1/content?name=file'));
      say(`round ${round}: ${rates.edits.at(-1)} edits and ${rates.adds.at(-1)} adds a second`);
    }
    const ours = median(rates.edits);
    const peer = median(rates.adds);
    const what = `1 kB writes into a folder of ${count} files`;
    return {
      ok:
        ours >= median(rates.beside) / 2 &&
        Math.max(firstMs, median(times.name), median(times.size)) < 1000,
      limits: 'half the rate of a new folder, and a second for a sorted page',
      rows: [
        row({ what, unit: '1/s', ours, peer, peerName: 'plain adds', digits: 0 }),
        row({
          what: 'into a new folder of the same name',
          unit: '1/s',
          ours: median(rates.beside),
          peer,
          peerName: 'plain adds',
          digits: 0,
        }),
        ...[
          ['its first page by name, never listed before', firstMs],
          [`its first page by name, right after ${writes} edits`, median(times.name)],
          ['its first page by size', median(times.size)],
          ['du of the name', median(times.usage)],
        ].map(([page, ms]) => row({ what: page, unit: 'ms', ours: ms, digits: 0 })),
      ],
    };
  } finally {
    await pool.destroy();
    await end();
  }
}
