/**
 * Admits to the content host only the content hosts of certified members, which the agent passes in
 * as providers. A content host has its own key, and its node publishes that key in signed gossip.
 * The gossip may arrive just after the first dial, so an unknown peer waits briefly and is refused
 * if it is still unknown.
 */
import type { Ms } from '#base/brand.ts';

const waitMsDefault: Ms = 3000;
const waitingMax = 200;

export interface Admission {
  /** Replaces the set. */
  set(peers: readonly string[]): void;
  has(peer: string): boolean;
  /** Resolves to true if the peer is a member now or becomes one within the wait. */
  admits(peer: string): Promise<boolean>;
  /** Refuses all waiting peers. */
  stop(): void;
}

export function createAdmission(waitMs: Ms = waitMsDefault): Admission {
  let members = new Set<string>();
  const waiting = new Map<() => void, string>();

  function admits(peer: string): Promise<boolean> {
    if (members.has(peer)) return Promise.resolve(true);
    if (waiting.size >= waitingMax) return Promise.resolve(false);
    return new Promise((resolve) => {
      const settle = (): void => {
        clearTimeout(timer);
        waiting.delete(settle);
        resolve(members.has(peer));
      };
      const timer = setTimeout(settle, waitMs);
      waiting.set(settle, peer);
    });
  }

  return {
    set: (peers) => {
      members = new Set(peers);
      for (const [settle, peer] of [...waiting]) if (members.has(peer)) settle();
    },
    has: (peer) => members.has(peer),
    admits,
    stop: () => {
      members = new Set();
      for (const settle of [...waiting.keys()]) settle();
    },
  };
}
