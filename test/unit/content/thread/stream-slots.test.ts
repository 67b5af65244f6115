import { PassThrough } from 'node:stream';
import { text } from 'node:stream/consumers';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { createStreamSlots, type InSlot } from '#content/thread/stream-slots.ts';

beforeEach(() => vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'performance'] }));
afterEach(() => vi.useRealTimers());

function upload(inSlot: InSlot) {
  const body = new PassThrough();
  async function* entries() {
    yield { path: 'file', content: body };
  }
  const result = inSlot(entries(), async (watched) => {
    let all = '';
    for await (const { content } of watched) all += content && (await text(content));
    return all;
  }).catch((error: Error) => error.message);
  return { body, result };
}

test('a stalled upload keeps its slot while no other one waits', async () => {
  const { body, result } = upload(createStreamSlots(1));
  await vi.advanceTimersByTimeAsync(600_000);
  body.end('late');
  expect(await result).toBe('late');
});

test('a waiting upload takes the slot of a stalled one, and not that of a slow one', async () => {
  const inSlot = createStreamSlots(2);
  const slow = upload(inSlot);
  const stalled = upload(inSlot);
  const waiting = upload(inSlot);
  waiting.body.end('mine');
  for (let i = 0; i < 4; i++) {
    slow.body.write('.');
    await vi.advanceTimersByTimeAsync(20_000);
  }
  slow.body.end();
  expect(await Promise.all([slow, stalled, waiting].map(({ result }) => result))).toEqual([
    '....',
    'the upload sent nothing for 30 s while other adds waited',
    'mine',
  ]);
});
