/** Executes the leader's orders. They are only hints and questions: none deletes anything. */
import type { CidText } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { Order, OrderResult } from '#base/wire/cluster/node-message.ts';
import { attempt, type Procedure, type Runtime } from '../machine/runtime.ts';
import type { HolderCalls } from './api.ts';
import type { Drops } from './drops.ts';
import type { Leases } from './leases.ts';
import type { PinTracker } from './pin-tracker.ts';

interface Parts {
  readonly runtime: Runtime<HolderCalls>;
  readonly tracker: PinTracker;
  readonly drops: Drops;
  readonly leases: Pick<Leases, 'keepDuring'>;
}

type Challenges = Extract<Order['order'], { type: 'challenges' }>;

function* proveAll(
  { picks, nonce, descends }: Challenges,
  { runtime, tracker }: Parts,
): Procedure<NonNullable<OrderResult['proofs']>> {
  const held = yield* runtime.call('store.pinsOf', { cids: picks.map(({ cid }) => cid) });
  const complete = held.filter(({ state }) => state === 'pinned');
  const blocksOf = new Map(complete.map(({ cid, blocks }) => [cid, Math.max(1, blocks)]));
  tracker.recheck(picks.flatMap(({ cid }) => (blocksOf.has(cid) ? [] : [cid])));
  function* prove({ cid, pick }: Challenges['picks'][number]): Procedure<string | null> {
    const blocks = blocksOf.get(cid);
    if (blocks === undefined) return null;
    if (descends) return yield* runtime.call('store.challenge', { cid, pick, nonce });
    return yield* runtime.call('store.prove', { cid, blockIndex: pick % blocks, nonce });
  }
  // Without a proof, the leader has the whole copy re-hashed, which reports the cause.
  return (yield* runtime.all(picks.map(prove))).map((outcome) => {
    if (!outcome.ok) return { proof: null };
    return outcome.value === null ? null : { proof: outcome.value };
  });
}

function* verify(cid: CidText, { runtime, tracker, drops, leases }: Parts): Procedure<number> {
  if (drops.isDropping(cid)) throw new AgentError('unavailable', `${cid} is being dropped here`);
  const outcome = yield* attempt(leases.keepDuring(cid, runtime.call('store.verify', { cid })));
  if (outcome.ok) return outcome.value.blocks;
  if (outcome.error.code === 'not-found') tracker.recheck([cid]);
  throw outcome.error;
}

export function* executeOrder(order: Order['order'], parts: Parts): Procedure<OrderResult> {
  switch (order.type) {
    case 'hurry':
      parts.tracker.recheck(order.cids);
      return { proof: null, blocks: null };
    case 'challenge': {
      const { cid, blockIndex, nonce } = order;
      const proof = yield* parts.runtime.call('store.prove', { cid, blockIndex, nonce });
      return { proof, blocks: null };
    }
    case 'challenges':
      return { proof: null, blocks: null, proofs: yield* proveAll(order, parts) };
    case 'measure': {
      const sizes = yield* parts.runtime.call('store.sizes', { cids: order.cids });
      return { proof: null, blocks: null, sizes: [...sizes] };
    }
    case 'verify':
      return { proof: null, blocks: yield* verify(order.cid, parts) };
  }
}
