/** Measures how much of each copy is its own, and so would be freed by its removal. */
import type { CidText } from '../../base/brand.ts';
import type { CopySize } from '../../wire/node-message.ts';
import { createPace } from '../formats/pace.ts';
import type { ContentDb } from '../stores/content-db.ts';
import type { PinTable } from './pin-table.ts';

const blocksPerQuery = 2000;

export function createCopySizes(
  { sql }: ContentDb,
  table: Pick<PinTable, 'find'>,
): (cids: readonly CidText[]) => Promise<(CopySize | null)[]> {
  const ownBytesOf = sql.prepare(
    `SELECT total(b.bytes) AS bytes FROM pin_blocks p JOIN blocks b ON b.id = p.block
     WHERE p.pin = ?1 AND p.seq >= ?2 AND p.seq < ?2 + ${blocksPerQuery} AND b.bytes > 0
       AND NOT EXISTS (SELECT 1 FROM pin_blocks WHERE block = p.block AND pin <> ?1)`,
  );

  return async (cids) => {
    const pace = createPace();
    const sizes: (CopySize | null)[] = [];
    for (const cid of cids) {
      const row = table.find(cid);
      const isComplete = row?.state === 'pinned';
      let ownBytes = 0;
      for (let seq = 0; isComplete && seq < row.blocks; seq += blocksPerQuery) {
        ownBytes += Number(ownBytesOf.get(row.id, seq)?.bytes);
        await pace();
      }
      sizes.push(isComplete ? { bytes: row.bytesDone, ownBytes } : null);
    }
    return sizes;
  };
}
