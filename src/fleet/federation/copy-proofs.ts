/**
 * The evidence that the mirror needs before it takes a pin away from peers that the catalog does
 * not know as holders. One of them may have the last good copy, so `min` holders must have hashed
 * all their blocks a moment ago (decision 6). A slow proof goes on beside the mirror's rounds.
 */

import { LRUCache } from 'lru-cache';
import type { CidText, Ms, PeerId } from '#base/brand.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';

const runningMax = 2;
const waitMsMax: Ms = 1000;
const freshMs: Ms = 30_000;
/** After a failure, the pause is at least this long, and this multiple of the proof's duration. */
const pauseMsMin: Ms = 10_000;
const pauseFactor = 20;
const resultsMax = 10_000;

export interface CopyProofsDeps {
  /** Has a holder hash every block of its copy. Rejects unless the copy is whole. */
  readonly verify: (node: PeerId, cid: CidText) => Promise<unknown>;
  readonly nowMs: () => Ms;
  /** A proof has succeeded after `prove` gave up waiting for it. */
  readonly onLate: (cid: CidText) => void;
}

export interface CopyProofs {
  /** False while `prove` is sure to fail. */
  isDue(cid: CidText): boolean;
  /** `read` returns the pin as the catalog has it at that moment. */
  prove(read: () => Promise<PinRecord | null>): Promise<boolean>;
}

/** A proof belongs to one version of the policy and of the allocation. */
const versionOf = ({ version, allocation }: PinRecord): string =>
  `${version} ${allocation.version}`;

export function createCopyProofs(deps: CopyProofsDeps): CopyProofs {
  const running = new Set<CidText>();
  /** `proved` is a version, or null after a failure. */
  const results = new LRUCache<CidText, { proved: string | null; untilMs: Ms }>({
    max: resultsMax,
  });

  function resultOf(cid: CidText): string | null | undefined {
    const result = results.get(cid);
    return result !== undefined && deps.nowMs() < result.untilMs ? result.proved : undefined;
  }

  const isProved = (pin: PinRecord | null): boolean =>
    pin !== null && resultOf(pin.cid) === versionOf(pin);

  const mayBegin = (cid: CidText): boolean =>
    resultOf(cid) !== null && !running.has(cid) && running.size < runningMax;

  async function rehash(pin: PinRecord): Promise<void> {
    const { cid, allocation } = pin;
    const needed = Math.max(1, pin.min);
    const holders = allocation.peers.length < needed ? [] : allocation.peers;
    const begunMs = deps.nowMs();
    running.add(cid);
    const answers = await Promise.allSettled(holders.map(async (node) => deps.verify(node, cid)));
    running.delete(cid);
    const nowMs = deps.nowMs();
    const pauseMs = Math.max(pauseMsMin, pauseFactor * (nowMs - begunMs));
    if (answers.filter(({ status }) => status === 'fulfilled').length >= needed)
      results.set(cid, { proved: versionOf(pin), untilMs: nowMs + freshMs });
    else results.set(cid, { proved: null, untilMs: nowMs + pauseMs });
  }

  return {
    isDue: (cid) => typeof resultOf(cid) === 'string' || mayBegin(cid),
    prove: async (read) => {
      const pin = await read();
      if (pin === null || isProved(pin) || !mayBegin(pin.cid)) return isProved(pin);
      const waiting = Promise.withResolvers<void>();
      const timer = setTimeout(waiting.resolve, waitMsMax);
      let isLate = false;
      const ended = rehash(pin).then(() => {
        if (isLate && isProved(pin)) deps.onLate(pin.cid);
      });
      await Promise.race([ended, waiting.promise]);
      clearTimeout(timer);
      isLate = true;
      return isProved(await read());
    },
  };
}
