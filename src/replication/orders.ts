/**
 * Orders from the acting leader to the nodes. An order carries (epoch, term), and the node checks
 * it against its fence first. So an order from a deposed leader is refused however late it arrives.
 * Orders are only hints and questions: none deletes anything.
 */

import { assert } from '#base/assert.ts';
import type { Ms, PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { within } from '#base/system/deadline.ts';
import {
  decodeNodeMessage,
  encodeNodeMessage,
  type Order,
  type OrderAnswer,
  type OrderResult,
  orderAnswerSchema,
  orderSchema,
} from '#base/wire/cluster/node-message.ts';
import type { ActingRight } from '#cluster/consensus/api.ts';
import type { AgentMetrics } from '#cluster/telemetry/metrics.ts';
import { challengeMsMax, rehashMsMax } from './leader/api.ts';

export interface OrdersDeps {
  readonly self: PeerId;
  readonly metrics: AgentMetrics;
  /** The fence: durable before the order may be executed. */
  readonly order: (right: ActingRight) => Promise<{ execute: boolean; fence: number }>;
  readonly mayAct: () => ActingRight | null;
  readonly request: (to: PeerId, body: Uint8Array, timeoutMs: Ms) => Promise<Uint8Array>;
  /** Hands an order that has passed the fence to the holder. */
  readonly execute: (order: Order['order']) => Promise<OrderResult>;
  readonly onRefused: (from: PeerId, order: Order, fence: number) => void;
  /** An order passed the fence and is being executed. */
  readonly onExecuted: (from: PeerId, order: Order, fence: number) => void;
}

export interface Orders {
  /** Sends an order as the acting leader; throws `not-leader` when this node may not act now. */
  give(to: PeerId, order: Order['order'], timeoutMs: Ms): Promise<OrderAnswer>;
  /** Executes a peer's order. */
  take(from: PeerId, body: Uint8Array): Promise<Uint8Array>;
}

export function createOrders(deps: OrdersDeps): Orders {
  const { metrics } = deps;

  /** The executor has a timeout too: a node that owes a peer too many answers refuses its calls. */
  const execute = (order: Order['order']): Promise<OrderResult> =>
    order.type === 'verify'
      ? within(rehashMsMax, 're-hashing the copy', deps.execute(order))
      : within(challengeMsMax, 'the proof', deps.execute(order));

  async function takeOrder(from: PeerId, order: Order): Promise<OrderAnswer> {
    const { execute: allowed, fence } = await deps.order({ epoch: order.epoch, term: order.term });
    if (!allowed) {
      metrics.count('orders_refused');
      deps.onRefused(from, order, fence);
      return { executed: false, fence, proof: null, blocks: null };
    }
    // The fence has allowed it. Check once more, since this is the only place that executes.
    assert(order.term >= fence, `order of term ${order.term} below the fence ${fence}`);
    metrics.count('orders_executed');
    deps.onExecuted(from, order, fence);
    return { executed: true, fence, ...(await execute(order.order)) };
  }

  return {
    give: async (to, order, timeoutMs) => {
      const right = deps.mayAct();
      if (right === null)
        throw new AgentError('not-leader', 'this node does not act as leader now');
      const full: Order = { ...right, order };
      const answer =
        to === deps.self
          ? // Its own disk may hang, too.
            await within(timeoutMs, `the order ${order.type} to itself`, takeOrder(to, full))
          : decodeNodeMessage(
              'order answer',
              orderAnswerSchema,
              await deps.request(to, encodeNodeMessage(full), timeoutMs),
            );
      if (!answer.executed)
        throw new AgentError(
          'not-leader',
          `order of term ${right.term} refused: the fence is ${answer.fence}`,
        );
      return answer;
    },
    take: async (from, body) =>
      encodeNodeMessage(await takeOrder(from, decodeNodeMessage('order', orderSchema, body))),
  };
}
