/**
 * Pins small blocks in the store at the given folder, and prints the key of each once it is
 * durable. After a refusal it deletes `blocks/ballast`, pins once more, reopens the store and
 * counts.
 */

import { randomBytes } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { present } from '#base/assert.ts';
import { asAgentError } from '#base/error.ts';
import { openStorage } from '#content/copies/content-storage.ts';
import { createVerifiedBlocks } from '#content/copies/verified-blocks.ts';
import { blockKey } from '#content/ipld/cid-text.ts';
import { rawBlock } from '../../dag-blocks.ts';
import { completeBlock } from '../../stored-pins.ts';

const dir = present(process.argv[2], 'the folder');
const open = () => openStorage({ diskFree: () => 1e12 }, { dir });
const { db, store, links, table } = open();
const acknowledged: string[] = [];

async function pinOne(): Promise<void> {
  const { cid, bytes } = rawBlock(randomBytes(1000));
  const key = blockKey(cid);
  const { id } = present(table.ensure([`${cid}`], 0)[0], 'the pin');
  await store.put(id, key, bytes);
  await store.flush(id);
  await completeBlock({ links, table }, id, key);
  store.endGcLease(id);
  acknowledged.push(key);
  process.stdout.write(`${key}\n`);
}

async function pinUntilRefused(): Promise<string> {
  try {
    for (;;) await pinOne();
  } catch (thrown) {
    return asAgentError(thrown).code;
  }
}

const refusals = new Set(await Promise.all(Array.from({ length: 16 }, pinUntilRefused)));
rmSync(join(dir, 'blocks/ballast'));
await pinOne();
db.close();
const verifiedBlocks = createVerifiedBlocks({ ...open(), onLost: () => undefined });
const read = await Promise.all(acknowledged.map((key) => verifiedBlocks.read(key)));
const intact = read.filter((bytes) => bytes !== null);
process.stdout.write(`${[...refusals].join()}; ${intact.length} blocks are intact\n`);
