import {
  appendFile,
  cp,
  mkdir,
  readdir,
  readFile,
  rename,
  rm,
  stat,
  writeFile,
} from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { loopRecords, registerLoop } from '#base/system/loop-registry.ts';
import { openEventStore } from '#cluster/log/event-store.ts';
import { withFolder } from './log-fixture.ts';

const event = (n: number) => ({
  type: 'ballot',
  data: { n, text: 'ä' },
  at: '2026-01-01T00:00:00Z',
});

async function fileIn(dir: string): Promise<string> {
  const names = (await readdir(dir)).filter((name) => name.endsWith('.jsonl'));
  return join(dir, names.sort().at(-1) ?? '');
}

test('numbers events, lists them after a number, goes on after a restart', () =>
  withFolder(async (dir) => {
    const first = await openEventStore({ dir });
    for (let n = 1; n <= 10; n++) expect(first.append(event(n)).seq).toBe(n);
    expect((await first.list(4, 3)).map(({ seq }) => seq)).toEqual([5, 6, 7]);
    await first.close();
    expect(() => first.append(event(11))).toThrow('closed');
    const second = await openEventStore({ dir });
    expect(second.notes).toEqual([]);
    expect(second.append(event(11)).seq).toBe(11);
    expect((await second.list(0, 100)).map(({ data }) => data.n)).toEqual(
      Array.from({ length: 11 }, (_, i) => i + 1),
    );
    expect(second.lost()).toEqual({ count: 0, reason: null });
    await second.close();
  }));

test('gathers events after a write, and writes them at once for a reader or at the end', () =>
  withFolder(async (dir) => {
    const store = await openEventStore({ dir, gatherMs: 3_600_000 });
    const written = async () => (await readFile(await fileIn(dir), 'utf8')).split('\n').length - 1;
    for (const first of [1, 4]) {
      store.append(event(first));
      await expect.poll(written).toBe(first);
      store.append(event(first + 1));
      store.append(event(first + 2));
      expect(await written()).toBe(first);
      if (first === 1) expect(await store.list(0, 10)).toHaveLength(3);
      else await store.close();
      expect(await written()).toBe(first + 2);
    }
  }));

test('drops the oldest beyond its size, and nothing else', () =>
  withFolder(async (dir) => {
    const store = await openEventStore({ dir, bytesMax: 16_000 });
    for (let n = 1; n <= 500; n++) {
      store.append(event(n));
      await store.flush();
    }
    const kept = await store.list(0, 1000);
    expect(kept.at(-1)?.seq).toBe(500);
    expect(kept[0]?.seq).toBe(500 - kept.length + 1);
    let bytes = 0;
    for (const name of await readdir(dir)) bytes += (await stat(join(dir, name))).size;
    expect(bytes).toBeLessThan(18_000);
    expect((await store.list(490, 5)).map(({ seq }) => seq)).toEqual([491, 492, 493, 494, 495]);
    await store.close();
  }));

test('a torn last line is cut and noted; a changed line stays and is noted', () =>
  withFolder(async (dir) => {
    const first = await openEventStore({ dir });
    for (let n = 1; n <= 5; n++) first.append(event(n));
    await first.close();
    const path = await fileIn(dir);
    await appendFile(path, '{"seq":6,"at":"2026');
    const second = await openEventStore({ dir });
    expect(second.notes).toEqual([expect.stringContaining('torn last line of 19 bytes')]);
    expect(second.append(event(6)).seq).toBe(6);
    await second.close();
    const text = await readFile(path, 'utf8');
    await writeFile(path, text.replace('"n":3', '"n":7'));
    const third = await openEventStore({ dir });
    expect(third.notes).toEqual([expect.stringContaining('changed at character')]);
    expect(await third.list(0, 10)).toHaveLength(6);
    await third.close();
  }));

test('failed writes cost what they were to write, and nothing of the history', () =>
  withFolder(async (dir) => {
    const store = await openEventStore({ dir, loop: registerLoop('write-events') });
    for (let n = 1; n <= 5; n++) store.append(event(n));
    await store.flush();
    // A folder in the place of the file refuses every write, as a full disk does.
    const path = await fileIn(dir);
    await rename(path, `${path}.kept`);
    await mkdir(path);
    for (let n = 6; n <= 17; n++) {
      store.append(event(n));
      await store.flush();
    }
    expect(store.lost()).toMatchObject({ count: 12, reason: expect.stringContaining('EISDIR') });
    expect(loopRecords()).toMatchObject([{ name: 'write-events', failures: 12 }]);
    await rm(path, { recursive: true });
    await rename(`${path}.kept`, path);
    // Half of a line that did not fit.
    await appendFile(path, '{"seq":17,"at"');
    store.append(event(18));
    await store.close();
    const again = await openEventStore({ dir });
    expect(again.notes).toEqual([]);
    expect((await again.list(0, 100)).map(({ seq }) => seq)).toEqual([1, 2, 3, 4, 5, 18]);
    await again.close();
  }));

test.each([0, 3])('no number comes back after a crash with %i events on the disk', (written) =>
  withFolder(async (dir) => {
    const [own, crashed] = [join(dir, 'own'), join(dir, 'crashed')];
    const store = await openEventStore({ dir: own });
    for (let n = 1; n <= written; n++) store.append(event(n));
    await store.flush();
    await cp(own, crashed, { recursive: true });
    const told = store.append(event(written + 1));
    await store.close();
    const again = await openEventStore({ dir: crashed });
    expect(again.lastSeq()).toBe(written);
    expect(again.append(event(100)).seq).toBeGreaterThan(told.seq);
    await again.close();
  }),
);

test('refuses an event that is too large', () =>
  withFolder(async (dir) => {
    const store = await openEventStore({ dir });
    const large = { ...event(1), data: { text: 'x'.repeat(300_000) } };
    expect(() => store.append(large)).toThrow('event of');
    expect(store.append(event(1)).seq).toBe(1);
    await store.close();
  }));
