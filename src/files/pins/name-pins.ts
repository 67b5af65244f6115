/**
 * Lets `pin rm @NAME` undo a `pin add @NAME` that has set the name's copies, although the name has
 * moved between the two (cluster/catalog/names/name-pins.ts).
 */
import type { CidText } from '#base/brand.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { namePinRows } from '#cluster/catalog/names/name-pins.ts';
import { belongsToHolders, type Holds } from '#cluster/catalog/pins/holds.ts';
import type { PinPut } from '#cluster/catalog/pins/pin-request.ts';
import { type CatalogReader, localRead } from './api.ts';

const isUsers = (holds: Holds | undefined): boolean =>
  holds !== undefined && holds.pin !== null && !belongsToHolders(holds);

const rowOf = async (deps: CatalogReader, name: string) =>
  namePinRows.read((await deps.query('index.get', namePinRows.at(name), localRead)).value);

/** The recorded CID, unless its pin has been changed or given up since. */
async function recordedCidOf(deps: CatalogReader, name: string): Promise<CidText | null> {
  const row = await rowOf(deps, name);
  if (row === null) return null;
  const { value: record } = await deps.query('names.get', { name }, localRead);
  // Release 0.6 leaves the row behind when it removes a name.
  if (row.version < (record?.settings.sinceIndex ?? 0)) return null;
  const [holds] = (await deps.query('holds.get', { cids: [row.value.cid] }, localRead)).value;
  return isUsers(holds) && holds?.pin?.version === row.version ? row.value.cid : null;
}

/** A pin that was the user's before, or that gets a name or labels, is wanted for its own sake. */
export async function recordNamePin(
  deps: CatalogReader,
  name: string,
  { cid, keeps = [] }: PinPut,
  holds: Holds,
): Promise<SimpleCommand[]> {
  if (!keeps.includes('name') || !keeps.includes('labels')) return [];
  if (isUsers(holds) && (await recordedCidOf(deps, name)) !== cid) return [];
  return [namePinRows.put(name, { cid })];
}

/** The pin that `pin rm @NAME` removes. `current` comes first if it is a user's pin. */
export async function unpinnedCidOf(
  deps: CatalogReader,
  name: string,
  current: CidText,
): Promise<CidText> {
  const recorded = await recordedCidOf(deps, name);
  if (recorded === null) return current;
  const [holds] = (await deps.query('holds.get', { cids: [current] }, localRead)).value;
  return isUsers(holds) ? current : recorded;
}

/** The commands for the removal of the name. The pin stays the user's. */
export async function forgetNamePin(deps: CatalogReader, name: string): Promise<SimpleCommand[]> {
  const row = await rowOf(deps, name);
  return row === null ? [] : [namePinRows.remove(name, row.version)];
}
