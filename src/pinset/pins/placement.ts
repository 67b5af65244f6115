/** Reads the fields of a request that say how many copies a pin has, and on which nodes. */

import { wrongField } from '../../base/problem-error.ts';
import type { Agent } from '../../http/agent.ts';
import { listOf } from '../../node/config/as-typed.ts';
import type { RuleContext, RulePolicy, RuleRequest } from '../../replication/plan/rule-request.ts';
import { type Rule, ruleSchema } from '../../wire/pin-rule.ts';

/** The terms of a query, repeated or with commas. An empty value is a rule without terms. */
export function ruleOf(given: string | readonly string[] | undefined): Rule | undefined {
  if (given === undefined) return undefined;
  const { data, error } = ruleSchema.safeParse([given].flat().flatMap(listOf));
  if (error === undefined) return data;
  throw wrongField('query.on', given, error.issues[0]?.message ?? '');
}

/** `pin` is the existing one, if it is known. Throws if no nodes can meet the request. */
export async function placementOf(
  agent: Pick<Agent, 'stores'>,
  { min, max, on, everywhere }: RuleRequest,
  pin: RuleContext['current'] | null = null,
): Promise<RulePolicy> {
  if (on === undefined && !everywhere && pin?.on === undefined) return { min, max };
  return agent.stores().placeRule({ min, max, on, everywhere }, pin);
}
