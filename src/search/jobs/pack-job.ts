/**
 * Moves the derived rows of a pin from the log into packs, without reading or embedding anything.
 * One entry adds a pack and removes its rows, so the job needs no cursor.
 */

import { pagesOf } from '#base/system/pages.ts';
import type { PackedKind } from '#base/wire/reserved-keys.ts';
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
    let unmoved: PackedRow[] = [];
    let hasMoved = false;
    for (const kind of kinds) {
      const pages = pagesOf((after) => reader.list(kind, { below, after, limit: pageRows }));
      for await (const page of pages) {
        const packs = divide([...unmoved, ...page.entries]);
        unmoved = packs.pop() ?? [];
        for (const rows of packs) await move(rows);
        hasMoved ||= packs.length > 0;
      }
    }
    const characters = unmoved.reduce((sum, row) => sum + charactersOf(row), 0);
    if (hasMoved || characters >= packCharactersMin) await move(unmoved);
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
