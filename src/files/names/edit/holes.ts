/**
 * The *holes* of a name are its files and folders that no running node has whole. A new state may
 * inherit them, so that a lost block costs its file and not the name. A holder that lacks only the
 * holes counts for the edit. It does not count as a complete copy, so nothing is deleted and no
 * node leaves because of it.
 */
import type { CidText, Ms } from '#base/brand.ts';
import type { Edit } from '#base/wire/files/edit-message.ts';
import type { EditBase } from '#cluster/catalog/names/query-edits.ts';
import type { Procedure } from '#replication/machine/runtime.ts';
import type { EditContext } from './api.ts';

const searchMs: Ms = 5000;

/** What an edit writes must be stored, even if the name has lost the same content. */
export function inheritedHoles(holes: readonly CidText[], edits: readonly Edit[]): CidText[] {
  if (holes.length === 0) return [];
  const puts = edits.flatMap(({ changes }) => changes.filter((change) => change.type === 'put'));
  const written = new Set(
    [...puts, ...edits.flatMap(({ blocks }) => blocks)].map(({ cid }) => cid),
  );
  return holes.filter((hole) => !written.has(hole));
}

export function* findHoles(context: EditContext, { pin }: EditBase): Procedure<readonly CidText[]> {
  if (pin === null) return [];
  return yield* context.runtime.call('tree.holes', { cid: pin.cid, timeoutMs: searchMs });
}
