import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { AgentError } from '#base/error.ts';
import { decodeResult, encodeEnvelope } from '#base/wire/cluster/command.ts';
import { chainStart, type Entry, makeEntry } from '#base/wire/cluster/entry.ts';
import { apiTokenRows } from '#base/wire/trust/api-token.ts';
import type { CatalogStore } from '#cluster/log/api.ts';
import { openCatalogStore } from '#cluster/log/catalog-store.ts';
import { unsyncedMark } from '#cluster/log/synced-files.ts';
import { epoch, withFolder } from './log-fixture.ts';

const session = 'a'.repeat(32);

/** Entry 1 opens a session, the others put one index row each. */
function puts(count: number, tokenAt = 0): Entry[] {
  const out: Entry[] = [];
  let previousHash = chainStart;
  for (let index = 1; index <= count; index++) {
    const command =
      index === 1
        ? ({ type: 'session.open', node: 'node-1' } as const)
        : ({
            type: 'index.put',
            index: 'peer_lists',
            key: `key-${index}`,
            ...(index === tokenAt && { index: apiTokenRows.index, key: `${apiTokenRows.prefix}a` }),
            value: { n: index },
            expectedVersion: null,
          } as const);
    const seq = index - 1;
    const data = encodeEnvelope({ v: 1, session, seq, atMs: 5, idempotency: null, command });
    const entry = makeEntry({ previousHash, epoch, index, term: 1, kind: 'command', data });
    previousHash = entry.hash;
    out.push(entry);
  }
  return out;
}

/** A log that says what the test wants it to say. */
function fakeLog(start: number, last: number) {
  const log = { start, last, startIndex: () => log.start, lastIndex: () => log.last };
  return log;
}

const list = (dir: string) => readdir(dir).then((names) => names.filter((n) => /sqlite$/.test(n)));

describe('a catalog', () => {
  test('applies in its thread, answers queries with the index they saw, survives a restart', () =>
    withFolder(async (dir) => {
      const log = fakeLog(0, 100);
      const store = await openCatalogStore({ dir, log });
      const results = await store.apply(puts(20));
      expect(results.map(({ index }) => index)).toEqual(puts(20).map(({ index }) => index));
      expect(decodeResult(results[7]?.result ?? Buffer.alloc(0))).toMatchObject({ ok: true });
      expect(store.appliedIndex()).toBe(20);
      // The session's opening; the others are writes to the shared index.
      expect(store.changedIndex()).toBe(1);
      const answers = await Promise.all(
        [7, 8, 9].map((n) => store.query('index.get', { index: 'peer_lists', key: `key-${n}` })),
      );
      for (const answer of answers) expect(answer.appliedIndex).toBe(20);
      expect(answers[0]?.value).toMatchObject({ key: 'key-7', value: { n: 7 } });
      const digest = await store.digest();
      expect(await store.checkpoint()).toBe(20);
      await store.close();
      const again = await openCatalogStore({ dir, log });
      expect(again.appliedIndex()).toBe(20);
      expect(await again.digest()).toBe(digest);
      await again.close();
    }));

  test('tells when an API token has last changed, and assumes a change at its start', () =>
    withFolder(async (dir) => {
      const log = fakeLog(0, 100);
      const store = await openCatalogStore({ dir, log });
      for (const entry of puts(5, 3)) await store.apply([entry]);
      expect(store.tokensIndex()).toBe(3);
      await store.close();
      const again = await openCatalogStore({ dir, log });
      expect(again.tokensIndex()).toBe(5);
      await again.close();
    }));

  test('answers brief questions without a reader thread, others with one', () =>
    withFolder(async (dir) => {
      const threads = () =>
        process.getActiveResourcesInfo().filter((name) => name === 'MessagePort').length;
      const store = await openCatalogStore({ dir, log: fakeLog(0, 100) });
      await store.apply(puts(20));
      const before = threads();
      const brief = await Promise.all(
        (['stats', 'operations', 'index.counts'] as const).map((name) => store.query(name, {})),
      );
      expect(brief.map(({ appliedIndex }) => appliedIndex)).toEqual([20, 20, 20]);
      // The leader asks this every two seconds.
      await store.query('index.list', { index: 'peer_lists' });
      expect(threads()).toBe(before);
      const { value } = await store.query('pins.list', {});
      expect(value).toMatchObject({ next: null });
      expect(threads()).toBeGreaterThan(before);
      await store.close();
    }));

  test('names an unknown query and keeps the code of an error from the thread', () =>
    withFolder(async (dir) => {
      const store = await openCatalogStore({ dir, log: fakeLog(0, 9) });
      await expect(store.query('nothing' as 'stats', {})).rejects.toMatchObject({
        code: 'bad-request',
      });
      await expect(store.install(join(dir, 'nowhere'))).rejects.toThrow('ENOENT');
      await store.close();
      await expect(store.apply(puts(1))).rejects.toMatchObject({ code: 'stopped' });
      await expect(store.query('stats', {})).rejects.toMatchObject({ code: 'stopped' });
    }));

  test('refuses entries that are not durable in the log, and gaps', () =>
    withFolder(async (dir) => {
      const store = await openCatalogStore({ dir, log: fakeLog(0, 5) });
      await expect(store.apply(puts(6))).rejects.toThrow('durable to 5');
      await expect(store.apply(puts(5).slice(2))).rejects.toThrow('entry 3 follows 0');
      await store.apply(puts(5));
      expect(store.appliedIndex()).toBe(5);
      await store.close();
    }));

  test('ahead of its log or behind the start of its log is refused', () =>
    withFolder(async (dir) => {
      const store = await openCatalogStore({ dir, log: fakeLog(0, 20) });
      await store.apply(puts(20));
      await store.close();
      await expect(openCatalogStore({ dir, log: fakeLog(0, 19) })).rejects.toMatchObject({
        code: 'damaged',
        message: expect.stringContaining('applied entry 20, but the log ends at entry 19'),
      });
      await expect(openCatalogStore({ dir, log: fakeLog(21, 30) })).rejects.toMatchObject({
        code: 'damaged',
      });
      await (await openCatalogStore({ dir, log: fakeLog(20, 20) })).close();
    }));
});

