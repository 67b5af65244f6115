/** Seals a stop reservation, so that no later edit relies on its member. */
import type { LogIndex, Ms, PeerId } from '#base/brand.ts';
import { sealOfStop } from '#cluster/catalog/replication/drain-seals.ts';
import type { Node } from '#cluster/node/node.ts';
import { appliedOf } from '#cluster/replica/commit.ts';

const timeoutMs: Ms = 2000;

/** Runs on the leader. Resolves with whether any name has moved after that entry. */
export async function sealStop(
  { replica, stores }: Pick<Node, 'replica' | 'stores'>,
  peer: PeerId,
  afterIndex: LogIndex,
): Promise<boolean> {
  const { stopping } = (await stores.catalog.query('operations', {})).value;
  if (stopping?.peer !== peer) return false;
  const seal = sealOfStop(stopping.version);
  appliedOf(await replica.proposer.propose(seal, { idempotency: null, timeoutMs }));
  const since = { afterIndex, afterMs: Number.MAX_SAFE_INTEGER, also: [] };
  return (await stores.catalog.query('names.busy', since)).value.length > 0;
}
