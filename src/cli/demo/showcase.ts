/** The search that the demo shows, asked once the index can answer it. */

import type { FileHits } from '#api/client/index.ts';
import { plural } from '#base/words.ts';
import { clean } from '../table.ts';
import { linesWithin, shortenMiddle, wrapText } from '../terminal.ts';
import type { DemoPart } from './content.ts';
import type { Stage } from './harness.ts';

export const manualQuestion = 'recovery from a lost machine';
const hitsShown = 2;
const lineColumns = 79;
const nameColumnsMax = 48;

/** The words in the name of the first file. */
export function searchWordsOf([first]: readonly DemoPart[]): string {
  const file = first?.tree.items.find(({ type }) => type === 'file')?.path || first?.name || '';
  const words = file.replace(/\.\w+$/, '').match(/[\p{L}\p{N}]+/gu);
  return words?.slice(-4).join(' ') ?? 'file';
}

/**
 * The manual is searched when its embeddings are done, or cannot be made. A user's files may take
 * hours, so for them the first hit is enough.
 */
export function searchWhenReady(
  { cluster, waitFor }: Stage,
  { words, node, areOwn, files }: { words: string; node: string; areOwn: boolean; files: number },
): Promise<FileHits> {
  let detail = 'reading the files';
  const step = { name: 'indexing', detail: () => detail, everyMs: 500 };
  return waitFor(step, async () => {
    const client = cluster.node(node).client();
    const { pending, indexed, waiting, totals } = await client.getIndexing({ limit: 1 });
    const all = await Promise.all(cluster.living().map((each) => each.client().getStatus()));
    const states = all.map(({ indexing }) => indexing.embedder.state);
    const vectors = totals?.collections.reduce((sum, one) => sum + one.vectors, 0) ?? 0;
    const isLoading = vectors === 0 && states.includes('loading');
    detail = isLoading
      ? 'loading the embedding model, 23 MB on the first run'
      : `${indexed} of ${plural(files, 'file')} read, ${plural(vectors, 'passage')} embedded`;
    // Without a model or room on the disk, pins stay pending.
    const isStuck = waiting !== null || (indexed > 0 && states.includes('unavailable'));
    if (pending > 0 && !isStuck && !areOwn) return null;
    const answer = await client.searchFiles({ q: words, limit: hitsShown });
    const isEnough = isStuck || (areOwn && answer.hits.length > 0);
    return answer.incomplete && !isEnough ? null : answer;
  });
}

export function foundText(words: string, { hits, notice }: FileHits): string {
  const lines = hits.map(({ name, path, snippet }) => {
    const file = shortenMiddle(clean(path || name), nameColumnsMax);
    const line = `${file}: ${clean(snippet.replace(/\s+/g, ' '))}`;
    // Whole words are dropped from the end, since a cut in the middle garbles a sentence.
    const [head = '', ...rest] = linesWithin(line, lineColumns - 3);
    return `  ${shortenMiddle(head, lineColumns - 3)}${rest.length > 0 ? '…' : ''}\n`;
  });
  const note = notice === null ? '' : wrapText(`  (${clean(notice)})\n`);
  return `A search for "${clean(words)}" finds:\n${lines.join('') || '  nothing\n'}${note}`;
}
