/**
 * Long polling for a change of one index entry. There are no per-entry notifications, so a waiter
 * reads the entry again after the applied index has moved, at most ten times a second.
 */
import type { IncomingMessage } from 'node:http';
import type { LogIndex, Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { Fresh } from '#files/pins/api.ts';
import type { Agent } from '../agent.ts';

export const waitMsMax: Ms = 60_000;
const waitersMax = 256;
const pollEveryMs: Ms = 100;

interface EntryRead {
  readonly fresh: Omit<Fresh<unknown>, 'value'>;
  readonly entry: { readonly version: LogIndex } | null;
}

interface Wait {
  /** The version that the caller already knows; 0 if it knows of no entry. */
  readonly unlessVersion: LogIndex;
  readonly waitMs: Ms;
}

/** Versions are log indexes, so a replica that is behind the caller has nothing new. */
const isNews = ({ fresh, entry }: EntryRead, unlessVersion: LogIndex): boolean =>
  fresh.appliedIndex >= unlessVersion && (entry?.version ?? 0) !== unlessVersion;

/** A half-closed client still gets a response, but does not keep waiting. */
const hasHungUp = ({ socket }: IncomingMessage): boolean =>
  socket.readableEnded || socket.destroyed;

export function createIndexWait(agent: Pick<Agent, 'freshness'>) {
  let waiters = 0;

  /** Waits until more than `seen` is applied; false on timeout or disconnect. */
  async function hasMoved(seen: LogIndex, endMs: Ms, caller: IncomingMessage): Promise<boolean> {
    for (;;) {
      const leftMs = Math.max(0, endMs - performance.now());
      await new Promise((resolve) => setTimeout(resolve, Math.min(pollEveryMs, leftMs)));
      if (performance.now() >= endMs || hasHungUp(caller)) return false;
      if (agent.freshness().appliedIndex > seen) return true;
    }
  }

  /** Returns the first read with another version, or the last read when the wait ends. */
  return async function untilOther<T extends EntryRead>(
    first: T,
    read: () => Promise<T>,
    { unlessVersion, waitMs }: Wait,
    caller: IncomingMessage,
  ): Promise<T> {
    if (isNews(first, unlessVersion)) return first;
    if (waiters >= waitersMax)
      throw new AgentError('overloaded', `${waitersMax} callers wait for index entries already`);
    waiters += 1;
    try {
      const endMs = performance.now() + waitMs;
      for (let last = first; ;) {
        const goesOn = await hasMoved(last.fresh.appliedIndex, endMs, caller);
        last = await read();
        if (!goesOn || isNews(last, unlessVersion)) return last;
      }
    } finally {
      waiters -= 1;
    }
  };
}
