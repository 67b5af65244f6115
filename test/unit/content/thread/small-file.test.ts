/** Which adds count as one small file, and that reading ahead loses nothing of the others. */
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { expect, test } from 'vitest';
import { smallFileOf } from '#content/thread/small-file.ts';

const entriesOf = (files: readonly (readonly number[])[]) =>
  Readable.from(
    files.map((sizes, i) => ({
      path: `f${i}`,
      content: Readable.from(sizes.map((size) => Buffer.alloc(size, 1))),
    })),
  );

test('one file of up to 64 KiB is joined', async () => {
  const bytes = new Uint8Array(65_536).fill(1);
  expect(await smallFileOf(entriesOf([[65_000, 536]]))).toEqual({ path: 'f0', bytes });
});

test.each([
  [[[65_000, 537, 3]], [65_540]],
  [
    [[1, 2], [4]],
    [3, 4],
  ],
  [[], []],
])('the entries %j come through whole', async (files, sizes) => {
  const entries = await smallFileOf(entriesOf(files));
  if ('bytes' in entries) return expect.fail('it is not one small file');
  const found: number[] = [];
  for await (const { content } of entries) if (content) found.push((await buffer(content)).length);
  expect(found).toEqual(sizes);
});
