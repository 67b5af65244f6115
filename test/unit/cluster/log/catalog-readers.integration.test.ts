import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { createCatalogReaders } from '#cluster/log/catalog-readers.ts';
import { type CatalogThread, startCatalogThread } from '#cluster/log/catalog-thread.ts';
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

type Hold = () => { reader: Promise<CatalogThread>; release: () => Promise<void> };

/** Runs `body` on a pool of two readers, with a clock that only the test moves. */
const withPool = (body: (hold: Hold) => Promise<void>) =>
  withFolder(async (dir) => {
    const path = join(dir, 'catalog.sqlite');
    const writer = startCatalogThread({ role: 'writer' });
    await writer.call('open', path);
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
    const readers = createCatalogReaders({ path, readersMax: 2, idleMs: 30_000 });
    /** A query that keeps its reader until it is released. */
    const hold = () => {
      const started = Promise.withResolvers<CatalogThread>();
      const released = Promise.withResolvers<void>();
      const done = readers.run((reader) => {
        started.resolve(reader);
        return released.promise;
      });
      const release = async () => {
        released.resolve();
        await done;
        await new Promise(setImmediate);
      };
      return { reader: started.promise, release };
    };
    try {
      await body(hold);
    } finally {
      vi.useRealTimers();
      await readers.close();
      await writer.end();
    }
  });

/** Keeps one query waiting for `waitMs` behind another, and answers the readers of both. */
async function overlap(hold: Hold, waitMs: number) {
  const first = hold();
  const firstReader = await first.reader;
  const second = hold();
  vi.advanceTimersByTime(waitMs);
  await first.release();
  const secondReader = await second.reader;
  await second.release();
  return [firstReader, secondReader];
}

test('many short waits do not start a second reader', () =>
  withPool(async (hold) => {
    const used = new Set();
    for (let i = 0; i < 10; i++) for (const reader of await overlap(hold, 100)) used.add(reader);
    expect(used.size).toBe(1);
  }));

test('a long wait starts a second reader, which ends although short queries go on', () =>
  withPool(async (hold) => {
    const both = await overlap(hold, 250);
    const living = () => new Set(both.filter((reader) => reader.failure() === null)).size;
    for (let i = 0; i < 290; i++) await overlap(hold, 100);
    expect(living()).toBe(2);
    for (let i = 0; i < 20; i++) await overlap(hold, 100);
    expect(living()).toBe(1);
    expect(new Set(await overlap(hold, 100)).size).toBe(1);
  }));

test('the second reader stays while a slow query occupies the first', () =>
  withPool(async (hold) => {
    const slow = hold();
    await slow.reader;
    const used = new Set();
    for (let i = 0; i < 5; i++) {
      const quick = hold();
      vi.advanceTimersByTime(20_000);
      used.add(await quick.reader);
      await quick.release();
    }
    await slow.release();
    expect(used.size).toBe(1);
  }));
