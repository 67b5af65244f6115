// A test collection in the BEIR layout (corpus.jsonl, queries.jsonl and qrels.tsv), and the quality
// of the answers to its queries.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { median } from '../harness/figures.mjs';

const linesOf = (file) => readFileSync(file, 'utf8').trim().split('\n');

/** Each document becomes a file. A query's `gains` are by the names of the files. */
export function readCollection(folder) {
  if (folder === undefined) throw new Error('name the test collection: --corpus FOLDER');
  const read = (name) => linesOf(join(folder, `${name}.jsonl`)).map((line) => JSON.parse(line));
  const judgments = linesOf(join(folder, 'qrels.tsv')).map((line) => line.split('\t'));
  const judgmentsOf = Map.groupBy(judgments.slice(1), ([query]) => query);
  return {
    documents: read('corpus').map(({ id, title, text }) => ({
      name: `${id}.txt`,
      title,
      content: `${title}\n\n${text}\n`,
    })),
    queries: read('queries').map(({ id, text }) => ({
      text,
      gains: new Map(judgmentsOf.get(id)?.map(([, file, gain]) => [`${file}.txt`, Number(gain)])),
    })),
  };
}

/** As trec_eval's ndcg_cut_10, with the judgment as the gain. */
function ndcgOf(ranked, gains) {
  const dcg = (list) =>
    list.slice(0, 10).reduce((sum, gain, i) => sum + gain / Math.log2(i + 2), 0);
  const ideal = dcg([...gains.values()].sort((a, b) => b - a));
  return ideal === 0 ? 0 : dcg(ranked.map((name) => gains.get(name) ?? 0)) / ideal;
}

/** The mean nDCG@10 and the median time of `search(text)`, which must answer in this mode. */
export async function measure(queries, mode, search) {
  const times = [];
  let sum = 0;
  for (const { text, gains } of queries) {
    const begunMs = performance.now();
    const answer = await search(text);
    times.push(performance.now() - begunMs);
    if (answer.mode !== mode) throw new Error(answer.notice ?? `searched in mode ${answer.mode}`);
    sum += ndcgOf(
      answer.hits.map(({ name }) => name),
      gains,
    );
  }
  return { ndcg: sum / queries.length, ms: median(times) };
}
