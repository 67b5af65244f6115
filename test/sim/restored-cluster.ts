/**
 * A final phase of some seeds. Some or all machines are lost, and a cluster is restored on new
 * machines from a backup taken during the fault phase. It must hold exactly the state of that
 * moment. It must also stay separate from the remains of the old cluster, although messages still
 * pass between them.
 */
import type { Ms } from '#base/brand.ts';
import type { Prng } from '#base/prng.ts';
import { takeBackup } from './backup.ts';
import type { LastAct } from './final-phase.ts';
import { createOperator, type Operator } from './operator.ts';
import { certificate } from './roster.ts';
import type { SimNode } from './sim-node-api.ts';
import { epochOf, letStray } from './strays.ts';
import type { Backup, World } from './world.ts';

const burnMs: Ms = 5000;
const strikesMax = 4;
const againMs: Ms = 300;
const joinTries = 40;
/** One message in this many also reaches a machine of the other cluster. */
const messagesPerMisdelivery = 50;

/** Takes a backup `inMs` from now, of any node that runs then. */
export function backUpLater(world: World, prng: Prng, inMs: Ms): () => Backup | null {
  let backup: Backup | null = null;
  const attempt = (): void => {
    const running = world.nodes.filter((node) => node.admitted && node.state() === 'running');
    const done = (taken: Backup | null): void => {
      backup = taken;
      if (taken === null) world.queue.in(againMs, attempt);
    };
    if (running.length === 0) done(null);
    else takeBackup(world, prng.pick(running), done);
  };
  world.queue.in(inMs, attempt);
  return () => backup;
}

export function createRestoredCluster(
  world: World,
  prng: Prng,
  backupOf: () => Backup | null,
): LastAct {
  const { queue } = world;
  const slots = world.nodes.map(({ number }) => number);
  let joining = 0;

  /** Addresses are reused, so nodes send to old addresses that now belong to the other cluster. */
  function issue(other: (node: SimNode) => boolean): void {
    world.observer.tap((from, _, message) => {
      if (prng.int(messagesPerMisdelivery) > 0) return;
      const others = world.nodes.filter((node) => other(node) && node.state() === 'running');
      if (others.length > 0) queue.in(1, () => prng.pick(others).receive(from.id, message));
    });
  }

  function join(slot: number, operator: Operator): void {
    // An operator may have started the old node again.
    world.end(slot, 'power');
    const role = prng.pick(['master', 'worker', 'worker', 'leecher'] as const);
    const node = world.replace(slot, certificate(`r${slot}`, role, prng.int(3)));
    world.start(slot);
    operator.change({ type: 'admit', member: node.certificate }, joinTries, (applied) => {
      joining -= 1;
      node.admitted = applied;
    });
  }

  function begin(): boolean {
    const backup = backupOf();
    if (backup === null) return false;
    const old = epochOf(world);
    const isOld = (node: SimNode): boolean => node.epoch === old.epoch;
    issue((node) => !isOld(node));
    const [first = 0, ...others] = prng.shuffle(slots).slice(0, 1 + prng.int(slots.length));
    for (const slot of [first, ...others]) world.end(slot, prng.chance(0.5) ? 'kill' : 'power');
    const node = world.restore(first, certificate(`r${first}`, 'master', 0), backup);
    node.admitted = true;
    issue(isOld);
    world.start(first);
    const operator = createOperator(world, prng.fork());
    joining = others.length;
    for (const slot of others) queue.in(prng.range(0, burnMs / 2), () => join(slot, operator));
    letStray(world, prng, old, { slots, untilMs: queue.nowMs() + burnMs });
    return true;
  }

  return {
    begin,
    slots: () => slots,
    finish: () => undefined,
    unrest: () => (joining > 0 ? `${joining} machines wait to be let in` : null),
    burn: (faults) => {
      for (let strikes = prng.int(strikesMax); strikes > 0; strikes--)
        queue.in(prng.range(0, burnMs), () => faults.strike());
      queue.runUntil(queue.nowMs() + burnMs);
    },
  };
}
