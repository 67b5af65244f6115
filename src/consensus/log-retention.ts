/**
 * Whoever gets a snapshot goes on in the log where the snapshot ends, and by then others may have
 * written for minutes. So the log is not cut beyond what such a peer holds until it has caught up;
 * for some minutes only, and while the log fits the memory: it may never come back.
 */
import type { LogIndex, Ms, PeerId } from '../base/brand.ts';
import type { RaftState } from './state.ts';

const heldMsMax: Ms = 10 * 60_000;
const heldBytesMax = 128 * 1024 * 1024;

export interface LogRetention {
  /** The snapshot that it gets holds at least so much. */
  readonly from: LogIndex;
  readonly untilMs: Ms;
  /** The newest entry that it is known to have. */
  has: LogIndex;
}

/** A snapshot is on its way to this peer. The first one counts: it may be the one that arrives. */
export function holdLogFor(core: RaftState, peer: PeerId): void {
  const held = core.held.get(peer);
  if (held !== undefined && core.now.monoMs < held.untilMs) return;
  core.held.set(peer, { from: core.applied, untilMs: core.now.monoMs + heldMsMax, has: 0 });
}

/** A peer that pulls says how far it has got. */
export function noteHas(core: RaftState, peer: PeerId, index: LogIndex): void {
  const held = core.held.get(peer);
  if (held !== undefined) held.has = index;
}

/** The newest entry that the log may be cut to; its last `trailing` entries are kept anyway. */
export function cutMax(core: RaftState, trailing: number): LogIndex {
  let most = core.log.lastIndex;
  for (const [peer, held] of core.held) {
    const has = Math.max(held.has, core.lead?.progress.get(peer)?.match ?? 0);
    if (core.now.monoMs >= held.untilMs || has >= core.log.lastIndex - trailing / 2)
      core.held.delete(peer);
    else most = Math.min(most, Math.max(held.from, has));
  }
  return core.log.bytes > heldBytesMax ? core.log.lastIndex : most;
}
