/** Makes the edits that are under way choose their holders again, after a stop was reserved. */
import type { LogIndex, Ms } from '../base/brand.ts';
import { fenceOfAll } from '../catalog/edit-rows.ts';
import type { Node } from '../node/node.ts';
import { appliedOf } from '../node/replica/commit.ts';
import { stateVersionOf } from '../wire/configuration.ts';
import { isRecorded } from '../wire/features.ts';

const timeoutMs: Ms = 2000;

/** Runs on the leader. Resolves with whether any name has moved after that entry. */
export async function fenceEdits(
  { directory, replica, stores }: Pick<Node, 'directory' | 'replica' | 'stores'>,
  afterIndex: LogIndex,
): Promise<boolean> {
  if (!isRecorded(stateVersionOf(directory.configuration()), 'name-allocations')) return false;
  appliedOf(await replica.proposer.propose(fenceOfAll, { idempotency: null, timeoutMs }));
  const since = { afterIndex, afterMs: Number.MAX_SAFE_INTEGER, also: [] };
  return (await stores.catalog.query('names.busy', since)).value.length > 0;
}
