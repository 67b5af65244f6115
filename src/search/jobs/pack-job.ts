/**
 * Moves the derived rows of a pin from the log into packs, without reading or embedding anything.
 * One entry adds a pack and removes its rows, so the job needs no cursor.
 */
import type { PackedKind } from '../../wire/reserved-keys.ts';
import {
  charactersOf,
  divide,
  type PackedRow,
  packCharactersMin,
  packedKindOf,
  packRowsMax,
} from '../plan/packs.ts';
import { putRow, removeRow } from '../plan/rows.ts';
import type { JobLog } from './job-log.ts';
import type { WritePack } from './packing-log.ts';
import { removePacks } from './pin-packs.ts';
import type { RowReader } from './row-reader.ts';

const pageRows = packRowsMax / 6;

export async function runPackJob(
  reader: RowReader,
  log: JobLog,
  writePack: WritePack,
): Promise<void> {
  const { cid } = log;
  const below = `${cid}/`;

  async function move(rows: readonly PackedRow[]): Promise<void> {
    const removals = rows.map(({ key }) => removeRow(packedKindOf(key) as PackedKind, key));
    await log.commit([await writePack(rows), ...removals]);
  }

  async function moveAll(kinds: readonly PackedKind[]): Promise<void> {
    let rest: PackedRow[] = [];
    let hasMoved = false;
    for (const kind of kinds) {
      let after: string | null = null;
      do {
        const page: { entries: PackedRow[]; next: string | null } = await reader.list(kind, {
          below,
          after,
          limit: pageRows,
        });
        const packs = divide([...rest, ...page.entries]);
        rest = packs.pop() ?? [];
        for (const rows of packs) await move(rows);
        hasMoved ||= packs.length > 0;
        after = page.next;
      } while (after !== null);
    }
    const characters = rest.reduce((sum, row) => sum + charactersOf(row), 0);
    if (hasMoved || characters >= packCharactersMin) await move(rest);
  }

  await removePacks(reader, log, () => false);
  await moveAll(['file', 'text', 'edge']);
  // A vector job that is still to come compares the vectors in the log, and replaces some.
  const [embed] = await reader.rows('embed', [cid]);
  if (!embed) await moveAll(['vector']);
  const isPacked = !embed || (await reader.keys('vector', { below, limit: 1 })).keys.length === 0;
  const [marker] = await reader.rows('pin', [cid]);
  await log.finish(...(marker ? [putRow('pin', cid, { ...marker.value, isPacked })] : []));
}
