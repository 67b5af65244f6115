import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { AgentError } from '#base/error.ts';
import type { Entry } from '#base/wire/cluster/entry.ts';
import type { PersistJob, SnapshotMeta } from '#cluster/consensus/api.ts';
import type { CatalogStore, LogStore } from '#cluster/log/api.ts';
import { createStorageQueues } from '#cluster/replica/storage-queues.ts';

const entry = (index: number): Entry => ({
  index,
  term: 1,
  kind: 'command',
  data: new Uint8Array(0),
  hash: '0'.repeat(64),
});
const job = (id: number, ...indices: number[]): PersistJob => ({
  id,
  hardState: null,
  cutBackTo: null,
  append: indices.map(entry),
  installSnapshot: null,
});
const meta = { index: 10 } as unknown as SnapshotMeta;

/** Stores whose work the test completes by hand, and the order of everything that happened. */
function setUp() {
  const happened: string[] = [];
  const open: { resolve: () => void; reject: (error: Error) => void }[] = [];
  const needed: string[] = [];
  let durable = 0;
  let lost: string | null = null;
  const work = (what: string): Promise<void> => {
    happened.push(what);
    return new Promise((resolve, reject) => open.push({ resolve, reject }));
  };
  const log = {
    lastIndex: () => durable,
    persist: async (jobs: readonly PersistJob[]) => {
      await work(`persist ${jobs.map(({ id }) => id).join(',')}`);
      durable =
        jobs.at(-1)?.append.at(-1)?.index ?? jobs[0]?.installSnapshot?.meta.index ?? durable;
    },
    compact: async () => work('compact'),
    lost: async () => lost,
  } as unknown as LogStore;
  let changed = 0;
  const onFailed = vi.fn<CatalogStore['onFailed']>();
  const catalog = {
    changedIndex: () => changed,
    onFailed,
    apply: async (entries: readonly Entry[]) => {
      await work(`apply ${entries.map(({ index }) => index).join(',')}`);
      changed = entries.findLast(({ kind }) => kind === 'config')?.index ?? changed;
      return entries.map(({ index }) => ({ index, result: new Uint8Array(0) }));
    },
    checkpoint: async () => {
      await work('checkpoint');
      return 7;
    },
    install: async (ref: string) => {
      await work(`install ${ref}`);
      return 10;
    },
  } as unknown as CatalogStore;
  const queues = createStorageQueues({
    log,
    catalog,
    onInstalling: (ref) => needed.push(ref),
    onInstalled: (ref) => happened.push(`installed ${ref}`),
    onCompacted: (index) => happened.push(`compacted ${index}`),
  });
  queues.onPersisted((id) => happened.push(`persisted ${id}`));
  queues.onApplied((index, _results, isChange) =>
    happened.push(`applied ${index}${isChange ? ', a change' : ''}`),
  );
  queues.onFailed((detail) => happened.push(`failed ${detail}`));
  const finish = async (error?: Error): Promise<void> => {
    const next = open.shift();
    if (error) next?.reject(error);
    else next?.resolve();
    await new Promise((resolve) => setImmediate(resolve));
  };
  const lose = (path: string) => {
    lost = path;
  };
  const failCommit = (error: Error) => onFailed.mock.lastCall?.[0](error);
  return { queues, happened, needed, finish, lose, failCommit };
}

