import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { openEventNumbers } from '#cluster/log/event-store.ts';
import { withFolder } from './log-fixture.ts';

test('a limit is durable with the name of its file, whose folder is synced until that succeeds', () =>
  withFolder(async (dir) => {
    const synced: string[] = [];
    let fails = true;
    const syncDir = async (folder: string) => {
      if (fails) throw new Error('EIO');
      synced.push(`${folder} with ${Number(await readFile(join(dir, 'numbers'), 'utf8'))}`);
    };
    const numbers = await openEventNumbers(dir, { syncDir });
    await expect(numbers.write(100)).rejects.toThrow('EIO');
    fails = false;
    for (const limit of [200, 300]) await numbers.write(limit);
    expect(synced).toEqual([`${dir} with 200`]);
    await numbers.close();
  }));
