/** Asks each node which pins stay behind in its kubo, and puts the answers into words. */

import type { Client, KuboLeftovers } from '#api/client/index.ts';
import { errorText } from '#base/error.ts';
import { plural } from '#base/words.ts';
import { clean } from '../table.ts';
import { wrapText } from '../terminal.ts';

export type NodeLeftovers = { readonly node: string } & (
  | KuboLeftovers
  | { readonly error: string }
);

/** Leaves out the nodes that store in no kubo. */
export async function leftoversOf(client: Client, nodes: readonly string[]) {
  const all: NodeLeftovers[] = [];
  for (const node of nodes)
    try {
      const found = await client.listKuboLeftovers({ name: node });
      if (found.hasKubo) all.push({ node, ...found });
    } catch (thrown) {
      all.push({ node, error: errorText(thrown) });
    }
  return all;
}

function nodeText(found: NodeLeftovers): string {
  const kubo = `The kubo of ${found.node}`;
  if ('error' in found)
    return wrapText(`${kubo} was not examined: ${clean(found.error)}. Repeat this later.\n`);
  const { named, unnamed, pins } = found;
  if (named + unnamed === 0) return `${kubo} has only our pins.\n`;
  const lines = pins.map(
    ({ cid, isInPinset }) => `  ${clean(cid)}: ${isInPinset ? 'also' : 'not'} in the pinset\n`,
  );
  const more = unnamed > pins.length ? `  and ${unnamed - pins.length} more\n` : '';
  const counts = `${plural(named, 'named pin')} of yours, and ${unnamed} without a name`;
  return `${kubo} keeps ${counts}${unnamed === 0 ? '.' : ':'}\n${lines.join('')}${more}`;
}

const advice =
  'A pin without a name is yours, or ipfs-cluster has left it behind. It takes space until you ' +
  'remove it with ipfs pin rm, which harms no copy of a pin in the pinset.\n';

export function leftoversText(all: readonly NodeLeftovers[]): string {
  const hasUnnamed = all.some((found) => 'unnamed' in found && found.unnamed > 0);
  return all.map(nodeText).join('') + (hasUnnamed ? wrapText(advice) : '');
}
