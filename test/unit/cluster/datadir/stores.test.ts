import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { expect, test } from 'vitest';
import { openStores } from '#cluster/datadir/stores.ts';
import { clusterId, epoch, identity, openAt, withFolder } from '../log/log-fixture.ts';

test('the log is closed even if closing the catalog fails', () =>
  withFolder(async (dir) => {
    const log = { dir: join(dir, 'log'), clusterId, epoch, identity };
    const stores = await openStores({ catalogDir: join(dir, 'catalog'), log });
    const other = new DatabaseSync(join(dir, 'catalog', 'catalog-1.sqlite'));
    other.exec('DROP TABLE meta');
    other.close();
    await expect(stores.close()).rejects.toThrow('meta');
    await (await openAt(dir)).close();
  }));
