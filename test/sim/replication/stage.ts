/**
 * The stage of replication's directed scenarios: three masters, whose leader has a full disk. So
 * the copies are on the other two, and whatever happens to those does not move the leadership.
 */
import { present } from '#base/assert.ts';
import type { CidText, Ms } from '#base/brand.ts';
import { createPrng } from '#base/prng.ts';
import type { Command } from '#base/wire/cluster/command.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import type { Timing } from '#cluster/consensus/api.ts';
import type { Limits } from '#replication/machine/limits.ts';
import { SimFailure } from '../failure.ts';
import { contentPrefix } from '../oracle.ts';
import { masters, runFor, runUntil, withLeader } from '../scenarios/setup.ts';
import type { SimNode } from '../sim-node-api.ts';
import { stageTiming } from '../staged-world.ts';
import type { World } from '../world.ts';
import { type Fleet, startFleet } from './fleet.ts';
import type { ModelDisk } from './model-disk.ts';
import { lowLimits } from './settings.ts';
import { watchLeaders } from './watch-leaders.ts';

/** A short lease, which ends before a silent node is suspected. */
const timing: Timing = { ...stageTiming, heartbeatMs: 60, leaseMs: 200 };
const waitMsMax: Ms = 10_000;

export const stageLimits: Limits = { ...lowLimits(() => 5), report: 2 };

export interface Stage {
  readonly world: World;
  readonly fleet: Fleet;
  readonly leader: SimNode;
  /** The two nodes with room. */
  readonly a: SimNode;
  readonly b: SimNode;
  disk(node: SimNode): ModelDisk;
  /** New content. With many blocks, a challenge is unlikely to hit a bad one. */
  content(name: string, blocks?: number): CidText;
  /** Puts a complete copy on the node's disk, behind its holder's back. */
  place(node: SimNode, cid: CidText): void;
  commit(command: Command): void;
  pin(cid: CidText, copies: { min: number; max: number; on?: string[]; bytes?: number }): void;
  /** Pins new content, and waits until exactly these nodes hold it. */
  hold(name: string, nodes: readonly SimNode[], blocks?: number): CidText;
  allocation(cid: CidText): PinRecord['allocation'] | undefined;
  run(ms: Ms): void;
  /** Fails if it does not happen. */
  waitFor(what: string, ready: () => boolean, msMax?: Ms): void;
}

function stageOf(world: World, fleet: Fleet, leader: SimNode): Stage {
  const [a, b] = world.nodes.filter((node) => node !== leader) as [SimNode, SimNode];
  const stage: Stage = {
    world,
    fleet,
    leader,
    a,
    b,
    disk: fleet.diskOf,
    content: (name, blocks = 1) => {
      const cid = `${contentPrefix}${name}`;
      const rest = Array.from({ length: blocks - 1 }, (_, i) => `${cid}-${i}`);
      fleet.contents.set(cid, [cid, ...rest]);
      return cid;
    },
    place: (node, cid) => {
      const disk = fleet.diskOf(node);
      for (const block of fleet.contents.get(cid) ?? []) disk.blocks.set(block, 'whole');
      disk.rows.set(cid, { state: 'pinned', attempts: 0, hashedMs: world.queue.nowMs() });
    },
    commit: (command) => {
      let isCommitted = false;
      present(fleet.processOf(leader.id), 'the leader').propose(command, (result) => {
        isCommitted = result?.ok === true;
      });
      stage.waitFor(`${command.type} is committed`, () => isCommitted);
    },
    pin: (cid, copies) => {
      const policy = { name: '', labels: {}, expiresAtMs: null, expectedVersion: null };
      stage.commit({ type: 'pin.put', cid, bytes: 1000, blocks: null, ...copies, ...policy });
    },
    hold: (name, nodes, blocks) => {
      const cid = stage.content(name, blocks);
      for (const node of nodes) stage.place(node, cid);
      stage.pin(cid, { min: 1, max: nodes.length });
      stage.waitFor(`${cid} is allocated`, () =>
        nodes.every(({ id }) => stage.allocation(cid)?.peers.includes(id)),
      );
      runFor(world, 300);
      return cid;
    },
    allocation: (cid) => fleet.pins.all().get(cid)?.allocation,
    run: (ms) => runFor(world, ms),
    waitFor: (what, ready, msMax = waitMsMax) => {
      if (!runUntil(world, msMax, ready))
        throw new SimFailure(
          'liveness',
          'story',
          `it never happened: ${what}`,
          world.queue.nowMs(),
        );
    },
  };
  return stage;
}

export const staged =
  (play: (stage: Stage) => void) =>
  (seed: number): boolean =>
    withLeader(
      seed,
      masters(3),
      (world, leader) => {
        const prng = createPrng(seed);
        const fleet = startFleet(world, prng.fork(), stageLimits);
        fleet.diskOf(leader).isFull = true;
        watchLeaders(fleet, prng.fork(), 100);
        try {
          runFor(world, 300);
          play(stageOf(world, fleet, leader));
          return true;
        } finally {
          fleet.close();
        }
      },
      { timing },
    );
