/** Directed scenarios of certificates: expiry, CA rotation, revocation and a stolen CA key. */
import { present } from '#base/assert.ts';
import { claimsOf, datedFrom } from '#base/wire/trust/certificate.ts';
import { inRole } from '#cluster/trust/rules/role-rules.ts';
import { type AuthorityActs, createAuthorityActs } from '../authority-acts.ts';
import { type CertifiedNodes, createCertifiedNodes, firstKey, lifeMs } from '../certified-nodes.ts';
import { sign } from '../node-credentials.ts';
import { createOperator } from '../operator.ts';
import { certificate } from '../roster.ts';
import type { SimNode } from '../sim-node-api.ts';
import type { World } from '../world.ts';
import type { Scenario } from './setup.ts';
import { broken, consensusStatusOf, masters, runFor, runUntil, withLeader } from './setup.ts';

interface Certified {
  readonly world: World;
  readonly nodes: CertifiedNodes;
  readonly acts: AuthorityActs;
  /** A node of this role that does not lead. */
  readonly other: (role: 'master' | 'worker') => SimNode;
}

const timeoutMs = 6000;

/** Three masters and two workers who have met. */
function withCertificates(seed: number, play: (stage: Certified) => boolean): boolean {
  const workers = ['n3', 'n4'].map((id) => certificate(id, 'worker', 0));
  const cast = workers.map((one) => ({ certificate: one, terms: [1] }));
  return withLeader(seed, [...masters(3), ...cast], (world, leader) => {
    const { members } = consensusStatusOf(leader).configuration;
    const nodes = createCertifiedNodes(world, world.prng.fork(), members);
    const operator = createOperator(world, world.prng.fork());
    const acts = createAuthorityActs(world, world.prng.fork(), { nodes, operator });
    const other = (role: string): SimNode =>
      present(
        world.nodes.find((node) => !node.leads() && node.certificate.role === role),
        `another ${role}`,
      );
    mustAgree(world, nodes);
    return play({ world, nodes, acts, other });
  });
}

/** Requires that all members accept each other. */
function mustAgree(world: World, nodes: CertifiedNodes): void {
  if (!runUntil(world, timeoutMs, () => nodes.unrest() === null))
    broken(world, 'refused', present(nodes.unrest(), 'a complaint'));
}

function finish(world: World, { underWay }: AuthorityActs): void {
  if (!runUntil(world, timeoutMs, () => underWay() === null))
    broken(world, 'unfinished', present(underWay(), 'an act'));
}

/** No member is refused even briefly, however many certificates expire. */
function renewedInTime(seed: number): boolean {
  return withCertificates(seed, ({ world, nodes }) => {
    const untilMs = world.queue.nowMs() + 2 * lifeMs;
    while (world.queue.nowMs() < untilMs) {
      runFor(world, 50);
      const complaint = nodes.unrest();
      if (complaint !== null) broken(world, 'refused', complaint);
    }
    return true;
  });
}

/** Without a master no certificate is renewed, and a node without a valid one is refused. */
function ranOut(seed: number): boolean {
  return withCertificates(seed, ({ world, nodes }) => {
    const masterSlots = world.nodes.flatMap(({ certificate: { role }, number }) =>
      role === 'master' ? number : [],
    );
    for (const slot of masterSlots) world.end(slot, 'kill');
    runFor(world, lifeMs + 1000);
    const [a, b] = world.nodes.filter((node) => node.state() === 'running') as [SimNode, SimNode];
    if (nodes.credentialsOf(a).judge(b.id).certificate !== null)
      broken(world, 'expired-counts', `${a.id} hears ${b.id}, whose certificate ran out`);
    for (const slot of masterSlots) world.start(slot);
    mustAgree(world, nodes);
    return true;
  });
}

/** A node is down while the CA key is rotated and the key that it knows is retired. */
function awayDuringRotation(seed: number): boolean {
  return withCertificates(seed, ({ world, nodes, acts, other }) => {
    const away = other(seed % 2 === 0 ? 'master' : 'worker');
    world.end(away.number, 'kill');
    runFor(world, 500);
    acts.rotate();
    finish(world, acts);
    acts.retire(true);
    finish(world, acts);
    runFor(world, 1000);
    world.start(away.number);
    mustAgree(world, nodes);
    return nodes.credentialsOf(away).own().by !== firstKey;
  });
}

/** A revoked node keeps running and campaigns, and all others refuse it. */
function revokedKey(seed: number): boolean {
  return withCertificates(seed, ({ world, nodes, acts, other }) => {
    const revoked = other('worker');
    acts.revoke(revoked);
    finish(world, acts);
    runFor(world, 3000);
    mustAgree(world, nodes);
    return !revoked.admitted;
  });
}

/** A thief signs itself rights with an old CA key, and asks to renew them under the new key. */
function stolenSecret(seed: number): boolean {
  return withCertificates(seed, ({ world, nodes, acts, other }) => {
    const thief = other('worker');
    const member = thief.certificate;
    world.end(thief.number, 'kill');
    acts.rotate();
    finish(world, acts);
    acts.retire(true);
    finish(world, acts);
    // By now every node has scanned its log.
    runFor(world, 1000);
    world.start(thief.number);
    const credentials = nodes.credentialsOf(thief);
    const rights = claimsOf(thief.clusterId, inRole(member, 'master', true), 9);
    const forged = sign(firstKey, datedFrom(rights, nodes.wallMs(thief)));
    credentials.take({ certificate: forged, chain: [] });
    if (credentials.own().text !== forged) return false;
    mustAgree(world, nodes);
    return credentials.own().member.role === member.role;
  });
}

export const certificateScenarios: readonly Scenario[] = [
  { name: 'certificates are renewed before they end', play: renewedInTime },
  { name: 'a certificate that ran out counts for nothing', play: ranOut },
  { name: 'who was away while the authority changed is heard again', play: awayDuringRotation },
  { name: 'a revoked key is heard by nobody', play: revokedKey },
  { name: 'a stolen secret that was retired makes no master', play: stolenSecret },
];
