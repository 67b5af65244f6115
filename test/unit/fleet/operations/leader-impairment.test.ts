/** Trouble is a word for what is wrong, the disk before the engine, and null when nothing is. */
import { tmpdir } from 'node:os';
import { expect, test } from 'vitest';
import { diskFreeBytesMin } from '#cluster/log/disk.ts';
import { createImpairment } from '#fleet/operations/maintenance.ts';

test.each([
  [diskFreeBytesMin, false, false, null],
  [diskFreeBytesMin, false, true, 'flapping'],
  [diskFreeBytesMin, true, true, 'content-gone'],
  [diskFreeBytesMin - 1, false, false, 'disk-full'],
  [0, true, true, 'disk-full'],
])('%d bytes free, content gone: %s, flaps: %s', async (free, gone, flaps, word) => {
  const trouble = createImpairment({
    folder: '/nowhere',
    freeBytes: async () => free,
    contentGone: () => gone,
    flaps: () => flaps,
  });
  expect(await trouble()).toBe(word);
});

test('the disk of the folder is asked', async () => {
  const well = { contentGone: () => false, flaps: () => false };
  const real = createImpairment({ folder: tmpdir(), ...well });
  expect(['disk-full', null]).toContain(await real());
  const none = createImpairment({ folder: '/does/not/exist', ...well });
  await expect(none()).rejects.toThrow(/ENOENT/);
});
