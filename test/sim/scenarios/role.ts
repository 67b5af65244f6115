/** Directed scenarios of role changes: which rights a node loses, and when. */
import { certificate } from '../roster.ts';
import type { SimNode } from '../sim-node-api.ts';
import type { World } from '../world.ts';
import type { Scenario } from './setup.ts';
import {
  broken,
  consensusStatusOf,
  cutBothWays,
  masters,
  otherThan,
  reconfigure,
  runUntil,
  withLeader,
} from './setup.ts';

const askRole = (world: World, node: SimNode, peer: string): (() => string) =>
  reconfigure(world, node, { type: 'role', member: certificate(peer, 'leecher', 0) });

/** A new leecher is no voter once the change is answered, and its old certificate never leads. */
function leecherInPlace(seed: number): boolean {
  return withLeader(seed, masters(5), (world, leader) => {
    const peer = otherThan(leader, world.nodes);
    const answer = askRole(world, leader, peer.id);
    if (!runUntil(world, 4000, () => answer() === 'applied')) return false;
    const { voters, outgoing } = consensusStatusOf(leader).configuration;
    if (voters.includes(peer.id) || outgoing !== null)
      broken(world, 'leecher-votes', `${peer.id} became a leecher and is among ${voters}`);
    return true;
  });
}

/**
 * It learns of its new role from its own log, cut off from everybody who knows: its certificate has
 * not come yet, and it is the only one whose timeout runs.
 */
function leecherWithOldCertificate(seed: number): boolean {
  return withLeader(seed, masters(3), (world, leader) => {
    const [peer, other] = world.nodes.filter((node) => node !== leader) as [SimNode, SimNode];
    askRole(world, leader, peer.id);
    const knows = (): boolean =>
      consensusStatusOf(peer).configuration.members.some(
        (one) => one.peerId === peer.id && one.role === 'leecher',
      );
    if (!runUntil(world, 4000, knows)) return false;
    world.end(leader.number, 'kill');
    cutBothWays(world, peer.number, other.number, true);
    runUntil(world, 3000, () => consensusStatusOf(peer).state === 'candidate');
    if (consensusStatusOf(peer).state === 'candidate')
      broken(world, 'leecher-campaigns', `${peer.id} knows that it is a leecher and campaigns`);
    return true;
  });
}

/** A leader does not give itself a role that never leads. */
function leaderStays(seed: number): boolean {
  return withLeader(seed, masters(3), (world, leader) => {
    const answer = askRole(world, leader, leader.id);
    if (!runUntil(world, 4000, () => answer() !== 'open')) return false;
    const { voters } = consensusStatusOf(leader).configuration;
    if (answer() === 'applied' || !voters.includes(leader.id))
      broken(world, 'leader-demoted', `${leader.id} leads and made itself a leecher`);
    return true;
  });
}

export const roleScenarios: readonly Scenario[] = [
  { name: 'a leecher by change of role is no voter', play: leecherInPlace },
  { name: 'a leecher with an old certificate does not campaign', play: leecherWithOldCertificate },
  { name: 'a leader gives itself no role that never leads', play: leaderStays },
];
