/**
 * A final phase of some seeds, in which years pass in seconds. While faults are injected,
 * certificates expire and are renewed, CA keys are rotated and retired, roles change and a key is
 * revoked. Afterwards all members must accept each other again.
 */
import type { Ms } from '#base/brand.ts';
import type { Prng } from '#base/prng.ts';
import { type AuthorityActs, createAuthorityActs } from './authority-acts.ts';
import { type CertifiedNodes, createCertifiedNodes } from './certified-nodes.ts';
import type { LastAct } from './final-phase.ts';
import { createOperator } from './operator.ts';
import type { World } from './world.ts';

const burnMs: Ms = 7000;
const strikesMax = 5;
const actMsMin: Ms = 300;
const actMsMax: Ms = 1500;

export function createCertificateAging(world: World, prng: Prng): LastAct {
  const { queue } = world;
  const slots = world.nodes.filter((node) => node.core() !== null).map(({ number }) => number);
  let nodes: CertifiedNodes | null = null;
  let acts: AuthorityActs | null = null;
  let over = false;

  function act(people: AuthorityActs): void {
    if (over) return;
    queue.in(prng.range(actMsMin, actMsMax), () => act(people));
    if (people.underWay() !== null) return;
    const members = world.nodes.filter((node) => node.admitted);
    const node = prng.pick(members);
    const kind = prng.int(8);
    if (kind <= 1) people.rotate();
    else if (kind <= 3) people.retire(prng.chance(0.5));
    else if (kind <= 6) people.setRole(node, prng.pick(['master', 'worker', 'leecher']));
    // A member must be left that votes and certifies.
    else if (members.length > 3 && node.certificate.role !== 'master') people.revoke(node);
  }

  return {
    begin: () => {
      const leader = world.nodes.find((node) => node.leads());
      const members = leader?.core()?.status(leader.now()).configuration.members ?? [];
      // Without a master nobody gets another certificate.
      const masters = members.flatMap(({ role, peerId }) => (role === 'master' ? peerId : []));
      if (!world.nodes.some((node) => node.core() !== null && masters.includes(node.id)))
        return false;
      nodes = createCertifiedNodes(world, prng.fork(), members);
      const operator = createOperator(world, prng.fork());
      acts = createAuthorityActs(world, prng.fork(), { nodes, operator });
      act(acts);
      return true;
    },
    slots: () => slots,
    finish: () => {
      over = true;
    },
    unrest: () => acts?.underWay() ?? nodes?.unrest() ?? null,
    burn: (faults) => {
      for (let strikes = prng.int(strikesMax); strikes > 0; strikes--)
        queue.in(prng.range(0, burnMs), () => faults.strike());
      queue.runUntil(queue.nowMs() + burnMs);
    },
  };
}
