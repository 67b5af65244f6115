import { readdir, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { AgentError } from '#base/error.ts';
import { catalogErrorOf } from '#cluster/log/catalog-protocol.ts';
import { diskFreeBytesMin } from '#cluster/log/disk.ts';
import { writeSnapshot } from '#cluster/log/snapshot-file.ts';
import { needs } from '../../../machine.ts';
import { withFolder } from './log-fixture.ts';

test('a disk that fills up meanwhile is told as such between the threads', (context) =>
  withFolder(async (dir) => {
    needs('/dev/full', context);
    const path = join(dir, '5.snapshot');
    await symlink('/dev/full', `${path}.tmp`);
    let thrown: unknown = null;
    try {
      writeSnapshot(path, 5, [Buffer.from('rows')]);
    } catch (error) {
      thrown = error;
    }
    expect(catalogErrorOf(thrown)).toMatchObject({ code: 'disk-full', system: 'ENOSPC' });
    expect(await readdir(dir)).toEqual([]);
  }));

test('none is written, or written on, where the log might lack the room', () =>
  withFolder(async (dir) => {
    const part = Buffer.alloc(3 * 1024 * 1024);
    const parts = [part, part, part, part, part, part];
    const write = (free: number, shrinks: number) => () =>
      writeSnapshot(join(dir, '5.snapshot'), 5, parts, () => {
        free -= shrinks;
        return free;
      });
    expect(write(diskFreeBytesMin, 0)).toThrow('the log may need the rest');
    expect(write(diskFreeBytesMin + 40 * 1024 * 1024, 16 * 1024 * 1024)).toThrow(AgentError);
    expect(await readdir(dir)).toEqual([]);
    expect(write(diskFreeBytesMin + 40 * 1024 * 1024, 0)()).toMatchObject({ index: 5 });
  }));
