/**
 * Orders from the acting leader to the nodes. An order carries (epoch, term), and the node checks
 * it against its fence first. So an order from a deposed leader is refused however late it arrives.
 * Orders are only hints and questions: none deletes anything.
 */

import { assert } from '../base/assert.ts';
import type { CidText, Ms, PeerId } from '../base/brand.ts';
import { AgentError, asAgentError } from '../base/error.ts';
import type { ActingRight } from '../consensus/api.ts';
import type { ContentEngine } from '../content/api.ts';
import type { AgentMetrics } from '../node/telemetry/metrics.ts';
import { within } from '../system/deadline.ts';
import {
  decodeNodeMessage,
  encodeNodeMessage,
  type Order,
  type OrderAnswer,
  orderAnswerSchema,
  orderSchema,
} from '../wire/node-message.ts';

/**
 * The timeout for both sender and executor. The executor needs one too, because a node that owes a
 * peer too many answers refuses all its calls.
 */
export const proofMsMax: Ms = 10_000;
/** Hashing a whole copy again takes as long as its disk needs. */
export const rereadMsMax: Ms = 600_000;

export interface OrdersDeps {
  readonly self: PeerId;
  readonly engine: ContentEngine;
  readonly metrics: AgentMetrics;
  /** The fence: durable before the order may be executed. */
  readonly order: (right: ActingRight) => Promise<{ execute: boolean; fence: number }>;
  readonly mayAct: () => ActingRight | null;
  readonly request: (to: PeerId, body: Uint8Array, timeoutMs: Ms) => Promise<Uint8Array>;
  readonly onHurry: (cids: readonly CidText[]) => void;
  /** The leader expected complete copies of these pins here. */
  readonly onMissing: (cids: readonly CidText[]) => void;
  /** A copy that the leader had read again turned out to be damaged. */
  readonly onDamaged: () => void;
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
  const { engine, metrics } = deps;

  async function proveAll({ picks, nonce }: Extract<Order['order'], { type: 'challenges' }>) {
    const held = await engine.pinsOf(picks.map(({ cid }) => cid));
    const complete = held.filter(({ state }) => state === 'pinned');
    const blocksOf = new Map(complete.map(({ cid, blocks }) => [cid, Math.max(1, blocks)]));
    deps.onMissing(picks.flatMap(({ cid }) => (blocksOf.has(cid) ? [] : [cid])));
    const proveOne = async ({ cid, pick }: (typeof picks)[number]) => {
      const blocks = blocksOf.get(cid);
      if (blocks === undefined) return null;
      // Without a proof, the leader has the whole copy read again, which reports the cause.
      return { proof: await engine.prove(cid, pick % blocks, nonce).catch(() => null) };
    };
    return Promise.all(picks.map(proveOne));
  }

  async function verify(cid: CidText): Promise<number> {
    try {
      return (await within(rereadMsMax, 'reading the copy again', engine.verify(cid))).blocks;
    } catch (thrown) {
      const { code } = asAgentError(thrown);
      if (code === 'damaged') deps.onDamaged();
      if (code === 'not-found') deps.onMissing([cid]);
      throw thrown;
    }
  }

  async function execute(
    order: Order['order'],
  ): Promise<Pick<OrderAnswer, 'proof' | 'blocks' | 'proofs'>> {
    switch (order.type) {
      case 'hurry':
        deps.onHurry(order.cids);
        return { proof: null, blocks: null };
      case 'challenge': {
        const proof = engine.prove(order.cid, order.blockIndex, order.nonce);
        return { proof: await within(proofMsMax, 'the proof', proof), blocks: null };
      }
      case 'challenges': {
        const proofs = await within(proofMsMax, 'the proofs', proveAll(order));
        return { proof: null, blocks: null, proofs };
      }
      case 'verify':
        return { proof: null, blocks: await verify(order.cid) };
    }
  }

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

/** One block of a copy, chosen by the leader, and a nonce that nobody could have known. */
export interface Challenge {
  readonly cid: CidText;
  readonly blockIndex: number;
  readonly nonce: string;
}
