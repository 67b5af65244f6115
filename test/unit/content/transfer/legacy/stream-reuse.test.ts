/** Which bitswap messages share a stream. */
import type { PeerId, Stream } from '@libp2p/interface';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { reusingStreams } from '../../../../../src/content/transfer/legacy/bitswap-host.ts';
import { bitswapProtocol } from '../../../../../src/content/transfer/legacy/block-sender.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function setUp() {
  const dial = reusingStreams(async () => {
    const stream = { status: 'open', writeStatus: 'writable', writeBufferLength: 0 };
    const close = async () => void Object.assign(stream, { status: 'closed' });
    return Object.assign(stream, { close }) as unknown as Stream;
  });
  return (peer: string) => dial(peer as unknown as PeerId, bitswapProtocol);
}

test('a finished stream carries the next message to the same peer, and is closed when old', async () => {
  const open = setUp();
  const first = await open('a');
  expect(await open('a')).not.toBe(first);
  await first.close();
  expect(await open('b')).not.toBe(first);
  expect(await open('a')).toBe(first);
  await first.close();
  await vi.advanceTimersByTimeAsync(2000);
  expect(first.status).toBe('closed');
});

test.each([{ status: 'reset' }, { writeBufferLength: 1 }])('not one with %j', async (state) => {
  const open = setUp();
  const first = await open('a');
  Object.assign(first, state);
  await first.close();
  expect(await open('a')).not.toBe(first);
});
