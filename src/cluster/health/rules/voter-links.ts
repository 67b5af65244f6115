/**
 * Finds the links that are cut between voters. The failure detector can't, because it acquits a
 * member that any third one reaches. Each voter publishes the voters to which it has no link.
 */
import type { Ms, PeerId } from '#base/brand.ts';
import type { HealthGossip } from '#base/wire/cluster/health-record.ts';
import type { Cut } from '../../prediction/facts.ts';
import type { MemberState } from './watched-member.ts';

/** A link that is being replaced is gone for a moment. */
const cutAfterMs: Ms = 10_000;
/** A link that counts as silent has carried nothing for eight seconds already. */
const silentCutAfterMs: Ms = 2000;

/**
 * Returns a function that takes the voters without a link now, and gives those that long had none.
 */
export function createUnlinkedWatch(): (
  missing: readonly PeerId[],
  nowMs: Ms,
  isSilent?: (peer: PeerId) => boolean,
) => PeerId[] {
  let dueMs = new Map<PeerId, Ms>();
  return (missing, nowMs, isSilent) => {
    const waitMs = (peer: PeerId): Ms => (isSilent?.(peer) ? silentCutAfterMs : cutAfterMs);
    dueMs = new Map(missing.map((peer) => [peer, dueMs.get(peer) ?? nowMs + waitMs(peer)]));
    return [...dueMs].filter(([, due]) => nowMs >= due).map(([peer]) => peer);
  };
}

interface Known {
  readonly state: MemberState;
  readonly record: Pick<HealthGossip, 'unlinked'> | null;
}

/** The word of one side is enough, since the other's record may not get through. */
export function cutsAmong(voters: readonly PeerId[], healthOf: (peer: PeerId) => Known): Cut[] {
  const running = voters.flatMap((peer) => {
    const { state, record } = healthOf(peer);
    return state === 'alive' || state === 'suspect'
      ? { peer, unlinked: record?.unlinked ?? [] }
      : [];
  });
  return running.flatMap((one, at) =>
    running
      .slice(at + 1)
      .filter((other) => one.unlinked.includes(other.peer) || other.unlinked.includes(one.peer))
      .map((other): Cut => [one.peer, other.peer]),
  );
}
