/**
 * Delays log compaction for peers that receive a snapshot. Such a peer continues from the
 * snapshot's index, and the cluster may write for minutes during the transfer. So the log is kept
 * from that index until the peer catches up. Time and memory limits apply, because the peer may
 * never return.
 */
import type { LogIndex, Ms, PeerId } from '#base/brand.ts';
import type { RaftState } from './state.ts';

const heldMsMax: Ms = 10 * 60_000;
const heldBytesMax = 128 * 1024 * 1024;

export interface LogRetention {
  /** The peer's snapshot covers at least this index. */
  readonly from: LogIndex;
  readonly untilMs: Ms;
  /** The newest entry that it is known to have. */
  has: LogIndex;
}

/** Retains the log for a snapshot in transit. The first one counts: it may be the one to arrive. */
export function holdLogFor(core: RaftState, peer: PeerId): void {
  const held = core.held.get(peer);
  if (held !== undefined && core.now.monoMs < held.untilMs) return;
  core.held.set(peer, { from: core.applied, untilMs: core.now.monoMs + heldMsMax, has: 0 });
}

/** Records the progress that a pulling peer reports. */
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
