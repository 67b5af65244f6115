/**
 * Puts off the start of a leecher's content thread until it is needed, usually by a read. Until
 * then this file answers for the empty store. It also knows the host's id, so the members admit the
 * host before its first dial. A store that still holds something is opened at once, and serves it.
 */

import { mkdir } from 'node:fs/promises';
import { isDeepStrictEqual } from 'node:util';
import type { CidText, EpochId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { freeBytesOf } from '#base/system/disk-space.ts';
import type { Provider } from '#base/wire/provider.ts';
import type { ContentEngine } from '../api.ts';
import { forwardReads } from '../forward-reads.ts';
import { parseCid } from '../ipld/cid-text.ts';
import { reserveOf } from '../stores/disk-quota.ts';
import { isEmptyStore } from '../stores/empty-store.ts';
import type { EmbeddedOptions } from '../stores/options.ts';
import { hostIdOf, openHostKey } from '../transfer/host-key.ts';
import type { EmbeddedEngine, EngineDeps } from './embedded-engine.ts';

export interface RestingEngine extends ContentEngine {
  /** Makes this an engine like any other, for a node that may store content from now on. */
  promote(): Promise<void>;
}

export function createRestingEngine(
  thread: EmbeddedEngine,
  report: EngineDeps['report'],
  options: Pick<EmbeddedOptions, 'dir' | 'reserveBytes' | 'roomFor' | 'storeBytesMax'>,
): RestingEngine {
  const { dir } = options;
  /** The host as it is published until the thread's first start has ended; otherwise null. */
  let resting: Provider | null = null;
  let waking: Promise<void> | null = null;
  let epoch: EpochId | null = null;
  let isStopped = false;

  async function start(): Promise<void> {
    if (!isEmptyStore(dir)) return thread.start();
    try {
      await mkdir(dir, { recursive: true, mode: 0o700 });
      const key = await openHostKey(dir, (detail) =>
        report({ type: 'content-damage', damage: { what: 'host-key', detail } }),
      );
      resting = { peerId: hostIdOf(key), addresses: [], onDemand: true, callers: [] };
    } catch {
      // The thread meets the same fault, reports it and tries again.
      return thread.start();
    }
    thread.setOnDemand(true);
  }

  async function startThread(): Promise<void> {
    const published = resting;
    try {
      if (isStopped) throw new AgentError('stopped', 'the agent is stopping');
      await thread.start();
      if (epoch !== null) await thread.leases(epoch);
    } finally {
      resting = null;
    }
    const provider = thread.provider();
    if (!isDeepStrictEqual(provider, published)) report({ type: 'content-moved', provider });
  }

  async function wake(): Promise<void> {
    if (resting === null) return;
    waking ??= startThread();
    await waking;
  }

  function promote(): Promise<void> {
    thread.setOnDemand(false);
    return wake();
  }

  type Call<Args extends unknown[], Result> = (...args: Args) => Promise<Result>;

  const after =
    <Args extends unknown[], Result>(first: () => Promise<void>, call: Call<Args, Result>) =>
    (...args: Args): Promise<Result> =>
      resting === null ? call(...args) : first().then(() => call(...args));

  const ifResting =
    <Args extends unknown[], Result>(
      call: Call<Args, Result>,
      answer: (...args: Args) => NoInfer<Result>,
    ) =>
    async (...args: Args): Promise<Result> =>
      resting === null ? call(...args) : answer(...args);

  async function usage(): ReturnType<ContentEngine['usage']> {
    const leftBytes = Math.max(0, (await freeBytesOf(dir)) - reserveOf(options));
    const bytesFree = Math.min(leftBytes, options.storeBytesMax ?? Infinity);
    return { bytesStored: 0, bytesFree, blocks: 0 };
  }

  function pin(cid: CidText): void {
    const pinNow = (): void => thread.pin(cid);
    if (resting === null) pinNow();
    else {
      parseCid(cid, 'cid');
      // A thread that did not start reports the pin as failed.
      promote().then(pinNow, pinNow);
    }
  }

  return {
    ...forwardReads(() => thread, wake),
    // The rest is listed, so that the compiler asks what a new member does while the thread rests.
    name: thread.name,
    setProviders: thread.setProviders,
    setSendLimit: thread.setSendLimit,
    setNetworkKeys: thread.setNetworkKeys,
    takeSendTurn: thread.takeSendTurn,
    unclaimAdded: thread.unclaimAdded,
    onPinChange: thread.onPinChange,
    start,
    stop: () => {
      isStopped = true;
      return thread.stop();
    },
    promote,
    provider: () => resting ?? thread.provider(),

    usage: () => (resting === null ? thread.usage() : usage()),
    pins: ifResting(thread.pins, () => []),
    pinsOf: ifResting(thread.pinsOf, () => []),
    leases: ifResting(thread.leases, (of) => {
      epoch = of;
      return [];
    }),
    abandoned: ifResting(thread.abandoned, () => []),
    looseRoots: ifResting(thread.looseRoots, () => ({ cids: [], next: null })),
    sizesOf: ifResting(thread.sizesOf, (cids) => cids.map(() => null)),
    distinctBytes: ifResting(thread.distinctBytes, () => ({ cids: [], bytes: 0 })),
    retry: ifResting(thread.retry, () => 0),
    beginPass: ifResting(thread.beginPass, () => undefined),
    collectGarbage: ifResting(thread.collectGarbage, () => ({ blocks: 0, bytes: 0 })),
    reclaim: ifResting(thread.reclaim, () => ({ leftInKubo: false })),

    verify: after(wake, thread.verify),
    lostPaths: after(wake, thread.lostPaths),
    challenge: after(wake, thread.challenge),
    prove: after(wake, thread.prove),
    unpin: after(wake, thread.unpin),
    endLeases: after(wake, thread.endLeases),
    endLeasesOfAdds: after(wake, thread.endLeasesOfAdds),
    pullSnapshot: after(wake, thread.pullSnapshot),

    pin,
    offerSnapshot: after(promote, thread.offerSnapshot),
    pinPushed: after(promote, thread.pinPushed),
    prepare: after(promote, thread.prepare),
    add: after(promote, thread.add),
    addCar: after(promote, thread.addCar),
  };
}
