/** Turns ipfs-cluster's `--allocations` into a rule that names our nodes. */

import { AgentError } from '../../../base/error.ts';
import { copiesOf } from '../../../catalog/pin-request.ts';
import type { AdoptionState } from '../../../wire/adoption-rows.ts';
import { stateRow } from '../../../wire/adoption-rows.ts';
import { isTag } from '../../../wire/pin-rule.ts';
import type { Agent } from '../../agent.ts';
import { timeoutMsDefault } from '../../server/fields.ts';
import type { Options } from '../options.ts';
import type { Pin, PinRequestBody } from '../pinset.ts';
import { copiesMax, policyIn } from './json.ts';
import { peersOf } from './peers.ts';

export const allocationsIn = (options: Options): string[] | undefined =>
  options.text('user-allocations')?.split(',');

/** The id of an adopted peer stands for the node on its kubo, so scripts need no change. */
async function namesOf(agent: Agent, ids: readonly string[]): Promise<string[]> {
  const { peers } = await peersOf(agent);
  const how = { consistency: 'local', timeoutMs: timeoutMsDefault } as const;
  const row = (await agent.query('index.get', stateRow, how)).value;
  const adopted = (row?.value as AdoptionState | undefined)?.peers ?? [];
  const names = ids.map((id) => {
    const node = adopted.find((peer) => peer.id === id)?.node ?? id;
    const name = peers.find(({ peerId }) => peerId === node)?.name;
    if (name !== undefined) return name;
    const text = `the allocation ${id.slice(0, 128)} is no peer of this cluster; see peers ls`;
    throw new AgentError('bad-request', text);
  });
  return [...new Set(names)];
}

/** The policy of a request, with its rule. `old` is the pin that it replaces, if that is known. */
export async function placedPolicyIn(
  agent: Agent,
  options: Options,
  old: Pin | null,
): Promise<PinRequestBody> {
  const usual = agent.copiesDefault;
  const ids = allocationsIn(options);
  const on = ids === undefined ? [] : await namesOf(agent, ids);
  const policy = policyIn(options, on.length === 0 ? usual : copiesOf({ max: on.length }, usual));
  // With the factor -1, ipfs-cluster ignores the allocations too.
  if (on.length > 0 && policy.max !== copiesMax) return { ...policy, on };
  // This API can't set a rule with tags, so it does not remove one.
  return old?.on?.some(isTag) === false ? { ...policy, on: [] } : policy;
}
