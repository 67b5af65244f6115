/**
 * Schedules the collection of unpinned blocks. They are collected shortly after a copy is dropped.
 * They are also collected after every start, because a crash before that or during an add leaves
 * some, and once a day, because some become garbage through time alone.
 */
import type { CidText, Ms, PeerId } from '../../base/brand.ts';
import { mayDrop, type PinRecord } from '../../catalog/query-pins.ts';
import type { ContentEngine, LooseRoots } from '../../content/api.ts';

const collectAfterMs = 30_000;
const collectEveryMs = 86_400_000;
const pageLimit = 1000;

export interface GarbageDeps {
  readonly self: PeerId;
  readonly engine: ContentEngine;
  readonly query: (name: string, args: unknown) => Promise<unknown>;
  readonly paused: () => boolean;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface Garbage {
  start(): void;
  stop(): void;
  dropped(cid: CidText): void;
  collectLater(): void;
}

export function createGarbage(deps: GarbageDeps): Garbage {
  const { self, engine } = deps;
  /** When each recently dropped copy was dropped. Its blocks must stay for a while. */
  const recent = new Map<CidText, Ms>();
  let collectTimer: NodeJS.Timeout | null = null;
  let daily: NodeJS.Timeout | undefined;
  let running = false;

  /** One collection at a time. A copy dropped during one is spared and needs the next. */
  function collectLater(afterMs: Ms = collectAfterMs): void {
    if (!running) return;
    collectTimer ??= setTimeout(async () => {
      const againMs = await collect().catch((error: unknown) => {
        if (running) deps.onFailure('garbage was not collected', error);
        return collectAfterMs;
      });
      collectTimer = null;
      if (againMs !== null) collectLater(againMs);
    }, afterMs);
  }

  /** Pins the loose blocks that are the root of a pin whose other copies are not proved yet. */
  async function keepParts(): Promise<void> {
    for (let after: number | null = 0; after !== null; ) {
      const { cids, next }: LooseRoots = await engine.looseRoots(after);
      for (let at = 0; at < cids.length; at += pageLimit) {
        const answer = await deps.query('pins.getMany', { cids: cids.slice(at, at + pageLimit) });
        const { pins } = answer as { pins: (PinRecord | null)[] };
        const needed = pins.flatMap((pin) => (pin === null || mayDrop(pin, self) ? [] : [pin.cid]));
        for (const cid of await engine.abandoned(needed)) engine.pin(cid);
      }
      after = next;
    }
  }

  /** Collects garbage. Returns the delay until there is more to collect, or null. */
  async function collect(): Promise<Ms | null> {
    if (deps.paused()) return collectAfterMs;
    await keepParts();
    const dueMs = performance.now() - collectAfterMs;
    for (const [cid, atMs] of recent) if (atMs <= dueMs) recent.delete(cid);
    // Spare recent ones: a user may undo a removal, and all nodes collect at about the same time.
    await engine.collectGarbage([...recent.keys()]);
    const [oldestMs] = recent.values();
    if (oldestMs === undefined) return null;
    return Math.max(1, oldestMs + collectAfterMs - performance.now());
  }

  return {
    start: () => {
      running = true;
      collectLater();
      daily = setInterval(collectLater, collectEveryMs);
    },
    stop: () => {
      running = false;
      clearInterval(daily);
      if (collectTimer !== null) clearTimeout(collectTimer);
    },
    dropped: (cid) => {
      recent.delete(cid); // the oldest comes first
      recent.set(cid, performance.now());
      collectLater();
    },
    collectLater: () => collectLater(),
  };
}
