/** Helpers for the directed scenarios: setting up a staged cluster and waiting for conditions. */

import { present } from '#base/assert.ts';
import type { Ms } from '#base/brand.ts';
import type { ConfigurationChange, Status } from '#cluster/consensus/api.ts';
import type { Answered } from '../client-checks.ts';
import { SimFailure } from '../failure.ts';
import { certificate } from '../roster.ts';
import { runWhile } from '../run-seed.ts';
import type { SimNode } from '../sim-node-api.ts';
import { type Cast, createStage, type StageOptions, stageTiming } from '../staged-world.ts';
import type { World } from '../world.ts';

export interface Scenario {
  readonly name: string;
  /** Returns true if the scenario played out as intended. */
  readonly play: (seed: number) => boolean;
}

export const nodeAt = (world: World, number: number): SimNode =>
  present(world.nodes[number], 'a node');

/** The first of the nodes that is not `node`. */
export const otherThan = (node: SimNode, nodes: readonly SimNode[]): SimNode =>
  present(
    nodes.find((one) => one !== node),
    'another node',
  );

export function acting(world: World): SimNode | null {
  return world.nodes.find((node) => node.core()?.mayAct(node.now()) != null) ?? null;
}

/** Runs until `ready` or `limitMs` have passed. */
export const runUntil = (world: World, limitMs: Ms, ready: () => boolean): boolean =>
  runWhile(world, limitMs, () => !ready(), 1);

export const runFor = (world: World, ms: Ms): void =>
  world.queue.runUntil(world.queue.nowMs() + ms);

export const consensusStatusOf = (node: SimNode): Status =>
  present(node.core(), `${node.id} runs`).status(node.now());

export function broken(world: World, check: string, detail: string): never {
  throw new SimFailure('correctness', check, detail, world.queue.nowMs());
}

export function cutBothWays(world: World, a: number, b: number, cut: boolean): void {
  world.network.setCut(a, b, cut);
  world.network.setCut(b, a, cut);
}

/** Requests a change without waiting. The returned function gives the outcome, or `open`. */
export function reconfigure(
  world: World,
  node: SimNode,
  change: ConfigurationChange,
  timeoutMs: Ms = 3000,
): () => string {
  let outcome = 'open';
  const done = (answer: Answered): void => {
    outcome = answer.type;
  };
  world.clients.send(node, { type: 'reconfigure', change }, { timeoutMs, done });
  return () => outcome;
}

export function withStage(
  seed: number,
  cast: readonly Cast[],
  play: (world: World) => boolean,
  more: Partial<StageOptions> = {},
): boolean {
  const world = createStage({ seed, timing: stageTiming, cast, ...more });
  try {
    return play(world);
  } finally {
    world.close();
  }
}

/** Like `withStage`, but starts once there is a leader; false if none was elected. */
export const withLeader = (
  seed: number,
  cast: readonly Cast[],
  play: (world: World, leader: SimNode) => boolean,
  more: Partial<StageOptions> = {},
): boolean =>
  withStage(
    seed,
    cast,
    (world) =>
      runUntil(world, 5000, () => acting(world) !== null) &&
      play(world, present(acting(world), 'a leader')),
    more,
  );

export const masters = (count: number, cast: Partial<Cast> = {}): Cast[] =>
  Array.from({ length: count }, (_, number) => ({
    certificate: certificate(`n${number}`, 'master', 0),
    terms: [1],
    ...cast,
  }));
