/** Tells on any node why no copy would move, by the rule that the leader's rebalancer follows. */
import type { PeerId } from '#base/brand.ts';
import { obstacles } from '#base/wording/rebalance-text.ts';
import type { Node } from '#cluster/node/node.ts';
import { adoptionHoldOf } from '#replication/leader/adoption-hold.ts';
import type { Query } from '#replication/machine/catalog-calls.ts';

/** null unless pins that came from an ipfs-cluster keep the rebalancer waiting. */
export async function adoptionHoldText(
  catalog: Node['stores']['catalog'],
  nodes: readonly PeerId[],
): Promise<string | null> {
  let asked: Promise<{ readonly value: unknown }> | undefined;
  // The rule pauses at each query, and the loop below resumes it with the answer.
  const query: Query = function* (name, args) {
    asked = catalog.query(name, args);
    return (yield () => undefined) as never;
  };
  const rule = adoptionHoldOf(query, nodes);
  let step = rule.next();
  while (!step.done) step = rule.next((await asked)?.value);
  return step.value === null ? null : `no copy moves until ${obstacles[step.value]}`;
}
