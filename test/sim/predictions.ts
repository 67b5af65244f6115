/** Asks a simulated leader what the agent would be asked, from its consensus state alone. */
import { present } from '#base/assert.ts';
import type { PeerId } from '#base/brand.ts';
import type { Facts } from '#cluster/prediction/facts.ts';
import { type Objection, objectionsToStop } from '#cluster/prediction/objections.ts';
import { electionFactsOf, type Sighting } from '#cluster/prediction/votes.ts';
import type { SimNode } from './sim-node-api.ts';

/** No failure detector or health record helps, so only the leader's evidence can be right. */
const well: Sighting = {
  isAlive: true,
  reported: [],
  alarms: [],
  isShutOut: false,
  refusal: null,
  seemsFit: true,
};

export const factsOf = (leader: SimNode): Facts =>
  electionFactsOf({
    consensus: present(leader.core(), `${leader.id} runs`).status(leader.now()),
    nowMs: leader.now().monoMs,
    leaseMs: leader.timing.leaseMs,
    cuts: [],
    sightingOf: () => well,
    namedByLeader: [],
  });

/** The reasons of `/safe-to-stop` for a member without copies. */
export const objectionsOf = (leader: SimNode, peer: PeerId): Objection[] =>
  objectionsToStop({
    peer,
    isMember: true,
    facts: factsOf(leader),
    copies: { held: [] },
    nameOf: (id) => id,
  });
