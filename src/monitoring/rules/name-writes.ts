/** The incident of names whose writes get too few copies. The nodes that apply them report it. */

import type { Answer } from '../../wire/answers/answer.ts';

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
