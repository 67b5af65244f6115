import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { linesOf } from '#cli/lines.ts';

const read = async (...chunks: Buffer[]) =>
  (await Readable.from(linesOf(Readable.from(chunks), 10)).toArray()).map(
    ({ number, text, error }) => `${number} ${error ?? text}`,
  );

test.each(['utf8', 'utf16le'] as const)(
  'lines in %s are split wherever chunks end',
  async (encoding) => {
    const bytes = Buffer.from('\ufeffä\r\nb\n\nc\rd', encoding);
    for (let at = 2; at < bytes.length; at++)
      expect(await read(bytes.subarray(0, at), bytes.subarray(at))).toEqual([
        '1 ä',
        '2 b',
        '4 c',
        '5 d',
      ]);
  },
);

test('a line that is too long fails alone', async () => {
  const long = Array(5).fill(Buffer.from('xxxxxxxx'));
  expect(await read(...long, Buffer.from('\nok'))).toEqual(['1 it has over 10 bytes', '2 ok']);
});

test('another encoding is refused with the remedy', async () => {
  await expect(read(Buffer.from('ä', 'latin1'))).rejects.toThrow('is not UTF-8; save it');
});
