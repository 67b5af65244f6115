/**
 * Answers the real queries at any index of the committed history. Most nodes are at its end, so
 * they share one real catalog and its answers. A node that lags gets one of its own.
 */
import { present } from '#base/assert.ts';
import type { LogIndex } from '#base/brand.ts';
import {
  type QueryArgs,
  type QueryName,
  type QueryResult,
  queries,
} from '#cluster/catalog/queries.ts';
import type { LogChecks } from '../log-checks.ts';
import { openEmpty, type Replica, recycleReplica } from '../real-catalogs.ts';

const replicasMax = 4;

export interface CatalogView {
  /** The result may be shared, and must not be changed. */
  query<Name extends QueryName>(
    index: LogIndex,
    name: Name,
    args: QueryArgs<Name>,
  ): QueryResult<Name>;
  close(): void;
}

export function openCatalogView(log: LogChecks): CatalogView {
  /** The least recently used comes first. */
  const replicas: Replica[] = [];
  const answers = new Map<string, unknown>();

  function replicaAt(index: LogIndex): Replica {
    const [nearest] = replicas
      .filter((one) => one.index <= index)
      .sort((a, b) => b.index - a.index);
    if (nearest !== undefined) replicas.splice(replicas.indexOf(nearest), 1);
    else if (replicas.length >= replicasMax) recycleReplica(present(replicas.shift(), 'a catalog'));
    const replica = nearest ?? openEmpty();
    replicas.push(replica);
    const due = log.history().slice(replica.index, index);
    replica.catalog.apply(due.map(({ entry }) => entry));
    replica.index = index;
    return replica;
  }

  return {
    query: (index, name, args) => {
      const key = `${index} ${name} ${JSON.stringify(args)}`;
      if (!answers.has(key)) answers.set(key, queries[name](replicaAt(index).db, args));
      return answers.get(key) as QueryResult<typeof name>;
    },
    close: () => {
      for (const replica of replicas.splice(0)) recycleReplica(replica);
    },
  };
}
