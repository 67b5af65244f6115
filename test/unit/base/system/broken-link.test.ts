/** The error of a store whose folder is a link to a disk that is not mounted. */
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { brokenLinkIn } from '#base/system/broken-link.ts';
import { openStorage } from '#content/copies/content-storage.ts';
import { storeError } from '#content/stores/store-error.ts';

test.each(['content', 'blocks'])('a broken link at %s is named with its target', async (name) => {
  const data = mkdtempSync(join(tmpdir(), 'bellwether-link-'));
  onTestFinished(() => rmSync(data, { recursive: true }));
  const target = join(data, 'unmounted/folder');
  symlinkSync(target, join(data, name));
  const dir = name === 'content' ? join(data, name) : data;
  const thrown = await Promise.resolve()
    .then(() => openStorage({}, { dir }))
    .catch((error: unknown) => error);
  expect(storeError(thrown).message).toContain(`is a link to ${target}, which is missing`);
  expect(brokenLinkIn(target)).toBeNull();
});
