/** The demo's search: it asks the leecher about the files that were added. */
import { plural } from '../../base/words.ts';
import { hitsText } from '../commands/search.ts';
import type { Part } from './content.ts';
import type { LocalCluster } from './local-cluster.ts';
import { until } from './wait.ts';

/** Embeddings may take longer. The demo goes on without them. */
const waitMsMax = 30_000;

/** A question for the manual. For other files, the words in the name of the first one. */
export function demoWords(parts: readonly Part[], isManual: boolean): string {
  if (isManual) return 'what happens when the leader dies';
  const [first] = parts;
  const file = first?.tree.items.find(({ type }) => type === 'file')?.path || first?.name || '';
  const words = file.replace(/\.\w+$/, '').match(/[\p{L}\p{N}]+/gu);
  return words?.slice(-4).join(' ') ?? 'file';
}

export async function searchText(cluster: LocalCluster, words: string): Promise<string> {
  const node = cluster.node('leecher-1');
  const indexing = async (asked = node) => (await asked.client().getStatus()).indexing;
  const isSettled = async (): Promise<true | null> => {
    const { pending, indexed } = await indexing();
    const all = await Promise.all(cluster.living().map((each) => indexing(each)));
    // Without a model, the embeddings stay pending.
    const lacksModel = all.some(({ embedder }) => embedder.state === 'unavailable');
    return indexed > 0 && (pending === 0 || lacksModel) ? true : null;
  };
  await until('the index', waitMsMax, isSettled, 250).catch(() => undefined);
  const { hits, notice } = await node.client().searchFiles({ q: words, limit: 3 });
  const { pending } = await indexing();
  const notes = [notice, pending > 0 && `still indexing ${plural(pending, 'pin')}`].filter(Boolean);
  const note = notes.length === 0 ? '' : `(${notes.join('; ')})\n`;
  return `Search for "${words}", answered by ${node.name}:\n\n${hitsText(hits)}${note}`;
}
