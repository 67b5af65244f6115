/**
 * Verification and repair on a real table, with a disk whose reads and writes the test controls.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { present } from '#base/assert.ts';
import { createSemaphore } from '#base/system/semaphore.ts';
import { openStorage } from '#content/copies/content-storage.ts';
import { traceDag } from '#content/copies/dag-trace.ts';
import { createVerify } from '#content/copies/verification.ts';
import { createVerifiedBlocks } from '#content/copies/verified-blocks.ts';
import { blockKey } from '#content/ipld/cid-text.ts';
import { createBlockFiles } from '#content/stores/embedded/block-files.ts';
import { embeddedBlocks } from '../../../e2e/stored-blocks.ts';
import { fileBlock, rawBlock } from '../dag-blocks.ts';

const first = rawBlock('one');
const last = rawBlock('two');
const root = fileBlock([first, last], 3);
const other = rawBlock('of no pin');
const cid = `${root.cid}`;
const keys = [root, first, last].map((block) => blockKey(block.cid));

async function openPinned() {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-possession-'));
  const real = createBlockFiles({ lanes: createSemaphore(2) }, { dir });
  const disk = {
    reads: [] as string[],
    /** Reads of the last block wait for this. */
    held: Promise.resolve(),
    unreadable: new Set<string>(),
    garblesWrites: false,
  };
  const files: typeof real = {
    ...real,
    read: async (key, bytes) => {
      disk.reads.push(key);
      if (key === blockKey(last.cid)) await disk.held;
      if (disk.unreadable.has(key)) throw Object.assign(new Error('EIO'), { code: 'EIO' });
      return real.read(key, bytes);
    },
    write: (key, bytes) => real.write(key, disk.garblesWrites ? Buffer.from('rot') : bytes),
  };
  const { db, store, links, table } = openStorage({ files: () => files }, { dir, reserveBytes: 0 });
  onTestFinished(() => {
    db.close();
    rmSync(dir, { recursive: true });
  });
  const damage: string[] = [];
  const repairs: string[] = [];
  const deps = {
    db,
    links,
    table,
    store,
    onLost: () => undefined,
    onDamage: (one: string) => damage.push(one),
    onRepair: (one: string) => repairs.push(one),
  };
  const verifiedBlocks = createVerifiedBlocks(deps);
  for (const block of [root, first, last, other])
    await verifiedBlocks.put(1, blockKey(block.cid), block.bytes);
  await store.flush(1);
  const { id } = present(table.ensure([cid], 0)[0], 'the pin');
  const trace = await traceDag({ ...deps, verifiedBlocks }, root.cid, { gcLease: id });
  const complete = (): Promise<void> => table.complete(id, trace, 1);
  await complete();
  disk.reads.length = 0;
  const verify = createVerify({ ...deps, verifiedBlocks });

  /** Starts a verification, and holds it at its last block. */
  async function begin() {
    const { promise, resolve } = Promise.withResolvers<void>();
    disk.held = promise;
    const verifying = verify(cid);
    await expect.poll(() => disk.reads).toEqual(keys);
    return { verifying, resume: resolve };
  }
  return { dir, disk, table, verifiedBlocks, damage, repairs, complete, verify, begin };
}

test('a second verification joins the one that is running', async () => {
  const { disk, verify, begin } = await openPinned();
  const { verifying, resume } = await begin();
  const second = verify(cid);
  resume();
  expect(await second).toEqual(await verifying);
  expect(disk.reads).toEqual(keys);
  await verify(cid);
  expect(disk.reads).toEqual([...keys, ...keys]);
});

test('a verification does not join one that began before damage was found', async () => {
  const { dir, verifiedBlocks, verify, begin } = await openPinned();
  const { verifying, resume } = await begin();
  for (const block of [first, other]) embeddedBlocks(dir).overwrite(block.cid, 'rot');
  await verifiedBlocks.read(blockKey(other.cid));
  const second = verify(cid);
  resume();
  await Promise.allSettled([verifying, second]);
  await expect(second).rejects.toMatchObject({ code: 'damaged' });
});

test('a verification fails if a block that it has passed is found damaged', async () => {
  const { dir, verifiedBlocks, begin } = await openPinned();
  const { verifying, resume } = await begin();
  embeddedBlocks(dir).overwrite(first.cid, 'rot');
  await verifiedBlocks.read(blockKey(first.cid));
  resume();
  await expect(verifying).rejects.toMatchObject({ code: 'damaged' });
});

test('a pin does not complete with a block that was lost after it was hashed', async () => {
  const { dir, table, verifiedBlocks, complete } = await openPinned();
  embeddedBlocks(dir).overwrite(first.cid, 'rot');
  await verifiedBlocks.read(blockKey(first.cid));
  await expect(complete()).rejects.toMatchObject({ code: 'conflict' });
  expect(table.find(cid)?.state).toBe('queued');
});

test('an unreadable block is reported once, and keeps its pin from being a copy', async () => {
  const { disk, table, verifiedBlocks, damage, complete } = await openPinned();
  disk.unreadable.add(blockKey(first.cid));
  for (let i = 0; i < 3; i++) expect(await verifiedBlocks.read(blockKey(first.cid))).toBeNull();
  expect(damage).toHaveLength(1);
  await expect(verifiedBlocks.whileIntact(keys, complete)).rejects.toMatchObject({
    code: 'damaged',
  });
  expect(table.find(cid)?.state).toBe('queued');
});

test('a repair counts only if it can be read back', async () => {
  const { dir, disk, verifiedBlocks, damage, repairs } = await openPinned();
  const repair = (): Promise<void> => verifiedBlocks.put(1, blockKey(first.cid), first.bytes);
  embeddedBlocks(dir).overwrite(first.cid, 'rot');
  disk.garblesWrites = true;
  for (let i = 0; i < 2; i++) await expect(repair()).rejects.toMatchObject({ code: 'damaged' });
  expect([damage.length, repairs.length]).toEqual([1, 0]);
  disk.garblesWrites = false;
  await repair();
  expect(repairs).toHaveLength(1);
  embeddedBlocks(dir).overwrite(first.cid, 'rot');
  await verifiedBlocks.read(blockKey(first.cid));
  expect(damage).toHaveLength(2);
});