test('a changed byte in the database is refused, or changes nothing that matters', () =>
  withFolder(async (dir) => {
    // So many rows that most pages hold some: a byte of an empty table matters to nobody.
    const log = fakeLog(0, 800);
    const store = await openCatalogStore({ dir, log });
    await store.apply(puts(800));
    await store.verify();
    const digest = await store.digest();
    await store.close();
    const path = join(dir, 'catalog-1.sqlite');
    const whole = await readFile(path);
    let refused = 0;
    for (let at = 20; at < whole.length; at += Math.ceil(whole.length / 14)) {
      const changed = Buffer.from(whole);
      changed[at] = (changed[at] ?? 0) ^ 0x10;
      await writeFile(path, changed);
      const opened = await openCatalogStore({ dir, log }).catch((thrown: AgentError) => thrown);
      if (opened instanceof AgentError) {
        expect(['damaged', 'internal']).toContain(opened.code);
        refused += 1;
        continue;
      }
      expect(await opened.digest()).toBe(digest);
      await opened.close();
    }
    expect(refused).toBeGreaterThan(1);
  }));

test('a database that a failed sync has made doubtful is written anew', () =>
  withFolder(async (dir) => {
    const log = fakeLog(0, 50);
    const store = await openCatalogStore({ dir, log });
    await store.apply(puts(50));
    const digest = await store.digest();
    await store.close();
    await writeFile(unsyncedMark(join(dir, 'catalog-1.sqlite')), '');
    const again = await openCatalogStore({ dir, log });
    expect([again.appliedIndex(), await again.digest()]).toEqual([50, digest]);
    expect(await again.query('stats', {})).toMatchObject({ appliedIndex: 50 });
    await again.close();
    const left = (await readdir(dir)).sort();
    expect(left).toEqual(['catalog-2.sqlite', 'current.a', 'current.b']);
    await (await openCatalogStore({ dir, log })).close();
    expect(await list(dir)).toEqual(['catalog-2.sqlite']);
  }));

test('what can not be removed beside the catalog makes no sync fail', () =>
  withFolder(async (dir) => {
    const store = await openCatalogStore({ dir, log: fakeLog(0, 50) });
    await store.apply(puts(50));
    await mkdir(join(dir, 'catalog-9.sqlite'));
    expect(await store.checkpoint()).toBe(50);
    await store.close();
  }));

test('a damaged row is found by who has it, not by who is sent the snapshot', () =>
  withFolder(async (dir) => {
    const store = await openCatalogStore({ dir, log: fakeLog(0, 50) });
    await store.apply(puts(50));
    const other = new DatabaseSync(await store.readablePath());
    other.exec("UPDATE index_rows SET value = x'a1616e00' WHERE key = 'key-9'");
    other.close();
    await expect(store.snapshot()).rejects.toMatchObject({ code: 'damaged' });
    expect((await readdir(dir)).filter((name) => name.includes('snapshot'))).toEqual([]);
    await store.close();
  }));

