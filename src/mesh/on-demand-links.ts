/**
 * Dials a member when there is something to send and no link. In a large cluster a non-voter has
 * only a few links, and the leader may not be among them. There is one dial per peer at a time,
 * with a pause after a failure.
 */
import type { Ms, PeerId } from '../base/brand.ts';

const pauseMs: Ms = 1000;

export interface OnDemandLinks {
  /** Resolves when there is a link, when dialling has failed or would be too early, or in time. */
  to(peer: PeerId, timeoutMs: Ms): Promise<void>;
}

export function createOnDemandLinks(deps: {
  readonly monoMs: () => Ms;
  readonly connected: (peer: PeerId) => boolean;
  /** Settles when the dial is over. */
  readonly dial: (peer: PeerId) => Promise<void>;
}): OnDemandLinks {
  const under = new Map<PeerId, Promise<void>>();
  const failedMs = new Map<PeerId, Ms>();
  function begin(peer: PeerId): Promise<void> {
    const visit = deps.dial(peer).then(() => {
      under.delete(peer);
      if (deps.connected(peer)) failedMs.delete(peer);
      else failedMs.set(peer, deps.monoMs());
    });
    under.set(peer, visit);
    return visit;
  }

  return {
    async to(peer, timeoutMs) {
      if (deps.connected(peer)) return;
      const sinceFailedMs = deps.monoMs() - (failedMs.get(peer) ?? Number.NEGATIVE_INFINITY);
      if (sinceFailedMs < pauseMs) return;
      const visit = under.get(peer) ?? begin(peer);
      let timer: NodeJS.Timeout | undefined;
      const late = new Promise<void>((resolve) => {
        timer = setTimeout(resolve, timeoutMs);
      });
      await Promise.race([visit, late]).finally(() => clearTimeout(timer));
    },
  };
}
