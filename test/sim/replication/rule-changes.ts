/** Simulated operators who tag nodes and give pins rules. */
import type { PeerId } from '#base/brand.ts';
import type { Prng } from '#base/prng.ts';
import type { Command } from '#base/wire/cluster/command.ts';
import type { Rule, Tags } from '#base/wire/files/pin-rule.ts';
import { tagsPut } from '#cluster/catalog/fleet/query-fleet.ts';
import type { World } from '../world.ts';

const disks = ['ssd', 'hdd'];

/** The command is a batch, which the oracle of the index leaves to the checks of replication. */
export function tagCommand(peer: PeerId, tags: Tags): Command {
  return { type: 'batch', commands: [tagsPut(peer, tags)] };
}

export const randomTagging = ({ nodes }: World, prng: Prng): Command =>
  tagCommand(prng.pick(nodes).id, prng.chance(0.1) ? {} : { disk: prng.pick(disks) });

/** No terms, names, a tag, or both. Many of these rules can't be met. */
export function randomRule({ nodes }: World, prng: Prng): Rule {
  const names = Array.from({ length: prng.pick([0, 0, 1, 2, 3]) }, () => prng.pick(nodes).id);
  return prng.chance(0.5) ? [...names, `disk=${prng.pick(disks)}`] : names;
}
