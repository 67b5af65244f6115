/**
 * Keeps concurrent requests from passing a limit on the number of rows together. A request reads
 * the limit's fence before it counts, and writes the fence with its new row. So the catalog refuses
 * it if another row was added since the count. Far below the limit the fence is left alone, and
 * requests do not collide. Release 0.7 ignores these rows.
 */
import { z } from 'zod';
import type { LogIndex } from '#base/brand.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import { reservedPrefix } from '#base/wire/reserved-keys.ts';
import { defineRow } from '#base/wire/row.ts';

/** The free places below which a new row takes the fence. Fewer requests are under way at once. */
const nearPlaces = 128;

export type Limited = 'api-tokens' | 'names' | 'public-pins' | 'shares' | 'uploads';

const fenceRows = defineRow(`${reservedPrefix}limit-fence/`, z.object({}));

/** The arguments of `index.get`. */
export const limitFenceAt = (kind: Limited) => fenceRows.at(kind);

export const isNearLimit = (free: number): boolean => free <= nearPlaces;

/** The commands that go with a new row. `fence` is the row that was read before `free`. */
export const passLimitFence = (
  kind: Limited,
  fence: { readonly version: LogIndex } | null,
  free: number,
): SimpleCommand[] => (isNearLimit(free) ? [fenceRows.put(kind, {}, fence?.version ?? 0)] : []);
