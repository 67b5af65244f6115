/**
 * Waiting for a change of one index entry. Nothing tells of single entries, so whoever waits looks
 * again, but only after something was applied here, and not more often than a few times a second.
 */
import type { IncomingMessage } from 'node:http';
import type { Agent, Fresh } from '../../agent/api.ts';
import type { LogIndex, Ms } from '../../base/brand.ts';
import { AgentError } from '../../base/error.ts';

export const waitMsMax: Ms = 60_000;
const waitersMax = 256;
const lookEveryMs: Ms = 100;

interface Look {
  readonly fresh: Omit<Fresh<unknown>, 'value'>;
  readonly entry: { readonly version: LogIndex } | null;
}

interface Wait {
  /** What the caller knows already; 0: there is no entry. */
  readonly unlessVersion: LogIndex;
  readonly waitMs: Ms;
}

/** Versions are log indexes: a copy that is behind the caller's has nothing new to tell. */
const isNews = ({ fresh, entry }: Look, unlessVersion: LogIndex): boolean =>
  fresh.appliedIndex >= unlessVersion && (entry?.version ?? 0) !== unlessVersion;

/** Who only closed its own side still gets its answer, but may as well be gone. */
const hasHungUp = ({ socket }: IncomingMessage): boolean =>
  socket.readableEnded || socket.destroyed;

export function createIndexWait(agent: Agent) {
  let waiters = 0;

  /** Waits until more than `seen` is applied; false: the time is over, or nobody waits any more. */
  async function hasMoved(seen: LogIndex, endMs: Ms, caller: IncomingMessage): Promise<boolean> {
    for (;;) {
      const leftMs = Math.max(0, endMs - performance.now());
      await new Promise((resolve) => setTimeout(resolve, Math.min(lookEveryMs, leftMs)));
      if (performance.now() >= endMs || hasHungUp(caller)) return false;
      if (agent.freshness().appliedIndex > seen) return true;
    }
  }

  /** The first look that shows another version, or what there is when the waiting ends. */
  return async function untilOther<T extends Look>(
    first: T,
    look: () => Promise<T>,
    { unlessVersion, waitMs }: Wait,
    caller: IncomingMessage,
  ): Promise<T> {
    if (isNews(first, unlessVersion)) return first;
    if (waiters >= waitersMax)
      throw new AgentError('overloaded', `${waitersMax} callers wait for index entries already`);
    waiters += 1;
    try {
      const endMs = performance.now() + waitMs;
      for (let last = first; ; ) {
        const goesOn = await hasMoved(last.fresh.appliedIndex, endMs, caller);
        last = await look();
        if (!goesOn || isNews(last, unlessVersion)) return last;
      }
    } finally {
      waiters -= 1;
    }
  };
}
