/** Compares two pins, whose blocks may be on other nodes. */

import type { CidText } from '../../base/brand.ts';
import { cidText, inlineBytes, parseCid } from '../../content/formats/cid-text.ts';
import { createPace } from '../../content/formats/pace.ts';
import { type Difference, differences, type Tree } from '../../content/formats/tree-diff.ts';
import type { Agent } from '../../http/agent.ts';

/** The first `limit` differences between two pins. */
export async function comparePins(
  agent: Pick<Agent, 'block'>,
  { from, to, limit }: { readonly from: CidText; readonly to: CidText; readonly limit: number },
  signal: AbortSignal,
): Promise<{ changes: Difference[]; truncated: boolean }> {
  const pace = createPace(signal);
  const treeOf = (root: CidText): Tree => ({
    root: parseCid(root, 'cid'),
    load: async (cid) => {
      await pace();
      return inlineBytes(cid) ?? agent.block({ cid: cidText(cid), root });
    },
  });
  const changes: Difference[] = [];
  for await (const change of differences(treeOf(from), treeOf(to))) {
    if (changes.length === limit) return { changes, truncated: true };
    changes.push(change);
  }
  return { changes, truncated: false };
}
