/** Reads what the choice of a name's holders depends on. */
import { type NamePolicy, policyOf } from '../../catalog/names.ts';
import type { EditBase } from '../../catalog/query-edits.ts';
import type { Procedure } from '../../replication/machine/runtime.ts';
import type { EditContext } from './api.ts';
import { chooseHolders, type Holders } from './placement.ts';

export interface Placed {
  readonly policy: NamePolicy;
  readonly holders: Holders;
  /** The term of the leader which named the takers. */
  readonly term: number;
}

export function* place(
  context: EditContext,
  name: string,
  { record, pin, drained }: EditBase,
): Procedure<Placed> {
  const policy = policyOf(record, pin, context.copiesDefault());
  const { term, takers } = yield* context.runtime.call('takers', null);
  const tags = policy.on.length === 0 ? {} : yield* context.query('nodes.tags', {});
  const holders = chooseHolders(context, { name, policy, pin, takers, tags, drained });
  return { policy, term, holders };
}
