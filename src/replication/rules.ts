/** Publishes this node's tags in the catalog, and reads those of all members. */
import { isDeepStrictEqual } from 'node:util';
import type { Ms } from '#base/brand.ts';
import { createReconcileLoop } from '#base/system/reconcile-loop.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import type { Tagged } from '#base/wire/files/pin-rule.ts';
import { tagsPut } from '#cluster/catalog/fleet/query-fleet.ts';
import type { CatalogQuery } from '#cluster/log/api.ts';
import type { ReplicationDeps } from './deps.ts';
import { isStoring } from './plan/observed.ts';

const timeoutMs: Ms = 5000;
const publishEveryMs: Ms = 5000;

export interface Rules {
  start(): void;
  stop(): Promise<void>;
  /** The members with their tags, by the local catalog. */
  members(): Promise<(Certificate & Tagged)[]>;
}

export function createRules(deps: ReplicationDeps, query: CatalogQuery): Rules {
  const { node, config } = deps;
  const { self, replica, directory } = node;

  async function members(): ReturnType<Rules['members']> {
    const tags = await query('nodes.tags', {});
    return directory.configuration().members.map((member) => {
      return { ...member, tags: tags[member.peerId] ?? {} };
    });
  }

  async function publish(): Promise<undefined> {
    const stored = (await query('nodes.tags', {}))[self] ?? {};
    const isDue = isStoring(node.certificate().role) && !isDeepStrictEqual(stored, config.tags);
    if (!isDue || node.leadership.view().leader === null) return;
    await replica.proposer.propose(tagsPut(self, config.tags), { idempotency: null, timeoutMs });
  }

  const publishing = createReconcileLoop({
    name: 'publish-tags',
    periodMs: publishEveryMs,
    run: publish,
    onFailure: (error) => deps.onFailure("this node's tags were not published", error),
  });

  return { start: publishing.start, stop: publishing.stop, members };
}
