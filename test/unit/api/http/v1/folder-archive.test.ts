import { buffer } from 'node:stream/consumers';
import { expect, test, vi } from 'vitest';
import { folderArchive } from '#api/http/v1/folder-archive.ts';
import { AgentError } from '#base/error.ts';
import type { ListedFile, Listing } from '#content/api.ts';
import { readTar } from '#content/ipld/tar-folder.ts';

const folder = { cid: 'root', path: 'below' };
const file = (path: string, bytes: number): Listing => ({ path, type: 'file', bytes, cid: path });
const small = (count: number): Listing[] =>
  Array.from({ length: count }, (_, i) => file(`f${i}`, i % 7));

/** Each file repeats its own name. */
function readsOf(items: readonly Listing[]) {
  const calls: string[] = [];
  const state = { open: 0, read: 0 };
  return {
    calls,
    state,
    async *cat(cid: string, path: string) {
      calls.push(`cat ${cid}/${path}, ${state.open} open`);
      const item = items.find((one) => one.cid === cid || `below/${one.path}` === path);
      yield Buffer.alloc(item?.bytes ?? 0, item?.path);
    },
    async *catEach(files: readonly ListedFile[]) {
      calls.push(`${files.length} files`);
      state.open += 1;
      try {
        for (const { cid, bytes } of files) {
          if (cid === 'lost') throw new AgentError('unavailable', 'nobody has it');
          state.read += 1;
          yield Buffer.alloc(bytes, cid);
        }
      } finally {
        state.open -= 1;
      }
    },
  };
}

test('each run of small files takes one call, and the archive keeps the order', async () => {
  const items: Listing[] = [
    { path: 'empty', type: 'directory', bytes: 0 },
    ...small(1100),
    file('large', 1_100_000),
    { path: 'inline', type: 'file', bytes: 3 },
    file('last', 5),
    { path: 'void', type: 'directory', bytes: 0 },
  ];
  const reads = readsOf(items);
  const found: [string, string | null][] = [];
  for await (const { path, content } of readTar(folderArchive(reads, folder, items)))
    found.push([path, content && (await buffer(content)).toString()]);
  expect(found).toEqual(
    items.map(({ path, type, bytes }) => [
      path,
      type === 'file' ? Buffer.alloc(bytes, path).toString() : null,
    ]),
  );
  expect(reads.calls).toEqual([
    '999 files',
    '101 files',
    'cat large/, 0 open',
    'cat root/below/inline, 0 open',
    '1 files',
  ]);
});

test('a reader that stalls and leaves stops the reads', async () => {
  const reads = readsOf([]);
  const archive = folderArchive(reads, folder, small(5000));
  await vi.waitFor(() => expect(archive).toHaveProperty('writableNeedDrain', true), 30_000);
  archive.destroy();
  await vi.waitFor(() => expect(reads.state.open).toBe(0), 30_000);
  expect(reads.state.read).toBeLessThan(1000);
});

test('a file that cannot be read fails the archive', async () => {
  const archive = folderArchive(readsOf([]), folder, [...small(3), file('lost', 1)]);
  await expect(buffer(archive)).rejects.toMatchObject({ code: 'unavailable' });
});
