/** Few bytes that stand for very many values are refused before they are decoded. */
import { expect, test } from 'vitest';
import { decodeMessage } from '#base/wire/cluster/consensus-message.ts';
import { decodeDifference } from '#base/wire/cluster/gossip.ts';
import { decodeNodeMessage, helloSchema } from '#base/wire/cluster/node-message.ts';
import { encode } from '#base/wire/encoding/cbor.ts';
import { holdsMoreThan, messageItemsMax } from '#base/wire/encoding/cbor-items.ts';
import { frameBytesMax } from '#base/wire/encoding/frame.ts';

/** An array of `items` empty maps. */
function crowded(items: number): Uint8Array {
  const bytes = Buffer.alloc(5 + items, 0xa0);
  bytes[0] = 0x9a;
  bytes.writeUInt32BE(items, 1);
  return new Uint8Array(bytes);
}

test.each([
  ['numbers of every length', [0, 23, 24, 255, 256, 65_536, 2 ** 40, -1, 0.5, 1.1], 11],
  ['texts and bytes', ['', 'a'.repeat(300), new Uint8Array(70_000), 'é'], 5],
  ['maps, with their keys', { a: { b: [true, null] }, c: 'x'.repeat(30) }, 9],
])('it counts %s', (_, value, items) => {
  const bytes = encode(value);
  expect([holdsMoreThan(items - 1, bytes), holdsMoreThan(items, bytes)]).toEqual([true, false]);
});

test('lengths without an end, and lengths beyond it', () => {
  // The end mark counts, too.
  expect(holdsMoreThan(3, Uint8Array.of(0x9f, 0x80, 0x80, 0xff))).toBe(true);
  expect(holdsMoreThan(1, Uint8Array.of(0x5b, 255, 255, 255, 255, 255, 255, 255, 255))).toBe(false);
  expect(holdsMoreThan(1, Uint8Array.of(0x5b, 0, 0))).toBe(false);
});

test('no peer holds up a node by one message of empty values', () => {
  const bytes = crowded(frameBytesMax - 200);
  const refused = expect.objectContaining({ code: 'too-large' });
  expect(() => decodeMessage(bytes)).toThrow(refused);
  expect(() => decodeNodeMessage('hello', helloSchema, bytes)).toThrow(refused);
  expect(() => decodeDifference(bytes)).toThrow(refused);
  expect(() => decodeDifference(crowded(messageItemsMax - 1))).toThrow('expected object');
});
