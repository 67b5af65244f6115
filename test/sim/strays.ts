/**
 * Simulates strays: members that continue in an epoch that others have left. They write in the old
 * epoch, and the acting leaders of all epochs give orders to all nodes.
 */
import { present } from '#base/assert.ts';
import type { EpochId, Ms } from '#base/brand.ts';
import type { Prng } from '#base/prng.ts';
import { encodeEnvelope } from '#base/wire/cluster/command.ts';
import type { ClientChecks } from './client-checks.ts';
import { epochStartMs } from './proposer.ts';
import type { SimNode } from './sim-node-api.ts';
import type { World } from './world.ts';

/** The epoch that is left, with the checks of its clients. */
export interface OldEpoch {
  readonly epoch: EpochId;
  readonly clients: ClientChecks;
}

export const epochOf = (world: World): OldEpoch => ({
  epoch: world.epoch(),
  clients: world.clients,
});

/** Proposes a command that exists only in this node's epoch. */
export function writeAstray(world: World, prng: Prng, node: SimNode, clients: ClientChecks): void {
  const { queue } = world;
  const command = { type: 'session.open' as const, node: 'stray' };
  const atMs = epochStartMs + Math.floor(queue.nowMs());
  const data = encodeEnvelope({
    v: 1,
    session: prng.hex(16),
    seq: 0,
    atMs,
    idempotency: null,
    command,
  });
  clients.send(node, { type: 'propose', data });
}

/** Keeps the nodes of the old epoch writing until `untilMs`. */
export function letStray(
  world: World,
  prng: Prng,
  old: OldEpoch,
  where: { readonly slots: readonly number[]; readonly untilMs: Ms },
): void {
  const { queue } = world;
  queue.in(prng.range(50, 400), () => {
    const there = where.slots
      .map((slot) => present(world.nodes[slot], 'a member'))
      .filter((node) => node.epoch === old.epoch);
    const node = there.length === 0 ? null : prng.pick(there);
    if (node?.state() === 'running') writeAstray(world, prng, node, old.clients);
    world.giveOrder(prng.pick(where.slots));
    if (queue.nowMs() < where.untilMs) letStray(world, prng, old, where);
  });
}
