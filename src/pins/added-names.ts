/** Writes and removes the rows that keep every name under which some content was added. */
import { hash } from 'node:crypto';
import { addedNameRows } from '../catalog/added-names.ts';
import { belongsToHolders, type Holds } from '../catalog/holds.ts';
import { commit } from '../node/replica/commit.ts';
import type { SimpleCommand } from '../wire/command.ts';
import { isPackPin, temporaryName } from '../wire/pin-kind.ts';
import { localRead, type PinDeps, plainWrite } from './api.ts';
import { proposerOf } from './changes.ts';

/**
 * The rows for an add that renames its pin. The new name gets one too, because another add may be
 * renaming the pin at this moment. So the rows need no condition.
 */
export function keepNames(holds: Holds, added: string): SimpleCommand[] {
  const { pin } = holds;
  if (pin === null || pin.name === added) return [];
  const wasGiven = !belongsToHolders(holds) && pin.name !== temporaryName && !isPackPin(pin);
  const names = (wasGiven ? [pin.name, added] : [added]).filter(Boolean);
  return names.map((name) => {
    const id = `${pin.cid}-${pin.createdIndex}-${hash('sha256', name).slice(0, 32)}`;
    return addedNameRows.put(id, { name });
  });
}

/** The leader's round. No listing shows these rows meanwhile. */
export async function removeOrphanedNames(deps: PinDeps): Promise<void> {
  if (!deps.leader().acting) return;
  const { value: ids } = await deps.query('addedNames.orphaned', {}, localRead);
  const commands = ids.map((id) => addedNameRows.remove(id));
  await commit(proposerOf(deps, plainWrite), async () => ({ commands, result: () => undefined }));
}
