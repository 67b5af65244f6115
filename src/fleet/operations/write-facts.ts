/** Gathers what the prediction needs to know about writes: the stores, and the policies in use. */
import type { PeerId } from '#base/brand.ts';
import { pagesOf } from '#base/system/pages.ts';
import type { Copies } from '#cluster/catalog/pins/pin-request.ts';
import type { HealthWatch } from '#cluster/health/api.ts';
import type { CatalogQuery } from '#cluster/log/api.ts';
import type { Features } from '#cluster/node/feature-check.ts';
import {
  type Demand,
  roomBytesMin,
  storeStateOf,
  type WriteFacts,
} from '#cluster/prediction/writes.ts';
import type { Replication } from '#replication/api.ts';
import { isStoring } from '#replication/plan/observed.ts';

export interface WriteFactsDeps {
  readonly self: PeerId;
  readonly query: CatalogQuery;
  readonly features: Pick<Features, 'has'>;
  readonly copiesDefault: Copies;
  readonly health: Pick<HealthWatch, 'of'>;
  readonly replication: Pick<Replication, 'taggedMembers' | 'summary'>;
  readonly isDraining: (peer: PeerId) => boolean;
}

/** undefined while a member may run release 0.7, which could not accept the objection. */
export async function writeFactsOf(deps: WriteFactsDeps): Promise<WriteFacts | undefined> {
  const { replication } = deps;
  if (!(await deps.features.has('awaited-writes'))) return undefined;
  const demands: Demand[] = [{ name: null, min: deps.copiesDefault.min }];
  for await (const { names } of pagesOf((after) => deps.query('names.list', { after })))
    for (const { name, settings } of names)
      if (settings.copies) demands.push({ name, min: settings.copies.min, on: settings.copies.on });
  const members = (await replication.taggedMembers()).filter(({ role }) => isStoring(role));
  const unknown = replication.summary()?.unknown ?? [];
  const stores = members.map(({ peerId: peer, name, tags }) => {
    const { state, record } = deps.health.of(peer);
    const evidence = {
      isDown: peer !== deps.self && state !== 'alive',
      cause: unknown.find(({ peerId }) => peerId === peer)?.cause,
      isDraining: deps.isDraining(peer),
      isFull: (record?.figures?.bytes_free ?? Infinity) < roomBytesMin,
    };
    return { peer, name, tags, state: storeStateOf(evidence) };
  });
  return { stores, demands };
}
