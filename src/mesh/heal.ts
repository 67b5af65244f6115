/**
 * Runs all of the mesh's periodic repairs at once: dials missing links, exchanges records with a
 * few peers (which also brings addresses), and reopens gossip streams.
 */
import type { MeshHealing } from './api.ts';
import type { Gossiper } from './gossip.ts';
import type { Upkeep } from './link-maintenance.ts';
import type { Reconnector } from './reconnector.ts';

export async function healMesh(parts: {
  readonly reconnector: Pick<Reconnector, 'hurryAll'>;
  readonly upkeep: Pick<Upkeep, 'repairGossip'>;
  readonly gossip: Pick<Gossiper, 'catchUp'>;
}): Promise<MeshHealing> {
  const redialled = parts.reconnector.hurryAll();
  const [rejoined, asked] = await Promise.all([
    parts.upkeep.repairGossip(),
    parts.gossip.catchUp(),
  ]);
  return { redialled, asked, rejoined };
}
