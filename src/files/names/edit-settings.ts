/** Reads the settings of a name for the answer to an edit. Only some APIs need them. */
import { present } from '#base/assert.ts';
import { createBatcher } from '#base/system/batcher.ts';
import type { Made } from '#cluster/catalog/names/edit-rows.ts';
import { settingsDefault } from '#cluster/catalog/names/names.ts';
import { localRead } from '../pins/api.ts';
import type { NameDeps } from './api.ts';
import type { Moved } from './changes.ts';

/** Adds the name's settings to an edit's result. The edits of one batch share the read. */
export function createSettingsReader(
  deps: NameDeps,
): (made: Made & { readonly name: string }) => Promise<Moved> {
  return createBatcher<Made & { readonly name: string }, Moved>({
    run: async (batch) => {
      const groups = Map.groupBy(batch, ({ item }) => `${item.name} ${item.version} ${item.moved}`);
      for (const waiting of groups.values()) {
        const { name, ...made } = present(waiting[0], 'an edit').item;
        // The edits are committed even if this read fails.
        const read = await deps.query('names.get', { name }, localRead).catch(() => null);
        const moved = { ...made, settings: read?.value?.settings ?? settingsDefault };
        for (const { resolve } of waiting) resolve(moved);
      }
    },
  });
}
