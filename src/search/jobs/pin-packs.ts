/** What a job does with the packs of its pin: it lists, writes and removes them. */
import type { CidText } from '#base/brand.ts';
import { pagesOf } from '#base/system/pages.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import type { PackStore } from '../packs/pack-store.ts';
import { charactersOf, packIn, packNameOf, summaryOf } from '../plan/packs.ts';
import { putRow, type Row, removeRow } from '../plan/rows.ts';
import { rowsBelow } from './file-rows.ts';
import type { JobLog } from './job-log.ts';
import type { WritePack } from './packing-log.ts';
import type { RowReader } from './row-reader.ts';

export const packsOf = (reader: RowReader, source: CidText): Promise<Row<'pack'>[]> =>
  rowsBelow(reader, 'pack', `${source}/`);

/** Queues the pin unless it is queued. That packs its rows in the log, or removes them with it. */
export async function packRequest(reader: RowReader, source: CidText): Promise<SimpleCommand[]> {
  const [queued] = await reader.rows('queue', [source]);
  return queued ? [] : [putRow('queue', source, {}, 0)];
}

/** The command fails if a job has stored the pack again since it was read. */
export const unpinPack = ({ cid, version }: Pick<PinRecord, 'cid' | 'version'>): SimpleCommand => ({
  type: 'pin.rm',
  cid,
  expectedVersion: version,
});

/**
 * Removes the chosen packs, and the pins that an interrupted job left without a row. It commits at
 * once, because the job may go on to store the same packs.
 */
export async function removePacks(
  reader: RowReader,
  log: JobLog,
  isRemoved: (pack: Row<'pack'>) => boolean,
): Promise<void> {
  const kept = new Set<CidText>();
  for (const row of await packsOf(reader, log.cid))
    if (isRemoved(row)) await log.add(removeRow('pack', row.key));
    else kept.add(packIn(row.key));
  const name = packNameOf(log.cid);
  const pages = pagesOf((after) => reader.query('pins.packs', { name, after, limit: 400 }));
  for await (const page of pages)
    for (const pin of page.pins) if (!kept.has(pin.cid)) await log.add(unpinPack(pin));
  await log.flush();
}

/** `withRoom` runs a write of about that many characters once the disks have room for it. */
export function packWriterOf(
  store: PackStore,
  source: PinRecord,
  withRoom: <T>(characters: number, write: () => Promise<T>) => Promise<T>,
): WritePack {
  return async (commands) => {
    const rows = commands.map(({ key, value }) => ({ key, value }));
    const characters = rows.reduce((sum, row) => sum + charactersOf(row), 0);
    const cid = await withRoom(characters, () => store.write(source, rows));
    return putRow('pack', `${source.cid}/${cid}`, summaryOf(rows));
  };
}
