/** A copy of a pushed message is known by its topic and bytes, and nothing else is. */
import { expect, test } from 'vitest';
import { messageId } from '#cluster/mesh/host.ts';

const bytes = (...list: number[]): Uint8Array => Uint8Array.from(list);

test('copies have one id, other bytes and topics have another', () => {
  const message = { topic: 'health', data: bytes(1, 200) };
  expect(messageId({ ...message })).toEqual(messageId(message));
  const others = [
    { ...message, data: bytes(1, 201) },
    { ...message, topic: 'members' },
    { topic: 'healt', data: bytes(104, 1, 200) },
    { topic: 'health', data: bytes() },
  ];
  const ids = [message, ...others].map((one) => messageId(one).toString('hex'));
  expect(new Set(ids).size).toBe(ids.length);
});
