/** Tells whether a content folder holds nothing, without opening it as a store. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { openDatabase } from '#base/system/sqlite.ts';

/** Returns false if in doubt. Opening the store then mends the table, or reports the cause. */
export function isEmptyStore(dir: string): boolean {
  const path = join(dir, 'content.sqlite');
  if (!existsSync(path)) return !existsSync(join(dir, 'blocks'));
  try {
    using table = openDatabase(path, { readOnly: true });
    return !table.prepare('SELECT 1 FROM pins UNION ALL SELECT 1 FROM blocks LIMIT 1').get();
  } catch {
    return false;
  }
}
