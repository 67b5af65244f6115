/**
 * Gathers what this node's health record says of the voters: those to which it has no link, those
 * whose link loses large packets and, on the leader, those that store no entries.
 */

import type { Ms, PeerId } from '#base/brand.ts';
import { startLoop } from '#base/system/loop-registry.ts';
import type { Cancel } from '#base/system/ticks.ts';
import { type HealthGossip, namedVotersMax } from '#base/wire/cluster/health-record.ts';
import { listOf } from '#base/words.ts';
import type { Node } from '../node/node.ts';
import { stalledVoters } from '../prediction/votes.ts';
import { createNarrowLinks, narrowCheckEveryMs } from './narrow-links.ts';
import type { Finding } from './rules/score.ts';
import { createUnlinkedWatch } from './rules/voter-links.ts';
import type { MemberState } from './rules/watched-member.ts';

/** The leader keeps this many standbys up to date, and may promote one of them. */
const standbysMax = 3;

export interface VoterWatchDeps {
  readonly node: Pick<Node, 'self' | 'directory' | 'mesh' | 'replica'>;
  readonly nowMs: () => Ms;
  readonly stateOf: (peer: PeerId) => MemberState | undefined;
  readonly onChange: () => void;
}

type Fields = Pick<HealthGossip, 'unlinked' | 'narrow' | 'stalledVoters'>;

export interface VoterWatch {
  start(): void;
  stop(): void;
  /** Called every second. */
  tick(): void;
  fields(): Fields;
  finding(): Finding | null;
}

export function createVoterWatch(deps: VoterWatchDeps): VoterWatch {
  const { self, directory, mesh, replica } = deps.node;
  const longUnlinked = createUnlinkedWatch();
  let fields: Fields = {};
  let stopChecks: Cancel | undefined;

  /** A peer behind a cut is suspected now and then, until an indirect probe acquits it. */
  const isRunning = (peer: PeerId): boolean =>
    ['alive', 'suspect'].includes(deps.stateOf(peer) ?? '');

  /** A blocked link can make its peer look failed, and cost its vote, before the first check. */
  function targets(): PeerId[] {
    const { voters, members } = directory.configuration();
    if (!voters.includes(self)) return [];
    const leads = replica.status().state === 'leader';
    const isNarrow = (peer: PeerId): boolean => narrowLinks.narrow().includes(peer);
    const others = members
      .filter(({ peerId, votes }) => votes && peerId !== self)
      .sort((a, b) => b.rank - a.rank)
      .map(({ peerId }) => peerId)
      .filter((peer) => deps.stateOf(peer) !== 'left');
    const standbys = leads ? others.filter((peer) => !voters.includes(peer)) : [];
    const direct = [
      ...standbys.filter(isRunning).slice(0, standbysMax),
      ...standbys.filter((peer) => !isRunning(peer)).slice(0, standbysMax),
    ];
    return others.filter(
      (peer) => voters.includes(peer) || direct.includes(peer) || isNarrow(peer),
    );
  }

  const narrowLinks = createNarrowLinks({
    mesh,
    targets,
    onChange: (narrow) => {
      replica.setNarrowPeers(narrow);
      tick();
    },
  });

  function unlinkedVoters(voters: readonly PeerId[]): PeerId[] {
    const links = voters.includes(self) ? mesh.links() : null;
    const isLinked = (peer: PeerId): boolean =>
      links?.some(({ peerId, connected, silent }) => peerId === peer && connected && !silent) ??
      true;
    return longUnlinked(
      voters.filter((peer) => isRunning(peer) && !isLinked(peer)),
      deps.nowMs(),
      (peer) => links?.some(({ peerId, silent }) => peerId === peer && silent) ?? false,
    );
  }

  function tick(): void {
    const { voters } = directory.configuration();
    const narrow = [...narrowLinks.narrow()];
    const missing = unlinkedVoters(voters);
    // Nobody may count on a narrow link either.
    const unlinked = voters.filter((peer) => missing.includes(peer) || narrow.includes(peer));
    const cuts = unlinked.map((peer) => [self, peer] as const);
    const ofLeader = voters.includes(self)
      ? stalledVoters(replica.status(), cuts, deps.nowMs())
      : [];
    const stalled = ofLeader.filter(isRunning);
    const before = JSON.stringify(fields);
    fields = {
      ...(unlinked.length > 0 && { unlinked }),
      ...(narrow.length > 0 && { narrow: narrow.slice(0, namedVotersMax) }),
      ...(stalled.length > 0 && { stalledVoters: stalled }),
    };
    if (JSON.stringify(fields) !== before) deps.onChange();
  }

  return {
    start: () => {
      stopChecks = startLoop('check-voter-links', narrowCheckEveryMs, narrowLinks.round);
    },
    stop: () => stopChecks?.(),
    tick,
    fields: () => fields,
    finding: () => {
      const names = narrowLinks.narrow().map((peer) => directory.nameOf(peer));
      const detail = `full-sized packets are lost between it and ${listOf(names)}`;
      return names.length === 0 ? null : { code: 'packets-lost', detail };
    },
  };
}
