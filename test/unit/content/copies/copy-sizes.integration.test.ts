import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { openStorage } from '#content/copies/content-storage.ts';
import { blockKey } from '#content/ipld/cid-text.ts';
import { rowsAtOnce } from '#content/stores/block-links.ts';
import { folderBlock, rawBlock } from '../dag-blocks.ts';
import { completeDag } from '../stored-pins.ts';

const width = 200;
/** Their links take more than one transaction. */
const folderCount = rowsAtOnce / width + 5;
const folderOf = (blocks: object[]) => folderBlock(Object.fromEntries(blocks.entries()) as never);

test('a version that changes many wide folders is counted without a query for each link', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-sizes-'));
  const { db, store, links, table, files } = openStorage({}, { dir, reserveBytes: 0 });
  onTestFinished(() => {
    db.close();
    rmSync(dir, { recursive: true });
  });
  const verifiedBlocks = { read: (key: string) => files.read(key, store.bytesOf(key) ?? 0) };
  const shared = Array.from({ length: folderCount }, (_, n) =>
    Array.from({ length: width }, (_, at) => rawBlock(`${n} ${at}`)),
  );

  async function pin(version: string) {
    // Without an unchanged folder, the walk of the new blocks would count them all.
    const lists = shared.map((leaves, n) => [...leaves, rawBlock(`${n === 0 || version} ${n}`)]);
    const folders = lists.map(folderOf);
    const root = folderOf(folders);
    const blocks = [root, ...folders, ...lists.flat()];
    const id = table.ensure([`${root.cid}`], 0)[0]?.id ?? 0;
    await Promise.all(blocks.map(({ cid, bytes }) => store.put(id, blockKey(cid), bytes)));
    await store.flush(id);
    await completeDag({ store, links, table, verifiedBlocks }, id, root.cid);
    const bytesDone = blocks.reduce((sum, { bytes }) => sum + bytes.length, 0);
    expect(table.find(`${root.cid}`)).toMatchObject({ blocks: blocks.length, bytesDone });
  }

  await pin('first');
  const { parentsOf, below } = links;
  let queries = 0;
  links.parentsOf = (node) => {
    queries += 1;
    return parentsOf(node);
  };
  links.below = (...words) => {
    queries = Infinity;
    return below(...words);
  };
  await pin('the second');
  expect(queries).toBeGreaterThan(0);
  expect(queries).toBeLessThan(10 * folderCount);
});
