/** Writes and removes the rows that keep every name under which some content was added. */

import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { isPackPin, temporaryName } from '#base/wire/files/pin-kind.ts';
import { addedAgainRows, addedNameId, addedNameRows } from '#cluster/catalog/pins/added-names.ts';
import { belongsToHolders, type Holds } from '#cluster/catalog/pins/holds.ts';
import { commit } from '#cluster/replica/commit.ts';
import { localRead, type PinDeps, plainWrite } from './api.ts';
import { proposerOf } from './changes.ts';
import { catchUpWithLeader } from './listing.ts';

/**
 * The rows for an add that renames its pin. The new name gets one too, because another add may be
 * renaming the pin at this moment. So the rows need no condition.
 */
export function keepNames(holds: Holds, added: string): SimpleCommand[] {
  const { pin } = holds;
  if (pin === null || pin.name === added) return [];
  const wasGiven = !belongsToHolders(holds) && pin.name !== temporaryName && !isPackPin(pin);
  const names = (wasGiven ? [pin.name, added] : [added]).filter(Boolean);
  return names.map((name) => addedNameRows.put(addedNameId(pin, name), { name }));
}

/** The row that makes an existing pin the newest of its name again, if another one is that now. */
export async function dateAgain(
  deps: PinDeps,
  { pin }: Holds,
  name = '',
): Promise<SimpleCommand[]> {
  if (pin === null || name === '') return [];
  await catchUpWithLeader(deps);
  const newest = { name, sort: 'date', descending: true, limit: 1 } as const;
  const [latest] = (await deps.query('pins.sorted', newest, localRead)).value.pins;
  if (latest === undefined || latest.cid === pin.cid) return [];
  return [addedAgainRows.put(addedNameId(pin, name), {})];
}

/** The leader's round. No listing shows these rows meanwhile. */
export async function removeOrphanedNames(deps: PinDeps): Promise<void> {
  if (!deps.leader().acting) return;
  const commands: SimpleCommand[] = [];
  for (const again of [false, true]) {
    const { value: ids } = await deps.query('addedNames.orphaned', { again }, localRead);
    commands.push(...ids.map((id) => (again ? addedAgainRows : addedNameRows).remove(id)));
  }
  await commit(proposerOf(deps, plainWrite), async () => ({ commands, result: () => undefined }));
}
