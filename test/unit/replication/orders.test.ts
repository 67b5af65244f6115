import { afterEach, expect, test, vi } from 'vitest';
import {
  decodeNodeMessage,
  encodeNodeMessage,
  type Order,
  orderAnswerSchema,
} from '#base/wire/cluster/node-message.ts';
import { type AgentMetrics, createMetrics } from '#cluster/telemetry/metrics.ts';
import { createOrders } from '#replication/orders.ts';

const epoch = 'e'.repeat(32);
const cid = 'bafkreiabcdefgh';
const challenge = { type: 'challenge', cid, blockIndex: 0, nonce: 'n'.repeat(16) } as const;
let metrics: AgentMetrics | null = null;
afterEach(() => metrics?.stop());

/** A node whose fence stands at `fence`; `broken` says yes to everything. */
function setUp(fence: number, broken = false, acts: number | null = null) {
  const holder = { asked: [] as string[], hangs: false };
  const refused: number[] = [];
  const executed: number[] = [];
  const own = createMetrics();
  metrics = own;
  const orders = createOrders({
    self: 'me',
    metrics: own,
    order: ({ term }) => Promise.resolve({ execute: broken || term >= fence, fence }),
    mayAct: () => (acts === null ? null : { epoch, term: acts }),
    request: () => Promise.reject(new Error('nobody is asked')),
    execute: async ({ type }) => {
      holder.asked.push(type);
      return holder.hangs ? new Promise(() => undefined) : { proof: 'the proof', blocks: null };
    },
    onRefused: (_from, order) => refused.push(order.term),
    onExecuted: (_from, order) => executed.push(order.term),
  });
  const take = (term: number, order: Order['order'] = challenge) =>
    orders.take('leader', encodeNodeMessage({ epoch, term, order }));
  return { holder, orders, refused, executed, take };
}

test('an order below the fence is refused and reported, and has no effect', async () => {
  const { holder, refused, executed, take } = setUp(5);
  const answer = decodeNodeMessage('answer', orderAnswerSchema, await take(4));
  expect(answer).toMatchObject({ executed: false, fence: 5, proof: null });
  expect(holder.asked).toEqual([]);
  expect(refused).toEqual([4]);
  expect(executed).toEqual([]);
});

test('an order at the fence is executed', async () => {
  const { holder, executed, take } = setUp(5);
  const answer = decodeNodeMessage('answer', orderAnswerSchema, await take(5));
  expect(answer.executed).toBe(true);
  expect(executed).toEqual([5]);
  expect(answer.proof).toBe('the proof');
  expect(holder.asked).toEqual(['challenge']);
});

test('the executor checks the term itself, even if the fence accepts everything', async () => {
  const { holder, take } = setUp(5, true);
  await expect(take(4)).rejects.toThrow('below the fence');
  expect(holder.asked).toEqual([]);
});

test('a leader that may not act gives no orders', async () => {
  const { orders } = setUp(5);
  await expect(orders.give('other', { type: 'hurry', cids: [] }, 100)).rejects.toMatchObject({
    code: 'not-leader',
  });
});

test('a proof that the leader’s own disk never gives is waited for no longer than another’s', async () => {
  const { holder, orders } = setUp(5, false, 5);
  holder.hangs = true;
  const order = { type: 'challenge', cid: 'a', blockIndex: 0, nonce: 'n' } as const;
  await expect(orders.give('me', order, 20)).rejects.toMatchObject({ code: 'timeout' });
});

test.each([challenge, { type: 'verify', cid } as const])(
  'an order that the disk holds up ($type) is answered when its giver has given up',
  async (order) => {
    const { holder, take } = setUp(5);
    holder.hangs = true;
    vi.useFakeTimers();
    try {
      const answered = expect(take(5, order)).rejects.toMatchObject({ code: 'timeout' });
      await vi.advanceTimersByTimeAsync(600_000);
      await answered;
    } finally {
      vi.useRealTimers();
    }
  },
);