describe('storage queues', () => {
  test('what gathers during one write is the next batch, with one completion each', async () => {
    const { queues, happened, finish } = setUp();
    queues.persist(job(1, 1));
    queues.persist(job(2, 2));
    queues.persist(job(3, 3));
    await finish();
    await finish();
    expect(happened).toEqual([
      'persist 1',
      'persisted 1',
      'persist 2,3',
      'persisted 2',
      'persisted 3',
    ]);
    await queues.idle();
  });

  test('a batch has so many bytes at most, unless its first part alone has more', async () => {
    const { queues, happened, finish } = setUp();
    const large = (index: number): Entry => ({ ...entry(index), data: new Uint8Array(2 ** 21) });
    const medium = (index: number): Entry => ({ ...entry(index), data: new Uint8Array(2 ** 16) });
    const entries = [...[1, 2, 3, 4].map(medium), large(5)];
    queues.persist({ ...job(1), append: entries });
    for (const id of [2, 3, 4, 5, 6]) queues.persist({ ...job(id), append: [large(id + 4)] });
    queues.apply(entries, true);
    for (let i = 0; i < 8; i += 1) await finish();
    const works = happened.filter((what) => /^(persist|apply) /.test(what));
    expect(works.filter((what) => what.startsWith('persist'))).toEqual([
      'persist 1',
      'persist 2,3',
      'persist 4,5',
      'persist 6',
    ]);
    expect(works.filter((what) => what.startsWith('apply'))).toEqual([
      'apply 1,2',
      'apply 3,4',
      'apply 5',
    ]);
    await queues.idle();
  });

  test('nothing is applied before it is durable in the own log', async () => {
    const { queues, happened, finish } = setUp();
    queues.apply([entry(1), entry(2)], true);
    queues.persist(job(1, 1));
    expect(happened).toEqual(['persist 1']);
    await finish();
    expect(happened.slice(1)).toEqual(['persisted 1', 'apply 1']);
    await finish();
    queues.persist(job(2, 2));
    await finish();
    await finish();
    expect(happened.slice(3)).toEqual([
      'applied 1',
      'persist 2',
      'persisted 2',
      'apply 2',
      'applied 2',
    ]);
    await queues.idle();
  });

  test('a snapshot waits for the running apply, and goes to the catalog before the log', async () => {
    const { queues, happened, needed, finish } = setUp();
    queues.persist(job(1, 1));
    await finish();
    queues.apply([entry(1)], true);
    queues.persist({ ...job(2), installSnapshot: { meta, ref: 'file' } });
    expect(needed).toEqual(['file']);
    queues.persist(job(3, 11));
    expect(happened.slice(2)).toEqual(['apply 1']);
    for (let i = 0; i < 4; i++) await finish();
    expect(happened.slice(2)).toEqual([
      'apply 1',
      'applied 1',
      'install file',
      'persist 2',
      'installed file',
      'persisted 2',
      'persist 3',
      'persisted 3',
    ]);
  });

  test('says which of what was applied was more than writes to the shared index', async () => {
    const { queues, happened, finish } = setUp();
    queues.persist(job(1, 1, 2));
    await finish();
    queues.apply([{ ...entry(1), kind: 'config' }], true);
    await finish();
    queues.apply([entry(2)], true);
    await finish();
    expect(happened.filter((what) => what.startsWith('applied'))).toEqual([
      'applied 1, a change',
      'applied 2',
    ]);
  });

  describe('what nobody waits for gathers before it is applied', () => {
    beforeEach(() => {
      vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
    });
    afterEach(() => {
      vi.useRealTimers();
    });

    /** Three entries are durable. The first was just applied, and the second is not urgent. */
    async function gathering(second = entry(2)) {
      const bench = setUp();
      bench.queues.persist(job(1, 1, 2, 3));
      await bench.finish();
      bench.queues.apply([entry(1)], false);
      expect(bench.happened.at(-1)).toBe('apply 1');
      await bench.finish();
      bench.happened.length = 0;
      bench.queues.apply([second], false);
      return bench;
    }

    test('for a while after the last apply', async () => {
      const { queues, happened, finish } = await gathering();
      queues.apply([entry(3)], false);
      vi.advanceTimersByTime(49);
      expect(happened).toEqual([]);
      vi.advanceTimersByTime(1);
      expect(happened).toEqual(['apply 2,3']);
      await finish();
      await queues.idle();
    });

    test.for([
      ['nothing', 250],
      ['a read', 50],
      ['another entry', 50],
    ] as const)('an edit that is followed by %s waits %i ms', async ([next, waitsMs]) => {
      const edit = { ...entry(2), data: Buffer.from('edit.claim') };
      const { queues, happened, finish } = await gathering(edit);
      if (next === 'a read') await queues.beforeRead();
      if (next === 'another entry') queues.apply([entry(3)], false);
      vi.advanceTimersByTime(waitsMs - 1);
      expect(happened).toEqual([]);
      vi.advanceTimersByTime(1);
      expect(happened).toEqual([expect.stringMatching(/^apply 2/)]);
      await finish();
    });

    test('until somebody waits', async () => {
      const { queues, happened, finish } = await gathering();
      queues.apply([], true);
      expect(happened).toEqual(['apply 2']);
      await finish();
      vi.advanceTimersByTime(100);
      expect(happened).toEqual(['apply 2', 'applied 2']);
      await queues.idle();
    });

    test('until an entry comes that is a batch itself', async () => {
      const { queues, happened, finish } = await gathering();
      queues.apply([{ ...entry(3), data: new Uint8Array(2048) }], false);
      expect(happened).toEqual(['apply 2,3']);
      await finish();
      await queues.idle();
    });

    test('also beyond the large entry of an edit', async () => {
      const { queues, happened, finish } = await gathering();
      queues.apply([{ ...entry(3), data: Buffer.from('edit.claim'.padEnd(2048)) }], false);
      expect(happened).toEqual([]);
      const idle = queues.idle();
      expect(happened).toEqual(['apply 2,3']);
      await finish();
      await idle;
    });

    test('until a snapshot or the end needs it done', async () => {
      const { queues, happened, finish } = await gathering();
      queues.persist({ ...job(2), installSnapshot: { meta, ref: 'file' } });
      expect(happened).toEqual(['apply 2']);
      for (let i = 0; i < 3; i++) await finish();
      expect(happened.slice(1, 3)).toEqual(['applied 2', 'install file']);
      const other = await gathering();
      const idle = other.queues.idle();
      expect(other.happened).toEqual(['apply 2']);
      await other.finish();
      await idle;
    });

    test('and never if the store fails meanwhile, which holds up no end', async () => {
      const { queues, happened, lose } = await gathering();
      lose('/data/log/segment');
      await queues.checkFolder();
      expect(vi.getTimerCount()).toBe(0);
      expect(happened).toHaveLength(1);
      await queues.idle();
    });
  });

  test('after a failed write nothing more is written, and the failure is reported once', async () => {
    const { queues, happened, finish } = setUp();
    queues.persist(job(1, 1));
    queues.persist(job(2, 2));
    await finish(new Error('disk'));
    queues.persist(job(3, 3));
    queues.apply([entry(1)], true);
    expect(happened).toEqual(['persist 1', 'failed the log could not be written: disk']);
    expect(queues.failure()).toContain('disk');
    await queues.idle();
  });

  test('a failed commit of the catalog fails the store, although no apply is running', () => {
    const { queues, happened, failCommit } = setUp();
    failCommit(new Error('disk'));
    queues.persist(job(1, 1));
    expect(happened).toEqual(['failed the catalog could not be written: disk']);
  });

  test('a failed sync of the catalog is not tried again; a full disk is', async () => {
    const { queues, happened, finish } = setUp();
    const full = queues.checkpoint();
    await Promise.all([
      expect(full).rejects.toThrow('no room'),
      finish(new AgentError('disk-full', 'no room')),
    ]);
    const good = queues.checkpoint();
    await finish();
    expect(await good).toBe(7);
    const bad = queues.checkpoint();
    await finish(new Error('EIO'));
    expect(await bad).toBeNull();
    expect(await queues.checkpoint()).toBeNull();
    queues.persist(job(1, 1));
    expect(happened).toEqual([
      'checkpoint',
      'checkpoint',
      'checkpoint',
      'failed the catalog could not be synced: EIO',
    ]);
    await queues.idle();
  });

  test('a log that was removed below the agent ends all confirmations', async () => {
    const { queues, happened, finish, lose } = setUp();
    await queues.checkFolder();
    queues.persist(job(1, 1));
    await finish();
    queues.persist(job(2, 2));
    lose('/data/log/segment');
    await queues.checkFolder();
    await queues.checkFolder();
    await finish();
    queues.persist(job(3, 3));
    expect(happened.slice(2)).toEqual([
      'persist 2',
      'failed the data folder is lost: /data/log/segment was removed or replaced while the agent runs',
    ]);
  });

  test('one compaction at a time', async () => {
    const { queues, happened, finish } = setUp();
    queues.compact(meta);
    queues.compact(meta);
    await finish();
    expect(happened).toEqual(['compact', 'compacted 10']);
    await queues.idle();
  });
});
