// What indexing costs as text grows, without embeddings: a witness's log and catalog, the memory of
// the master that indexes and answers, and the time of a query. The text is generated, with word
// frequencies by Zipf's law. --count gives the megabytes; it measures at 100, 300 and the end.

import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { Readable } from 'node:stream';
import { pack } from 'tar-stream';
import { createPrng } from '#base/prng.ts';
import { createCluster, until } from '../../test/e2e/cluster.ts';
import { fetchAsOwner } from '../../test/e2e/owner.ts';
import { median, quantile, row } from '../harness/figures.mjs';

export const indexes = true;

const stepMB = 100;
const fileBytes = 20_000;
const filesPerStep = (stepMB * 1e6) / fileBytes;
const vocabulary = 200_000;
const sampleWords = 2_000_000;
const runBytes = 500;
/** Queries leave out the most frequent words, as they do "the" and "of". */
const queryRankMin = 100;
const queries = 200;
const witnessMBMax = 2;
const queryMsMax = 50;

const prng = createPrng(1);
const syllables = [...'bdfgklmnprtvz'].flatMap((first) => [...'aiou'].map((last) => first + last));
const spell = (n) =>
  syllables[n % syllables.length] +
  (n < syllables.length ? '' : spell(Math.floor(n / syllables.length)));
const words = Array.from({ length: vocabulary + 1 }, (_, rank) => spell(rank));
const wordFrom = (rank) => words[Math.floor(rank * (vocabulary / rank) ** prng.float())];

let sample = null;

/** Joins runs of words from one large sample, since drawing every word would take minutes. */
function textOf() {
  sample ??= Buffer.from(
    Array.from({ length: sampleWords }, (_, n) => wordFrom(1) + (n % 14 ? ' ' : '.\n')).join(''),
  );
  const runs = Array.from({ length: fileBytes / runBytes }, () => {
    const start = sample.indexOf(' ', Math.floor(prng.float() * (sample.length - 2 * runBytes)));
    return sample.subarray(start, start + runBytes);
  });
  return Buffer.concat(runs);
}

function folderOf(step) {
  const tar = pack();
  for (let n = 0; n < filesPerStep; n++) tar.entry({ name: `${step}/${n}.txt` }, textOf());
  tar.finalize();
  return Readable.toWeb(Readable.from(tar));
}

/** The log's files are preallocated with zeros, which do not count. */
function usedBytes(file) {
  if (!file.endsWith('.log')) return statSync(file).size;
  return readFileSync(file).findLastIndex((byte) => byte !== 0) + 1;
}

/** Without SQLite's write-ahead log, which is reused, but with the pages that wait in it. */
function witnessMB({ data }) {
  const filesIn = (folder) =>
    readdirSync(join(data, folder)).map((name) => join(data, folder, name));
  let bytes = filesIn('log').reduce((sum, file) => sum + usedBytes(file), 0);
  for (const file of filesIn('catalog').filter((name) => name.endsWith('.sqlite'))) {
    const db = new DatabaseSync(file, { readOnly: true });
    bytes += db
      .prepare('SELECT page_count * page_size AS n FROM pragma_page_count, pragma_page_size')
      .get().n;
    db.close();
  }
  return bytes / 1e6;
}

const residentMB = (pid) =>
  Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1]) * 1.024e-3;

const indexProcessOf = (pid) =>
  readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8')
    .trim()
    .split(' ')
    .find((child) => readFileSync(`/proc/${child}/cmdline`, 'utf8').includes('index-process'));

export async function run({ count = '1000', say }) {
  const steps = Math.ceil(Number(count) / stepMB);
  const env = { BELLWETHER_INDEX_EMBEDDER: 'none' };
  const cluster = await createCluster({ names: ['master-1', 'witness-1'], env });
  try {
    cluster.startAll();
    await cluster.leader();
    const master = cluster.node('master-1');
    const witness = cluster.node('witness-1');
    const authorization = `Bearer ${cluster.token('master-1')}`;
    async function call(path, how = {}) {
      const response = await fetchAsOwner(master.url + path, how);
      if (!response.ok) throw new Error(`${path}: ${await response.text()}`);
      return response.json();
    }
    const search = (q) => call(`/v1/search?mode=text&q=${q}`);
    const wait = (what, holds) =>
      until(what, async () => (await holds()) || null, { deadlineMs: 600_000 });
    const emptyMB = witnessMB(witness);
    const rows = [];
    let seconds = 0;
    let ok = true;
    for (let step = 1; step <= steps; step++) {
      const headers = { authorization, 'content-type': 'application/x-tar' };
      const how = { method: 'POST', headers, body: folderOf(step), duplex: 'half' };
      const beganMs = performance.now();
      await call(`/v1/content?name=${step}&min=1&max=1`, how);
      await wait('all files', async () => {
        const { indexing } = await call('/status');
        return indexing.pending === 0 && indexing.indexed === step * filesPerStep;
      });
      await wait('the index', async () => (await search('x')).notice === null);
      seconds += (performance.now() - beganMs) / 1000;
      say(`${step * stepMB} MB are searchable after ${Math.round(seconds)} s`);
      if (![1, 3, steps].includes(step)) continue;
      const times = [];
      for (let n = 0; n < queries; n++) {
        const q = Array.from({ length: 1 + (n % 3) }, () => wordFrom(queryRankMin)).join('+');
        const askedMs = performance.now();
        await search(q);
        times.push(performance.now() - askedMs);
      }
      const grownMB = (witnessMB(witness) - emptyMB) / step;
      const { totals } = await call('/v1/indexing');
      ok &&= grownMB < witnessMBMax && median(times) < queryMsMax;
      const at = (what, unit, ours, digits) =>
        row({ what: `${step * stepMB} MB: ${what}`, unit, ours, digits });
      rows.push(
        at('added and indexed', 's', seconds),
        at("a witness's log and catalog", 'MB per 100 MB', grownMB, 2),
        at('the search index', 'MB', totals.bytes / 1e6, 0),
        at('memory of the agent', 'MB', residentMB(master.pid()), 0),
        at('memory of its index process', 'MB', residentMB(indexProcessOf(master.pid())), 0),
        at('a query', 'ms, median', median(times)),
        at('a query', 'ms, 95th percentile', quantile(times, 0.95)),
      );
      say(JSON.stringify(rows.slice(-7).map(({ ours }) => ours)));
    }
    const size = `Files of ${fileBytes / 1000} kB, in one pin for each ${stepMB} MB`;
    return { rows, ok, profileText: `${size}. ${ok ? 'All' : 'Not all'} targets are met.` };
  } finally {
    await cluster.stop();
  }
}
