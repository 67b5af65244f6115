/** The bytes of Bitswap's and the DHT's messages, and the limits on what a peer may send. */
import { CID } from 'multiformats/cid';
import { expect, test } from 'vitest';
import { encodeVarint } from '#content/ipld/car-file.ts';
import { decodeAnswers, encodeWants } from '#content/transfer/network/bitswap-messages.ts';
import { decodeDhtAnswer, encodeRequest } from '#content/transfer/network/dht-messages.ts';

const bytes = (text: string) => Buffer.from(text, 'hex');
const hex = (data: Uint8Array) => Buffer.from(data).toString('hex');
const field = (tag: string, value: string) => tag + hex(encodeVarint(value.length / 2)) + value;
const cid = CID.parse('bafkqaaa');
const block = '1a0a0a040155122012026869';
const presence = (type: string) => `22080a040155000010${type}`;

test('a want and a cancel', () => {
  const message = encodeWants([false, true].map((isCancel) => ({ cid, isCancel })));
  expect(hex(message)).toBe('180a160a0a0a0401550000100128010a080a04015500001801');
});

test('DHT requests', () => {
  const key = bytes('aa');
  const value = bytes('bb');
  const provider = { id: bytes('cc'), addresses: [bytes('dd')] };
  expect(hex(encodeRequest({ type: 'findNode', key }))).toBe('0508041201aa');
  expect(hex(encodeRequest({ type: 'putValue', key, value }))).toBe('0d08001201aa1a060a01aa1201bb');
  expect(hex(encodeRequest({ type: 'addProvider', key, provider }))).toBe(
    '0d08021201aa4a060a01cc1201dd',
  );
});

test("a block is not copied, and a peer's wantlist and unknown values are skipped", () => {
  const message = bytes(`0a01ff${['00', '01', '07'].map(presence).join('')}7801${block}`);
  const { blocks, missing } = decodeAnswers(message);
  expect(missing.map(String)).toEqual([`${cid}`]);
  expect(blocks).toMatchObject([{ code: 0x12, size: 32 }]);
  message.write('o', message.length - 1);
  expect(blocks.map((one) => hex(one.bytes))).toEqual(['686f']);
});

test('a message may have 10,000 blocks', () => {
  expect(decodeAnswers(bytes(block.repeat(10_000))).blocks).toHaveLength(10_000);
});

test.each([
  ['too many blocks', decodeAnswers, '1a00'.repeat(10_001)],
  ['too many presences', decodeAnswers, '2200'.repeat(10_001)],
  ['too many of both', decodeAnswers, '1a002200'.repeat(5001)],
  ['a cut block', decodeAnswers, block.slice(0, -2)],
  ['a length beyond its end', decodeAnswers, '1affffffff0f'],
  ['deeply nested groups', decodeAnswers, '7b'.repeat(100_000)],
  ['too many peers', decodeDhtAnswer, '4200'.repeat(10_001)],
  ['too many providers', decodeDhtAnswer, '4a00'.repeat(120_000)],
  ['too many addresses', decodeDhtAnswer, field('42', '1200'.repeat(10_001))],
])('a message with %s is refused', (_, decode, message) => {
  expect(() => decode(bytes(message))).toThrow('is malformed');
});

test('surplus peers and addresses, and overlong ones, are ignored', () => {
  const peer = `0a01cc${field('12', 'ee'.repeat(513))}${'1201dd'.repeat(65)}`;
  const { closer, providers } = decodeDhtAnswer(
    bytes((field('42', peer) + field('4a', peer)).repeat(65)),
  );
  expect([closer.length, providers.length]).toEqual([24, 64]);
  expect(closer[0]?.addresses.map(hex)).toEqual(Array(64).fill('dd'));
  expect(decodeDhtAnswer(bytes(field('42', field('0a', 'cc'.repeat(65))))).closer).toEqual([]);
});

test("this node's entry is found among 50,000 providers", () => {
  const ownId = 'cc'.repeat(34);
  const entryOf = (id: string) => field('4a', field('0a', id));
  const message = bytes(entryOf('aa'.repeat(34)).repeat(50_000) + entryOf(ownId));
  const { providers } = decodeDhtAnswer(message, bytes(ownId));
  expect(providers.map(({ id }) => hex(id)).indexOf(ownId)).toBe(64);
});
