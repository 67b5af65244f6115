/**
 * Planted bugs: small source edits that each break one rule. They are applied while the simulator
 * is bundled and never exist in the product. Each must be caught within 500 seeds or by a directed
 * scenario, which shows that the checks work. Every `find` text must occur exactly once, so that a
 * source change that invalidates a bug is noticed.
 */

import { atomicityBugs } from './durability.ts';
import { identityBugs } from './identity.ts';
import { leadershipBugs } from './leadership.ts';
import { lockBugs } from './locks.ts';
import { operationBugs } from './operations.ts';
import type { PlantedBug } from './planted-bug.ts';
import { predictionBugs } from './predictions.ts';
import { replicationBugs } from './replication.ts';

export const plantedBugs: readonly PlantedBug[] = [
  ...leadershipBugs,
  ...atomicityBugs,
  ...operationBugs,
  ...identityBugs,
  ...predictionBugs,
  ...lockBugs,
  ...replicationBugs,
];

/** `text` with the edits of `bug` for `file`; throws when one does not match exactly once. */
export function plant(bug: PlantedBug, file: string, text: string): string {
  let changed = text;
  for (const edit of bug.edits) {
    if (edit.file !== file) continue;
    const matches = changed.split(edit.find).length - 1;
    if (matches !== 1)
      throw new Error(
        `planted bug ${bug.name}: ${matches} places in src/${file} match, not one:\n${edit.find}`,
      );
    changed = changed.replace(edit.find, () => edit.replace);
  }
  return changed;
}
