import { readFileSync } from 'node:fs';
import { symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { extractBackup, withKeys } from '#cluster/log/backup-file.ts';
import { needs } from '../../../machine.ts';
import { withFolder } from './log-fixture.ts';

const sample = fileURLToPath(
  new URL('../../../fixtures/formats/0.1.0/cluster.backup', import.meta.url),
);

test('a disk without room is said to be full, not the backup to be damaged', (context) =>
  withFolder(async (dir) => {
    needs('/dev/full', context);
    await symlink('/dev/full', join(dir, 'catalog.snapshot'));
    await expect(extractBackup(sample, dir)).rejects.toMatchObject({
      code: 'disk-full',
      message: expect.stringContaining('catalog.snapshot'),
    });
  }));

const chunksOf = (bytes: Buffer, size: number): Readable =>
  Readable.from(
    Array.from({ length: Math.ceil(bytes.length / size) }, (_, at) =>
      bytes.subarray(at * size, (at + 1) * size),
    ),
  );

test.each([5, 100_000])('keys of several parts are added to chunks of %i bytes', (size) =>
  withFolder(async (dir) => {
    const keys = { scheme: 'any', salt: '', sealed: { k51: 'A'.repeat(1_500_000) } };
    const file = join(dir, 'keys.backup');
    await writeFile(file, await buffer(withKeys(chunksOf(readFileSync(sample), size), keys)));
    const wanted = { ...(await extractBackup(sample, dir)), keys, blocks: expect.any(Function) };
    expect(await extractBackup(file, dir)).toEqual(wanted);
  }),
);

test('adding keys does not give a damaged backup a valid hash', async () => {
  const bytes = readFileSync(sample);
  const flipped = Buffer.from(bytes).fill(0, 40, 41);
  const keys = { scheme: 'any', salt: '', sealed: {} };
  for (const bad of [flipped, bytes.subarray(0, -1), bytes.subarray(0, 20)])
    await expect(buffer(withKeys(chunksOf(bad, 999), keys))).rejects.toMatchObject({
      code: 'damaged',
    });
});
