// Retrieval quality and indexing time on a test collection. Each document is added as a file with
// its own pin, and the queries go to a leecher's HTTP port.
import { pageOf, until } from '#cli/demo/wait.ts';
import { startFive } from '../harness/cluster.mjs';
import { row } from '../harness/figures.mjs';
import { measure, readCollection } from './collection.mjs';

export const indexes = true;

const ndcgMin = { text: 0.35, semantic: 0.36, hybrid: 0.43 };
const textSecondsMax = 15;
const clients = 8;

async function addAll(node, documents) {
  const rest = documents.values();
  const addRest = async () => {
    for (const { name, content } of rest) {
      await node.client().addContent({ name, body: Buffer.from(content) });
    }
  };
  await Promise.all(Array.from({ length: clients }, addRest));
}

export async function run({ corpus, say }) {
  const { documents, queries } = readCollection(corpus);
  const { cluster, leader, end } = await startFive(say);
  try {
    const leecher = cluster.node('leecher-1');
    const search = (query) => leecher.client().searchFiles(query);
    const indexing = async () => (await pageOf(leecher))?.indexing;
    const { term } = (await pageOf(leader)).election;
    const beganMs = performance.now();
    await addAll(leader, documents);
    const addedMs = performance.now();
    const distinct = new Set(documents.map(({ content }) => content)).size;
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
      const { ndcg, ms } = await measure(queries, mode, (q) => search({ q, mode, limit: 10 }));
      ok &&= ndcg >= least;
      rows.push(
        row({ what: `${mode}: nDCG@10`, unit: 'mean', ours: ndcg, digits: 3 }),
        row({ what: `${mode}: a query`, unit: 'ms, median', ours: ms }),
      );
    }
    const { totals } = await leecher.client().getIndexing();
    const chunks = totals.collections[0].vectors;
    const size = `${documents.length} documents in ${chunks} chunks, ${queries.length} queries`;
    return { rows, ok, profileText: `${size}. ${ok ? 'All' : 'Not all'} targets are met.` };
  } finally {
    await end();
  }
}
