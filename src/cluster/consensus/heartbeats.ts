/** Sends the leader's heartbeats. */
import type { PeerId } from '#base/brand.ts';
import { commitAtFor } from './freshness.ts';
import type { LeaderState } from './leader-state.ts';
import { isVoter } from './quorum.ts';
import { header, type RaftState, rankOfPeer, send } from './state.ts';

/** A cluster with fewer voters tolerates no loss, so it is in a hurry to get more. */
export const tolerantVoters = 3;

export const isGrowing = ({ log }: RaftState): boolean =>
  log.configuration.voters.length < tolerantVoters;

/** A new standby counts as not dialable until its answer to a heartbeat says otherwise. */
export const isAwaited = (core: RaftState, lead: LeaderState, peer: PeerId): boolean =>
  isGrowing(core) && lead.progress.get(peer)?.cannotLead === 'not-dialable';

/** A member that only pulls gets a heartbeat at most once in this many rounds. */
const greetingHeartbeats = 10;

/** A standby counts for no majority. After its first round, it gets one round in this many. */
const standbyHeartbeats = 3;

/**
 * Sends one heartbeat round to voters and direct standbys, and to one other member in rotation.
 * Those members pull, and learn the leader from fetch replies, so a rare heartbeat is enough.
 */
export function beat(core: RaftState, lead: LeaderState, spared: readonly PeerId[] = []): void {
  lead.round += 1;
  lead.rounds.note(lead.round, core.now);
  lead.heartbeatDueMs = core.now.monoMs + core.options.timing.heartbeatMs;
  const standbysToo = lead.round % standbyHeartbeats === 1;
  for (const peer of lead.direct) {
    if (spared.includes(peer)) continue;
    const isDue = standbysToo || isVoter(core.log.configuration, peer);
    if (isDue || isAwaited(core, lead, peer)) heartbeatTo(core, lead, peer, true);
  }
  const others = core.log.configuration.members.filter(
    ({ peerId }) => peerId !== core.id && !lead.direct.includes(peerId),
  );
  const greeted = others[lead.round % Math.max(others.length, greetingHeartbeats)];
  if (greeted) heartbeatTo(core, lead, greeted.peerId, false);
}

export function heartbeatTo(core: RaftState, lead: LeaderState, to: PeerId, direct: boolean): void {
  const { transfer } = lead;
  const progress = lead.progress.get(to);
  if (progress) progress.sentRound = lead.round;
  send(core, to, {
    type: 'heartbeat',
    ...header(core),
    round: lead.round,
    leaseMs: core.options.timing.leaseMs,
    commit: core.commit,
    direct,
    serving: lead.committedOwn,
    rttMs: progress?.rttMs ?? null,
    rank: rankOfPeer(core, core.id),
    commitAtMs: commitAtFor(core, progress),
    ...(transfer?.to === to && !transfer.prepared ? { prepare: true } : {}),
  });
}
