import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { startCatalogThread } from '#cluster/log/catalog-thread.ts';
import { withFolder } from './log-fixture.ts';

test('a file that is no database is refused as damaged', () =>
  withFolder(async (dir) => {
    const path = join(dir, 'catalog.sqlite');
    await writeFile(path, Buffer.alloc(8192, 'not a database '));
    const thread = startCatalogThread({ role: 'writer' });
    await expect(thread.call('open', path)).rejects.toMatchObject({ code: 'damaged' });
    await expect(thread.call('digest')).rejects.toMatchObject({ code: 'internal' });
    await thread.end();
  }));
