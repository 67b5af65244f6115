import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { readIfThere } from '#base/system/read-file.ts';

test('the text, null where there is no file, and any other trouble as it is', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'bellwether-read-'));
  try {
    const path = join(dir, 'file');
    expect(await readIfThere(path)).toBeNull();
    await writeFile(path, '');
    expect(await readIfThere(path)).toBe('');
    await expect(readIfThere(dir)).rejects.toMatchObject({ code: 'EISDIR' });
  } finally {
    await rm(dir, { recursive: true });
  }
});
