/** How blocks go into a connection that takes them slowly, or not at all. */
import type { PeerId } from '@libp2p/interface';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { sendBlocks } from '../../../../../src/content/transfer/legacy/block-sender.ts';
import { dialling, SlowStream } from '../../slow-stream.ts';

function sendOver(stream: SlowStream, count: number): Promise<void> {
  const block = { prefix: new Uint8Array(4), data: new Uint8Array(1000) };
  return sendBlocks(dialling(stream), {} as PeerId, async (send) => {
    for (let i = 0; i < count; i++) await send([block]);
  });
}

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] }));
afterEach(() => void vi.useRealTimers());

test('blocks go out one after the other, for as long as the connection takes some of them', async () => {
  const stream = new SlowStream();
  const sent = sendOver(stream, 3);
  for (const blocks of [1, 2, 3]) {
    await vi.waitFor(() => expect(stream.blocks).toBe(blocks), 30_000);
    for (const bytes of [300, 300, 1000]) {
      await vi.advanceTimersByTimeAsync(50_000);
      stream.take(bytes);
    }
  }
  await sent;
  expect(stream.state).toBe('closed');
});

test('a connection that takes nothing, or closes, ends the sending', async () => {
  for (const end of ['silence', 'close']) {
    const stream = new SlowStream();
    const failed = expect(sendOver(stream, 3)).rejects.toThrow();
    await vi.waitFor(() => expect(stream.blocks).toBe(1), 30_000);
    if (end === 'close') stream.dispatchEvent(new Event('close'));
    else await vi.advanceTimersByTimeAsync(60_000);
    await failed;
    expect([stream.state, stream.blocks]).toEqual(['aborted', 1]);
  }
});
