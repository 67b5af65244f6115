/**
 * A final phase of some seeds, after the cluster has converged. A majority of the voters is lost,
 * apparently for good, and a survivor forces a new epoch. The lost nodes then return and continue
 * in the old epoch. Both epochs write and give orders under new faults, and some nodes leave the
 * old one. The new epoch must converge without the nodes that stay behind.
 */
import { present } from '#base/assert.ts';
import type { Ms } from '#base/brand.ts';
import type { Prng } from '#base/prng.ts';
import type { LastAct } from './final-phase.ts';
import type { SimNode } from './sim-node-api.ts';
import { epochOf, letStray, writeAstray } from './strays.ts';
import type { World } from './world.ts';

const burnMs: Ms = 12_000;
const strikesMax = 7;
/** A majority may be lost some time before anybody does something about it. */
const aloneMsMax: Ms = 3000;

export function createLostMajority(world: World, prng: Prng): LastAct {
  const { queue } = world;
  let slots: number[] = [];
  const run = (ms: Ms): void => queue.runUntil(queue.nowMs() + ms);
  const members = (): SimNode[] => slots.map((slot) => present(world.nodes[slot], 'a member'));

  /** Loses a majority and begins the new epoch; not where no voter could be left. */
  function begin(): boolean {
    const leader = world.nodes.find((node) => node.leads() && node.epoch === world.epoch());
    const status = leader?.core()?.status(leader.now());
    if (status === undefined) return false;
    const { voters, members: all } = status.configuration;
    slots = world.nodes
      .filter((node) => node.core() !== null && all.some(({ peerId }) => peerId === node.id))
      .map(({ number }) => number);
    const voting = members().filter(({ id }) => voters.includes(id));
    const able = voting.filter(({ certificate }) => certificate.leads);
    if (voting.length < 2 || voting.length < voters.length || able.length === 0) return false;
    const survivor = prng.pick(able);
    const others = prng.shuffle(voting.filter((node) => node !== survivor));
    const fewest = voting.length - Math.floor(voting.length / 2);
    const lost = others.slice(0, fewest + prng.int(others.length - fewest + 1));
    for (const node of lost) world.end(node.number, prng.chance(0.5) ? 'kill' : 'power');
    // Writes that are never acknowledged may still reach the survivor's log.
    for (let i = prng.int(4); i > 0; i--) writeAstray(world, prng, survivor, world.clients);
    run(prng.range(0, aloneMsMax));
    const old = epochOf(world);
    world.end(survivor.number, 'kill');
    world.forceEpoch(survivor.number);
    world.start(survivor.number);
    for (const node of lost) queue.in(prng.range(0, 4000), () => world.start(node.number));
    letStray(world, prng, old, { slots, untilMs: queue.nowMs() + burnMs });
    return true;
  }

  function comeOver(slot: number): void {
    const node = present(world.nodes[slot], 'a member');
    if (node.epoch === world.epoch()) return;
    world.end(slot, 'kill');
    world.rejoin(slot);
    queue.in(prng.range(1, 500), () => world.start(slot));
  }

  return {
    begin,
    slots: () => slots,
    finish: () => undefined,
    unrest: () => null,
    burn: (faults) => {
      for (let strikes = prng.int(strikesMax); strikes > 0; strikes--)
        queue.in(prng.range(0, burnMs), () => faults.strike());
      // A learner comes whenever it likes; of the voters all, some or none do.
      const share = prng.pick([0, 0.5, 1]);
      for (const slot of slots) {
        const { votes } = present(world.nodes[slot], 'a member').certificate;
        if (!votes || prng.chance(share)) queue.in(prng.range(500, burnMs), () => comeOver(slot));
      }
      run(burnMs + 1000);
    },
  };
}
