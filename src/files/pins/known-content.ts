/**
 * The wait of an add whose content is pinned already. The holders' reports may be older than some
 * damage, and mending that is often why users add content again. So the holders hash their copies,
 * and one that finds a bad block fetches it.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Ms, PeerId } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import { CopiesTimeout } from '#replication/copy-waits.ts';
import type { PinDeps } from './api.ts';
import {
  type Awaited,
  awaitStored,
  type Copied,
  hasCopiesToAwait,
  neededCopiesOf,
  stallMs,
  type Waiting,
} from './holder-wait.ts';

/** A holder whose copy has failed is asked again after this time. */
const againMs: Ms = 500;

/** Like `awaitStored`. */
export async function awaitRehashed(
  deps: PinDeps,
  pin: Awaited & { readonly isSmall: boolean },
  waiting: Waiting,
): Promise<Copied> {
  if (!(await hasCopiesToAwait(deps, pin, waiting))) return awaitStored(deps, pin, waiting);
  const { cid } = pin;
  const needed = await neededCopiesOf(deps, pin);
  const whole = new Set<PeerId>();
  const asked = new Map<PeerId, Promise<void>>();
  const begunMs = performance.now();
  /** When each holder's copy has failed first. */
  const failedMs = new Map<PeerId, Ms>();
  let failure: string | null = null;

  async function rehashOn(peer: PeerId): Promise<void> {
    try {
      await deps.stores().upkeep(peer, { type: 'verify', cid });
      whole.add(peer);
    } catch (thrown) {
      const nowMs = performance.now();
      if (nowMs - failedMs.getOrInsert(peer, nowMs) >= stallMs)
        failure = asAgentError(thrown).message;
      await sleep(againMs);
    }
    asked.delete(peer);
  }

  const leftMs = (): Ms | undefined =>
    waiting.waitMs && Math.max(0, begunMs + waiting.waitMs - performance.now());
  for (let idleMs = 0; whole.size < needed;) {
    await awaitStored(deps, pin, { ...waiting, waitMs: leftMs() });
    for (const { peerId, verified } of (await deps.pin(cid)).copies)
      if (verified && !whole.has(peerId)) asked.getOrInsertComputed(peerId, rehashOn);
    idleMs = asked.size === 0 ? idleMs + againMs : 0;
    if (idleMs >= stallMs) failure = 'the leader names no further holder';
    await Promise.race([...asked.values(), sleep(againMs)]);
    waiting.signal?.throwIfAborted();
    if (leftMs() === 0) failure ??= 'the time is up';
    if (whole.size >= needed || failure === null) continue;
    const why = `${whole.size} of its ${needed} copies were read whole: ${failure}`;
    throw new CopiesTimeout({ cid, verified: whole.size }, why);
  }
  return { verified: whole.size };
}
