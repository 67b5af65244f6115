/**
 * The incidents of writes that get too few copies. For a name, the nodes that apply its edits
 * report that. For new content with the default copies, it is predicted.
 */

import type { Answer } from '#base/wire/answers/answer.ts';
import { shortagesOf, shortageText, storeStateOf } from '#cluster/prediction/writes.ts';
import { type Incident, isDown, mayLead, type Situation } from './situation.ts';

export interface WritingMember {
  readonly name: string;
  readonly record: {
    readonly reasons: readonly { readonly code: string; readonly detail: string }[];
  } | null;
}

const code = 'writes-refused';

/** Edits move on to the next holder, so several members may report one name. */
export function writesRefused(members: readonly WritingMember[]): Answer<'Incident'>[] {
  const reports = members.flatMap(({ name, record }) => {
    const reason = record?.reasons.find((one) => one.code === code);
    return reason === undefined ? [] : { name, detail: reason.detail };
  });
  const [first] = reports;
  if (first === undefined) return [];
  const text =
    `On ${first.name}, ${first.detail}. Start the name's holders or give them room. Or allow ` +
    'fewer copies or other nodes, with `bellwether name set NAME` and --min or --on.';
  return [
    { code, severity: 'critical', nodes: reports.map(({ name }) => name), forMs: null, text },
  ];
}

/** Without a quorum no write is made at all, which has its own incident. */
export function writesFailing(situation: Situation): Incident[] {
  const { members, replication, fullStores, copiesMin } = situation;
  if (copiesMin === undefined || situation.degradedReason !== null) return [];
  const stores = members.filter(mayLead).map((member) => {
    const { name } = member;
    const state = storeStateOf({
      isDown: isDown(member),
      cause: replication?.unknown?.find(({ node }) => node === name)?.cause,
      isDraining: member.draining,
      isFull: fullStores.includes(name),
    });
    return { peer: name, name, tags: {}, state };
  });
  return shortagesOf({ stores, demands: [{ name: null, min: copiesMin }] }).map((shortage) => ({
    code: 'writes-failing',
    severity: 'critical',
    nodes: stores.filter(({ state }) => state !== 'takes').map(({ name }) => name),
    forMs: null,
    text: `Adds, syncs and puts fail: ${shortageText(shortage)}. Mend that, or add a worker.`,
  }));
}
