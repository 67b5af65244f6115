// Retrieval quality and indexing time on a test collection in the BEIR layout: corpus.jsonl,
// queries.jsonl and qrels.tsv. Each document is added as a file with its own pin, and the queries
// go to a leecher's HTTP port.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { pageOf, until } from '../src/cli/demo/wait.ts';
import { startFive } from './cluster.mjs';
import { median, row } from './figures.mjs';

export const indexes = true;

const ndcgMin = { text: 0.35, semantic: 0.36, hybrid: 0.43 };
const textSecondsMax = 15;
const clients = 8;

const linesOf = (file) => readFileSync(file, 'utf8').trim().split('\n');

/** As trec_eval's ndcg_cut_10, with the judgment as the gain. */
function ndcg(ranked, gains) {
  const dcg = (list) =>
    list.slice(0, 10).reduce((sum, gain, i) => sum + gain / Math.log2(i + 2), 0);
  const ideal = dcg([...gains.values()].sort((a, b) => b - a));
  return ideal === 0 ? 0 : dcg(ranked.map((id) => gains.get(id) ?? 0)) / ideal;
}

async function addAll(node, documents) {
  const rest = documents.values();
  const addRest = async () => {
    for (const { id, title, text } of rest) {
      const body = Readable.from([Buffer.from(`${title}\n\n${text}\n`)]);
      const stream = { type: 'application/octet-stream', body };
      await node.client().call('POST', '/v1/content', { query: { name: `${id}.txt` }, stream });
    }
  };
  await Promise.all(Array.from({ length: clients }, addRest));
}

export async function run({ corpus, say }) {
  if (corpus === undefined) throw new Error('name the test collection: --corpus FOLDER');
  const [documents, queries] = ['corpus', 'queries'].map((name) =>
    linesOf(join(corpus, `${name}.jsonl`)).map((line) => JSON.parse(line)),
  );
  const judgments = linesOf(join(corpus, 'qrels.tsv')).map((line) => line.split('\t'));
  const gainsOf = Map.groupBy(judgments.slice(1), ([query]) => query);
  const { cluster, leader, end } = await startFive(say);
  try {
    const leecher = cluster.node('leecher-1');
    const search = (query) => leecher.client().call('GET', '/v1/search', { query });
    const indexing = async () => (await pageOf(leecher))?.indexing;
    const { term } = (await pageOf(leader)).election;
    const beganMs = performance.now();
    await addAll(leader, documents);
    const addedMs = performance.now();
    const distinct = new Set(documents.map(({ title, text }) => `${title}\n\n${text}`)).size;
    await until('all text', 300_000, async () => (await indexing())?.indexed === distinct || null);
    await search({ q: documents.at(-1).title, mode: 'text' });
    const textSeconds = (performance.now() - addedMs) / 1000;
    await until('all embeddings', 900_000, async () => (await indexing())?.pending === 0 || null);
    const allSeconds = (performance.now() - addedMs) / 1000;
    const elections = (await pageOf(leader)).election.term - term;
    const rows = [
      row({ what: 'all adds', unit: 's', ours: (addedMs - beganMs) / 1000 }),
      row({ what: 'text searchable after the last add', unit: 's', ours: textSeconds }),
      row({ what: 'embeddings done after the last add', unit: 's', ours: allSeconds }),
      row({ what: 'elections meanwhile', unit: 'count', ours: elections }),
    ];
    let ok = textSeconds <= textSecondsMax && elections === 0;
    for (const [mode, least] of Object.entries(ndcgMin)) {
      const [scores, times] = [[], []];
      for (const { id, text } of queries) {
        const begunMs = performance.now();
        const answer = await search({ q: text, mode, limit: 10 });
        times.push(performance.now() - begunMs);
        if (answer.mode !== mode) throw new Error(answer.notice);
        const gains = new Map(
          gainsOf.get(id)?.map(([, document, gain]) => [document, Number(gain)]),
        );
        scores.push(
          ndcg(
            answer.hits.map(({ name }) => name.replace(/\.txt$/, '')),
            gains,
          ),
        );
      }
      const mean = scores.reduce((sum, score) => sum + score) / scores.length;
      ok &&= mean >= least;
      rows.push(
        row({ what: `${mode}: nDCG@10`, unit: 'mean', ours: mean, digits: 3 }),
        row({ what: `${mode}: a query`, unit: 'ms, median', ours: median(times) }),
      );
    }
    const { totals } = await leecher.client().call('GET', '/v1/indexing');
    const chunks = totals.collections[0].vectors;
    const size = `${documents.length} documents in ${chunks} chunks, ${queries.length} queries`;
    return { rows, ok, profileText: `${size}. ${ok ? 'All' : 'Not all'} targets are met.` };
  } finally {
    await end();
  }
}
