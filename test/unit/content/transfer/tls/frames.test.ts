/** The frames between content hosts, however the network cuts them. */
import { expect, test } from 'vitest';
import {
  createFrameReader,
  decodeEntries,
  encodeEntries,
  encodeFrame,
} from '#content/transfer/tls/frames.ts';
import { rawBlock } from '../../dag-blocks.ts';

const entries = ['a', 'b'].map((text, code) => ({ code, cid: rawBlock(text).cid }));

test.each([1, 4, 5, 7, 1000])('frames arrive whole from chunks of %i bytes', (size) => {
  const frames = [
    { type: 2, body: encodeEntries(entries) },
    { type: 200, body: Buffer.alloc(0) },
    { type: 4, body: Buffer.from('a block') },
  ];
  const bytes = Buffer.concat(frames.flatMap(({ type, body }) => encodeFrame(type, [body])));
  const reader = createFrameReader();
  const read = [];
  for (let at = 0; at < bytes.length; at += size)
    read.push(...reader.push(bytes.subarray(at, at + size)));
  expect(read).toEqual(frames);
  expect(reader.unfinished()).toBeNull();
});

test('a frame that claims too many bytes is refused at its head', () => {
  const head = Buffer.from('04ffffffff', 'hex');
  expect(() => createFrameReader().push(head)).toThrow('a frame has 4294967295 bytes');
});

test('entries are read back, and cut ones are refused', () => {
  const body = encodeEntries(entries);
  const read = [...decodeEntries(body)].map(({ code, cid }) => `${code} ${cid}`);
  expect(read).toEqual(entries.map(({ code, cid }) => `${code} ${cid}`));
  for (const length of [1, 2, 10, body.length - 1])
    expect(() => [...decodeEntries(body.subarray(0, length))]).toThrow('cut off');
});
