/**
 * Simulates maintenance during the fault phase: commands in the log drain and undrain nodes, and
 * pause and resume the cluster. The acting leader allocates pins continuously, even while paused,
 * so that the pause has something to refuse. At the end everything is undone.
 */
import { present } from '#base/assert.ts';
import type { Ms } from '#base/brand.ts';
import type { Prng } from '#base/prng.ts';
import type { Undertaking } from './final-phase.ts';
import { createSimProposer, epochStartMs, type Proposer } from './proposer.ts';
import type { SimNode } from './sim-node-api.ts';
import type { World } from './world.ts';

export interface Maintenance extends Undertaking {
  /** One random command. */
  act(): void;
  /** What an acting leader does by itself. */
  allocate(): void;
}

const tries = 20;
const pollMs: Ms = 300;

export function createSimMaintenance(world: World, prng: Prng): Maintenance {
  const { queue, log } = world;
  let open = 0;
  let finished = false;
  const epoch = world.epoch();
  const nodes = (): SimNode[] => world.nodes.filter((node) => node.epoch === epoch);
  const members = (): SimNode[] => nodes().filter((node) => node.admitted);
  const acting = (): SimNode[] =>
    nodes().filter((node) => node.state() === 'running' && node.core()?.mayAct(node.now()) != null);
  const person = createSimProposer(world, prng.fork(), members);
  const planner = createSimProposer(world, prng.fork(), acting);

  function run(command: Parameters<Proposer['run']>[0]): void {
    open += 1;
    person.run(command, tries, () => {
      open -= 1;
    });
  }

  function pause(): void {
    const lastsMs = prng.chance(0.4) ? prng.range(1000, 8000) : null;
    const expiresAtMs = lastsMs === null ? null : epochStartMs + queue.nowMs() + lastsMs;
    run({ type: 'pause.set', owner: 'operator', reason: 'simulated', expiresAtMs });
  }

  function clear(): void {
    const { drained, pausedUntilMs } = log.oracle.maintenance();
    if (open > 0) return;
    for (const peer of drained) run({ type: 'drain.clear', peer });
    if (pausedUntilMs !== null) run({ type: 'pause.clear' });
  }

  function unrest(): string | null {
    const { drained, pausedUntilMs } = log.oracle.maintenance();
    if (open > 0) return `${open} commands are under way`;
    if (drained.length > 0) return `${drained} are drained`;
    return pausedUntilMs === null ? null : 'the cluster is paused';
  }

  /**
   * Undrains and resumes for good: what somebody gave up long ago may still be in a log, and be
   * committed later.
   */
  function clearAll(): void {
    clear();
    queue.in(pollMs, clearAll);
  }

  return {
    act: () => {
      const { drained, pausedUntilMs } = log.oracle.maintenance();
      const kind = prng.int(5);
      // Somebody who has left may be named as well: that is refused.
      const all = prng.chance(0.2) ? world.nodes : members();
      if (kind <= 1 && all.length > 0)
        run({ type: 'drain.set', peer: prng.pick(all).id, owner: 'operator', reason: '' });
      else if (kind === 2 && drained.length > 0)
        run({ type: 'drain.clear', peer: prng.pick(drained) });
      else if (kind === 3 && pausedUntilMs === null) pause();
      else if (pausedUntilMs !== null) run({ type: 'pause.clear' });
    },
    allocate: () => {
      const [leader] = acting();
      if (leader === undefined) return;
      // The leader's loops stop at a pause that it knows of, mostly: the guard is elsewhere.
      if (leader.maintenance().paused && prng.chance(0.5)) return;
      const cid = `bafysimulated${prng.int(4)}`;
      const version = leader.catalog.allocationOf(cid);
      if (version === null) return;
      const peers = [present(prng.pick(world.nodes), 'a node').id];
      planner.run(
        {
          type: 'allocation.set',
          cid,
          peers,
          expectedVersion: version,
          reliesOn: [],
          term: leader.term(),
          reason: 'simulated',
        },
        1,
        () => undefined,
      );
    },
    finish: () => {
      if (finished) return;
      finished = true;
      clearAll();
    },
    unrest,
  };
}
