/**
 * Schedules the collection of unpinned blocks. They are collected shortly after a copy is dropped.
 * They are also collected after every start, because a crash before that or during an add leaves
 * some, and once a day, because some become garbage through time alone.
 *
 * A part of removed content may be a pin of its own that is still being copied from here. It is
 * pinned first, and then held like any other copy that has not been released.
 */
import type { CidText, Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { mayDrop } from '#cluster/catalog/pins/query-pins.ts';
import type { Outcome } from '../machine/api.ts';
import { attempt, type Procedure } from '../machine/runtime.ts';
import type { Collected, HolderContext } from './api.ts';
import type { Leases } from './leases.ts';

const collectAfterMs: Ms = 30_000;
/** A collection reads all loose blocks' rows, so the next waits this multiple of its duration. */
const pauseFactor = 20;
const collectEveryMs: Ms = 86_400_000;
const failureText = 'garbage was not collected';

export interface Garbage {
  start(): void;
  dropped(cid: CidText): void;
  collectLater(): void;
  /** Spares no dropped copy. */
  collectNow(): Procedure<Collected>;
  /** The age of the oldest dropped copy whose blocks are still there, or null. */
  forMs(): Ms | null;
}

export function createGarbage(context: HolderContext, leases: Pick<Leases, 'adopt'>): Garbage {
  const { runtime, query, self, limits } = context;
  /** When each recently dropped copy was dropped, oldest first. Its blocks stay for a while. */
  const recent = new Map<CidText, Ms>();
  const wanted = runtime.signal();
  const demanded = runtime.signal();
  const waiting: ((outcome: Outcome<Collected>) => void)[] = [];
  /** When the oldest copy was dropped whose collection has begun and not ended. */
  let collectingMs: Ms | null = null;

  /** Pins the loose blocks that are the root of a pin whose other copies are not proved yet. */
  function* keepParts(): Procedure {
    for (let after: number | null = 0; after !== null;) {
      const page: { cids: readonly CidText[]; next: number | null } = yield* runtime.call(
        'store.looseRoots',
        { after },
      );
      for (let at = 0; at < page.cids.length; at += limits.page) {
        const cids = page.cids.slice(at, at + limits.page);
        const { pins } = yield* query('pins.getMany', { cids });
        const needed = pins.flatMap((pin) => (pin === null || mayDrop(pin, self) ? [] : [pin.cid]));
        if (needed.length === 0) continue;
        const abandoned = yield* runtime.call('store.abandoned', { cids: needed });
        yield* runtime.call('store.pin', { cids: abandoned });
        // A state leaves no tombstone, and its pin may be gone before the tracker sees this copy.
        for (const pin of pins)
          if (pin?.kind === 'state' && abandoned.includes(pin.cid)) leases.adopt(pin);
      }
      after = page.next;
    }
  }

  /** Collects garbage, apart from the copies that were dropped after `dueMs`. */
  function* collect(dueMs: Ms): Procedure<Collected> {
    const due = [...recent].filter(([, atMs]) => atMs <= dueMs);
    // A part may have been pinned by an entry that this node has not applied yet.
    if (due.length > 0) yield* runtime.call('catalog.catchUp', null);
    yield* keepParts();
    collectingMs ??= due[0]?.[1] ?? null;
    for (const [cid, atMs] of due) if (recent.get(cid) === atMs) recent.delete(cid);
    // A user may undo a removal, and all nodes collect at about the same time.
    const collected = yield* runtime.call('store.collect', { spared: [...recent.keys()] });
    collectingMs = null;
    return collected;
  }

  /** Returns the delay until there is more to collect, or null. */
  function* round(): Procedure<Ms | null> {
    const askers = waiting.splice(0);
    if (context.paused() && askers.length === 0) return collectAfterMs;
    const begunMs = runtime.nowMs();
    const outcome = yield* attempt(collect(begunMs - (askers.length ? 0 : collectAfterMs)));
    for (const tell of askers) tell(outcome);
    if (!outcome.ok) {
      runtime.failure(failureText, outcome.error);
      return collectAfterMs;
    }
    // A busy name drops a copy every second, and each collection would read the spared ones again.
    const newestMs = [...recent.values()].at(-1);
    if (newestMs === undefined) return null;
    const pauseMs = Math.min(collectAfterMs, pauseFactor * (runtime.nowMs() - begunMs));
    return Math.max(pauseMs, newestMs + collectAfterMs - runtime.nowMs());
  }

  function* loop(): Procedure {
    for (let delayMs: Ms | null = collectAfterMs; ;) {
      if (delayMs === null) yield* wanted.wait(collectEveryMs);
      yield* demanded.wait(delayMs ?? collectAfterMs);
      wanted.clear();
      demanded.clear();
      delayMs = yield* round();
    }
  }

  function* collectNow(): Procedure<Collected> {
    const ended = runtime.signal();
    const outcomes: Outcome<Collected>[] = [];
    waiting.push((outcome) => {
      outcomes.push(outcome);
      ended.raise();
    });
    wanted.raise();
    demanded.raise();
    yield* ended.wait(collectEveryMs);
    const [outcome] = outcomes;
    if (outcome?.ok) return outcome.value;
    throw outcome?.error ?? new AgentError('timeout', 'the collection has not ended');
  }

  return {
    start: () => runtime.spawn(failureText, loop()),
    dropped: (cid) => {
      recent.delete(cid);
      recent.set(cid, runtime.nowMs());
      wanted.raise();
    },
    collectLater: wanted.raise,
    collectNow,
    forMs: () => {
      const [oldestMs = null] = recent.values();
      const sinceMs = collectingMs ?? oldestMs;
      return sinceMs === null ? null : runtime.nowMs() - sinceMs;
    },
  };
}
