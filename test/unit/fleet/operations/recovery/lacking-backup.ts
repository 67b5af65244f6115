/** A backup with blocks in which those of its one pin are missing. */
import { createReadStream, mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { encodeBackup, extractBackup } from '#cluster/log/backup-file.ts';
import { carOf } from '#content/ipld/car-file.ts';
import { parseCid } from '#content/ipld/cid-text.ts';

export const sample = fileURLToPath(
  new URL('../../../../fixtures/formats/0.1.0/cluster.backup', import.meta.url),
);
export const missingCid = 'bafkreihdlwsafjmtwsuce4tvyq2mauev5ac7ozoyrue4wngijikj3o2xdq';

/** `dir` is for what it is made of, and must stay until it was read. */
export async function lackingBackup(dir: string): Promise<AsyncIterable<Uint8Array>> {
  const { header, catalogPath } = await extractBackup(sample, mkdtempSync(join(dir, 'of-')));
  const nobody = async (): Promise<never> => {
    throw new Error('nobody has it');
  };
  const blocks = carOf(
    [parseCid(missingCid, 'cid')],
    () => nobody,
    () => true,
  );
  const catalog = createReadStream(catalogPath);
  return encodeBackup({ header: { ...header, withBlocks: true }, catalog, blocks });
}