describe('snapshots', () => {
  test('go to another node and give the same state there', () =>
    withFolder(async (dir) => {
      const first = await openCatalogStore({ dir: join(dir, 'a'), log: fakeLog(0, 50) });
      await first.apply(puts(50));
      const facts = await first.snapshot();
      expect(facts).toMatchObject({ index: 50, bytes: (await readFile(facts.path)).length });
      const log = fakeLog(0, 0);
      const second = await openCatalogStore({ dir: join(dir, 'b'), log });
      expect(await second.query('stats', {})).toMatchObject({ appliedIndex: 0 });
      expect(await second.install(facts.path)).toBe(50);
      [log.start, log.last] = [50, 50];
      expect(await second.digest()).toBe(await first.digest());
      expect(await second.query('stats', {})).toMatchObject({ appliedIndex: 50 });
      expect(await second.checkpoint()).toBe(50);
      expect(await list(join(dir, 'b'))).toEqual(['catalog-2.sqlite']);
      await first.close();
      await second.close();
    }));

  test('that the log never took are taken back; that it took are kept', () =>
    withFolder(async (dir) => {
      const first = await openCatalogStore({ dir: join(dir, 'a'), log: fakeLog(0, 50) });
      await first.apply(puts(50));
      const { path } = await first.snapshot();
      await first.close();
      const there = join(dir, 'b');
      const second = await openCatalogStore({ dir: there, log: fakeLog(0, 70) });
      await second.apply(puts(10));
      await second.install(path);
      await second.close();
      const third = await openCatalogStore({ dir: there, log: fakeLog(0, 70) });
      expect(third.appliedIndex()).toBe(10);
      await third.install(path);
      await third.close();
      const fourth = await openCatalogStore({ dir: there, log: fakeLog(50, 50) });
      expect(fourth.appliedIndex()).toBe(50);
      expect(await list(there)).toHaveLength(1);
      await fourth.close();
    }));

  test('with any byte changed or missing are refused, and the catalog stays as it was', () =>
    withFolder(async (dir) => {
      const store = await openCatalogStore({ dir, log: fakeLog(0, 5) });
      await store.apply(puts(5));
      const { path } = await store.snapshot();
      const whole = await readFile(path);
      const digest = await store.digest();
      const step = Math.ceil(whole.length / 25);
      for (let at = 0; at < whole.length; at += step) {
        const changed = Buffer.from(whole);
        changed[at] = (changed[at] ?? 0) ^ 0x10;
        for (const bytes of [changed, whole.subarray(0, at)]) {
          await writeFile(path, bytes);
          await expect(store.install(path)).rejects.toMatchObject({ code: 'damaged' });
        }
      }
      expect(await store.digest()).toBe(digest);
      expect(await list(dir)).toEqual(['catalog-1.sqlite']);
      await store.close();
    }));
});

describe('the open transaction', () => {
  beforeEach(
    () => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] }),
  );
  afterEach(() => void vi.useRealTimers());

  /** What a restart would find. */
  function committedIn(dir: string): number {
    using db = new DatabaseSync(join(dir, 'catalog-1.sqlite'), { readOnly: true });
    return Number(db.prepare("SELECT value FROM meta WHERE key = 'applied'").get()?.value ?? 0);
  }

  /** Makes SQLite refuse the inserts into `table` that meet `condition`. */
  function refuse(dir: string, table: string, condition: string): void {
    using db = new DatabaseSync(join(dir, 'catalog-1.sqlite'));
    db.exec(`CREATE TRIGGER refusing BEFORE INSERT ON ${table} WHEN ${condition}
      BEGIN SELECT RAISE(ABORT, 'a planted failure'); END`);
  }

  /** The first apply is alone and is committed at once. The others are a run. */
  async function withUncommitted(dir: string, prepare = (): void => undefined) {
    const store = await openCatalogStore({ dir, log: fakeLog(0, 100) });
    prepare();
    for (const entry of puts(5)) await store.apply([entry]);
    expect([store.appliedIndex(), committedIn(dir)]).toEqual([5, 1]);
    return store;
  }

  const reads: Record<string, (store: CatalogStore) => Promise<unknown>> = {
    'a query on the writer': (store) => store.query('stats', {}),
    'a query on a reader': (store) => store.query('pins.list', {}),
    'a read by another process': (store) => store.readablePath(),
    'a checkpoint': (store) => store.checkpoint(),
    'a snapshot': (store) => store.snapshot(),
    'a digest': (store) => store.digest(),
    'a verification': (store) => store.verify(),
  };

  test.each(Object.entries(reads))('is committed before %s', (_, read) =>
    withFolder(async (dir) => {
      const store = await withUncommitted(dir);
      await read(store);
      expect(committedIn(dir)).toBe(5);
      await store.close();
    }),
  );

  test('is committed after 100 ms, and at the close', () =>
    withFolder(async (dir) => {
      const store = await withUncommitted(dir);
      vi.advanceTimersByTime(100);
      await store.apply(puts(6).slice(5));
      expect(committedIn(dir)).toBe(5);
      await store.close();
      expect(committedIn(dir)).toBe(6);
    }));

  test.each([
    ['its commit', 'meta', "NEW.key = 'applied' AND NEW.value = '5'", 5],
    ['a later apply', 'index_rows', "NEW.key = 'key-6'", 6],
  ])('fails the store and every read if %s fails', (_, table, condition, count) =>
    withFolder(async (dir) => {
      const store = await withUncommitted(dir, () => refuse(dir, table, condition));
      const failure = new Promise((resolve) => store.onFailed(resolve));
      if (count > 5) await expect(store.apply(puts(count).slice(5))).rejects.toThrow('planted');
      vi.advanceTimersByTime(100);
      expect(await failure).toMatchObject({ message: expect.stringContaining('planted') });
      for (const read of Object.values(reads)) await expect(read(store)).rejects.toThrow('planted');
      await expect(store.apply(puts(6).slice(5))).rejects.toThrow('planted');
      await store.close();
      expect(committedIn(dir)).toBe(1);
    }),
  );
});
