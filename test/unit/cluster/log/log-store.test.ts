import { existsSync } from 'node:fs';
import { cp, link, readdir, rename, rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import type { Entry } from '#base/wire/cluster/entry.ts';
import { createDisk, type Disk, type DiskFile } from '#cluster/log/disk.ts';
import { readEndMark } from '#cluster/log/hard-state.ts';
import { headerName, parseHeader } from '#cluster/log/log-store.ts';
import { openRedundantFile } from '#cluster/log/redundant-file.ts';
import {
  clusterId,
  entries,
  epoch,
  hardState,
  identity,
  job,
  metaAt,
  openAt,
  withFolder,
} from './log-fixture.ts';

const indexes = (list: readonly { index: number }[]) => list.map((entry) => entry.index);

describe('a log', () => {
  test('gives back what was persisted', () =>
    withFolder(async (dir) => {
      const first = await openAt(dir);
      expect(first.restored).toEqual({
        hardState: { term: 0, vote: null, leaseMsLongest: 0, fence: 0 },
        snapshot: null,
        entries: [],
      });
      const all = entries(1, 20);
      await first.persist([job({ hardState: hardState(3, 'someone'), append: all.slice(0, 5) })]);
      await first.persist([job({ append: all.slice(5, 12) }), job({ append: all.slice(12) })]);
      await first.close();
      const second = await openAt(dir, { mustExist: true });
      expect(second.restored.entries).toEqual(all);
      expect(second.restored.hardState).toEqual(hardState(3, 'someone'));
      expect(second.report).toEqual({
        tornBytes: 0,
        tornEntries: 0,
        hardStateMended: false,
        damage: [],
        notes: [],
      });
      await second.close();
    }));

  test('gives back a vote that was only pledged, with the term that the node is in', () =>
    withFolder(async (dir) => {
      const first = await openAt(dir);
      const pledged = { ...hardState(4, 'heir'), before: { term: 3, vote: 'leader' } };
      await first.persist([job({ hardState: pledged })]);
      await first.close();
      const second = await openAt(dir, { mustExist: true });
      expect(second.restored.hardState).toEqual(pledged);
      await second.close();
    }));

  test('cuts back and goes on with other entries', () =>
    withFolder(async (dir) => {
      const first = await openAt(dir);
      const old = entries(1, 10);
      await first.persist([job({ append: old })]);
      const fresh = entries(5, 8, { previous: old[3]?.hash ?? '', term: 2 });
      await first.persist([job({ hardState: hardState(2), cutBackTo: 4, append: fresh })]);
      await first.close();
      const second = await openAt(dir);
      expect(second.restored.entries).toEqual([...old.slice(0, 4), ...fresh]);
      await second.close();
    }));

  test('rolls segments, and compaction removes whole ones', () =>
    withFolder(async (dir) => {
      const options = { segmentBytes: 2048 };
      const first = await openAt(dir, options);
      const all = entries(1, 100);
      for (const entry of all.slice(0, 90)) await first.persist([job({ append: [entry] })]);
      const before = first.stats().segments;
      expect(before).toBeGreaterThan(5);
      const at = all[59];
      if (!at) throw new Error('no entry 60');
      await first.compact(metaAt(at));
      expect(first.stats().segments).toBeLessThan(before / 2);
      await first.close();
      const second = await openAt(dir, options);
      expect(second.restored.snapshot).toEqual(metaAt(at));
      expect(indexes(second.restored.entries)).toEqual(indexes(all.slice(60, 90)));
      await second.persist([job({ append: all.slice(90) })].map((j) => ({ ...j, id: 1 })));
      await second.close();
      const third = await openAt(dir, options);
      expect(third.restored.entries).toEqual(all.slice(60));
      expect(third.report.notes).toEqual([]);
      await third.close();
    }));

  test('is replaced by an installed snapshot', () =>
    withFolder(async (dir) => {
      const options = { segmentBytes: 2048 };
      const first = await openAt(dir, options);
      for (const entry of entries(1, 50)) await first.persist([job({ append: [entry] })]);
      const far = entries(1, 210, { term: 4 });
      const at = far[199];
      if (!at) throw new Error('no entry 200');
      const installSnapshot = { meta: metaAt(at), ref: 'snapshot' };
      await first.persist([job({ installSnapshot, append: far.slice(200) })]);
      expect(first.stats().segments).toBeLessThanOrEqual(2);
      await first.close();
      const second = await openAt(dir, options);
      expect(second.restored.snapshot).toEqual(metaAt(at));
      expect(second.restored.entries).toEqual(far.slice(200));
      await second.close();
    }));

  test('takes entries larger than a segment', () =>
    withFolder(async (dir) => {
      const first = await openAt(dir, { segmentBytes: 4096 });
      const all = entries(1, 3, { bytes: 10_000 });
      await first.persist([job({ append: all })]);
      await first.close();
      const second = await openAt(dir);
      expect(second.restored.entries).toEqual(all);
      await second.close();
    }));

  test('puts calls that wait into one batch, in order', () =>
    withFolder(async (dir) => {
      const store = await openAt(dir);
      const all = entries(1, 300);
      await Promise.all(all.map((entry) => store.persist([job({ append: [entry] })])));
      await store.close();
      const again = await openAt(dir);
      expect(again.restored.entries).toEqual(all);
      await again.close();
    }));
});

test('one call with much to write becomes several batches, and is whole after a restart', () =>
  withFolder(async (dir) => {
    const store = await openAt(dir, { segmentBytes: 3 * 1024 * 1024 });
    const all = entries(1, 12, { bytes: 500_000 });
    await store.persist([
      job({ hardState: hardState(2), append: all.slice(0, 8) }),
      job({ hardState: hardState(3), append: all.slice(8) }),
    ]);
    expect(store.lastIndex()).toBe(12);
    expect(store.stats().segments).toBe(3);
    await store.close();
    const second = await openAt(dir, { mustExist: true });
    const found = second.restored.entries.map(({ hash }) => hash);
    expect(found).toEqual(all.map(({ hash }) => hash));
    expect(second.restored.hardState).toEqual(hardState(3));
    await second.close();
  }));

test('a folder that is removed or replaced below an open log is noticed', () =>
  withFolder(async (dir) => {
    const store = await openAt(dir);
    await store.persist([job({ append: entries(1, 2) })]);
    expect(await store.lost()).toBeNull();
    await rename(join(dir, 'log'), join(dir, 'away'));
    expect(await store.lost()).toContain('segment-0000000001.log');
    await cp(join(dir, 'away'), join(dir, 'log'), { recursive: true });
    expect(await store.lost()).toContain('segment-0000000001.log');
    await store.close();
  }));

test('what is written after the folder was removed is not called durable', () =>
  withFolder(async (dir) => {
    const store = await openAt(dir);
    const all = entries(1, 3);
    await store.persist([job({ append: all.slice(0, 2) })]);
    await rm(join(dir, 'log'), { recursive: true });
    const refusal = { code: 'damaged', message: expect.stringContaining('removed or replaced') };
    await expect(store.persist([job({ append: all.slice(2) })])).rejects.toMatchObject(refusal);
    await expect(store.persist([job({ hardState: hardState(4) })])).rejects.toMatchObject(refusal);
    await store.close();
  }));

test('a segment that was full and compacted away during the look is not a loss', () =>
  withFolder(async (dir) => {
    const disk = createDisk();
    let look = (): void => undefined;
    const looking = new Promise<void>((resolve) => {
      look = resolve;
    });
    let looks = 0;
    const open: Disk['open'] = async (path, how) => {
      const file = await disk.open(path, how);
      const isAt = (at: string) =>
        looks++ === 0 ? looking.then(() => existsSync(at)) : file.isAt(at);
      return { ...file, isAt };
    };
    const store = await openAt(dir, { segmentBytes: 2048, disk: { ...disk, open } });
    const lost = store.lost();
    const all = entries(1, 60);
    for (const entry of all) await store.persist([job({ append: [entry] })]);
    await store.compact(metaAt(all[49] as Entry));
    expect(await readdir(join(dir, 'log'))).not.toContain('segment-0000000001.log');
    look();
    expect(await lost).toBeNull();
    await store.close();
  }));

/** A disk that notes what is asked of its files, as it begins and as it ends. */
function noting(seen: string[], isLocal: boolean): Disk {
  const disk = createDisk();
  const noted = (path: string, { isAtSync, ...file }: DiskFile): DiskFile => {
    const note = async <T>(what: string, work: Promise<T>): Promise<T> => {
      seen.push(`${what} ${basename(path)}`);
      const answer = await work;
      seen.push(`done: ${what} ${basename(path)}`);
      return answer;
    };
    return {
      ...file,
      ...(isLocal && isAtSync && { isAtSync }),
      write: (bytes, position) => note('write', file.write(bytes, position)),
      isAt: (at) => note('look at', file.isAt(at)),
    };
  };
  return {
    ...disk,
    open: async (path, how) => noted(path, await disk.open(path, how)),
    create: async (path) => noted(path, await disk.create(path)),
  };
}

test('on a local disk, a run of batches takes one call each and few writes of the end mark', () =>
  withFolder(async (dir) => {
    const seen: string[] = [];
    const store = await openAt(dir, { disk: noting(seen, true) });
    const calls = () => seen.splice(0).filter((what) => !what.startsWith('done'));
    const markedSeq = async () => (await readEndMark(createDisk(), join(dir, 'log'))).end.seq;
    calls();
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    const all = entries(1, 5);
    for (const entry of all.slice(0, 4)) await store.persist([job({ append: [entry] })]);
    expect(calls().sort()).toEqual(['write end', ...Array(4).fill('write segment-0000000001.log')]);
    vi.advanceTimersByTime(50);
    while (!seen.includes('done: write end')) await setImmediate();
    expect(await markedSeq()).toBe(4);
    await store.persist([job({ append: all.slice(4) })]);
    await store.close();
    expect(await markedSeq()).toBe(5);
  }));

test('a write to a removed segment is refused, even if the file has another name', () =>
  withFolder(async (dir) => {
    const store = await openAt(dir);
    const all = entries(1, 2);
    await link(join(dir, 'log/segment-0000000001.log'), join(dir, 'copy'));
    await store.persist([job({ append: all.slice(0, 1) })]);
    await rm(join(dir, 'log'), { recursive: true });
    await expect(store.persist([job({ append: all.slice(1) })])).rejects.toThrow('removed');
    await store.close();
  }));

test('the first write after the folder was swapped for a copy is refused', () =>
  withFolder(async (dir) => {
    const store = await openAt(dir);
    const all = entries(1, 2);
    await store.persist([job({ append: all.slice(0, 1) })]);
    await rename(join(dir, 'log'), join(dir, 'old'));
    await cp(join(dir, 'old'), join(dir, 'log'), { recursive: true });
    await expect(store.persist([job({ append: all.slice(1) })])).rejects.toThrow('replaced');
    await store.close();
  }));

test('on a network mount, the path is looked up beside each write', () =>
  withFolder(async (dir) => {
    const seen: string[] = [];
    const store = await openAt(dir, { disk: noting(seen, false) });
    const segment = 'segment-0000000001.log';
    for (const entry of entries(1, 3)) {
      seen.length = 0;
      await store.persist([job({ append: [entry] })]);
      const ofSegment = seen.filter((what) => what.endsWith(segment));
      expect(ofSegment.slice(0, 2)).toEqual([`write ${segment}`, `look at ${segment}`]);
      const done = [`done: look at ${segment}`, `done: write ${segment}`];
      expect(ofSegment.slice(2).sort()).toEqual(done);
    }
    await store.close();
  }));

describe('refusals', () => {
  test('the log of another identity, cluster or epoch, naming both', () =>
    withFolder(async (dir) => {
      await (await openAt(dir)).close();
      const place = { disk: createDisk(), dir: join(dir, 'log'), name: headerName };
      const header = await openRedundantFile(place, parseHeader);
      await header?.file.close();
      expect(header?.file.value()).toEqual({
        format: 1,
        clusterId,
        epoch,
        identity,
      });
      const other = openAt(dir, { identity: 'somebody-else' });
      await expect(other).rejects.toMatchObject({ code: 'damaged' });
      await expect(other).rejects.toThrow(new RegExp(`${identity}.*somebody-else`));
      await expect(openAt(dir, { clusterId: 'other' })).rejects.toMatchObject({
        code: 'cluster-mismatch',
      });
      await expect(openAt(dir, { epoch: 'other' })).rejects.toMatchObject({
        code: 'epoch-mismatch',
      });
    }));

  test('an identity without its log', () =>
    withFolder(async (dir) => {
      await expect(openAt(dir, { mustExist: true })).rejects.toMatchObject({ code: 'damaged' });
    }));

  test('jobs that do not go on from what is stored; the store then takes nothing more', () =>
    withFolder(async (dir) => {
      const store = await openAt(dir);
      await expect(store.persist([job({ append: entries(2, 3) })])).rejects.toThrow('entry 2');
      await expect(store.persist([job({ append: entries(1, 3) })])).rejects.toThrow('entry 2');
      await store.close();
      const again = await openAt(dir);
      expect(again.restored.entries).toEqual([]);
      await again.close();
    }));
});
