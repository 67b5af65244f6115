/** A store whose folder `blocks` is a link to another file system. */
import { existsSync, mkdtempSync, realpathSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { openStorage } from '#content/copies/content-storage.ts';

test('blocks are written, and free space is measured, on the disk of the blocks', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'bellwether-store-'));
  const other = existsSync('/dev/shm') ? '/dev/shm' : tmpdir();
  const disk = realpathSync(mkdtempSync(join(other, 'bellwether-disk-')));
  symlinkSync(disk, join(dir, 'blocks'));
  const diskFree = (folder: string): number => (realpathSync(folder) === disk ? 1e9 : 0);
  const { db, store } = openStorage({ diskFree }, { dir, reserveBytes: 0 });
  onTestFinished(() => {
    db.close();
    for (const folder of [dir, disk]) rmSync(folder, { recursive: true });
  });
  expect(store.bytesFree()).toBe(1e9);
  await store.put(-1, 'BLOCK', new Uint8Array(300_000));
  await store.flush(-1);
  expect(existsSync(join(disk, 'CK/BLOCK.data'))).toBe(true);
});
