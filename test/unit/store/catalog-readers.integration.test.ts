import { join } from 'node:path';
import { expect, test } from 'vitest';
import { createCatalogReaders } from '../../../src/store/catalog-readers.ts';
import { startCatalogThread } from '../../../src/store/catalog-thread.ts';
import { withFolder } from './log-fixture.ts';

test('waiting lookups share a reader and fail alone; other work has it to itself', () =>
  withFolder(async (dir) => {
    const path = join(dir, 'catalog.sqlite');
    const writer = startCatalogThread({ role: 'writer' });
    const readers = createCatalogReaders({ path, readersMax: 1, idleMs: 60_000 });
    /** For each query, how many calls its reader already had. */
    const ahead: number[] = [];
    const get = (cid: string, isLookup: boolean) =>
      readers.run(
        (reader) => {
          ahead.push(reader.pending());
          return reader.call('query', { name: 'pins.get', args: { cid } });
        },
        { isLookup },
      );
    try {
      await writer.call('open', path);
      const gets = [
        get('a', false),
        get('b', true),
        get('', true),
        get('c', true),
        get('d', false),
      ];
      const absent = { value: { value: null } };
      const refused = { reason: { code: 'bad-request' } };
      expect(await Promise.allSettled(gets)).toMatchObject([
        absent,
        absent,
        refused,
        absent,
        absent,
      ]);
      expect(ahead).toEqual([0, 0, 1, 2, 0]);
    } finally {
      await readers.close();
      await writer.end();
    }
  }));
