import { EventEmitter } from 'node:events';
import { expect, test } from 'vitest';
import { blockByBlock } from '#api/http/server/byte-range.ts';
import { createReaders } from '#api/http/server/readers.ts';
import type { Exchange } from '#api/http/server/route.ts';
import { lend } from '#base/system/lent-buffers.ts';

test('a block that arrives after its client has left is given back', async () => {
  const socket = new EventEmitter();
  const exchange = {
    request: { raw: { socket } },
    reply: { raw: new EventEmitter() },
  } as unknown as Exchange;
  createReaders()(exchange);
  const block = new Uint8Array(2 ** 20);
  lend(block.buffer, () => block.buffer.transfer(0));
  async function* source() {
    socket.emit('close');
    yield block;
  }
  await expect(blockByBlock(exchange.reply, source())).rejects.toMatchObject({ code: 'stopped' });
  expect(block.buffer.detached).toBe(true);
});
