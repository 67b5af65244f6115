/** The incidents about names whose versions are lost, detached or not released. */
import { plural } from '#base/words.ts';
import { run, textOf } from './incident-text.ts';
import type { Incident, Situation } from './situation.ts';

export function namesStranded({ replication }: Situation): Incident[] {
  const [first, ...others] = replication?.stranded ?? [];
  if (first === undefined) return [];
  const { name, cid, node } = first;
  const more = others.length === 0 ? '' : `, nor that of ${plural(others.length, 'other name')}`;
  const text = textOf([
    `No running node has the current version of @${name}${more}.`,
    `The newest one that is left is ${cid}, on ${node}.`,
    `Start its other holders, or give up the later writes with ${run(`name rollback @${name}`)}.`,
  ]);
  return [{ code: 'name-unavailable', severity: 'critical', nodes: [], forMs: null, text }];
}

export function statesDetached({ replication }: Situation): Incident[] {
  const [first, ...others] = replication?.detached ?? [];
  if (first === undefined) return [];
  const { name, cid, node } = first;
  const text = textOf([
    `${node} has ${cid}, which is all that is left of some edits of a name @${name}.`,
    'It is pinned, but the name has moved since, or the state may be that of a removed name.',
    `Check its files, and see whether ${run(`name history @${name}`)} offers it for a rollback.`,
    `Discard it with ${run(`pin rm ${cid}`)}.`,
    ...(others.length === 0
      ? []
      : [`The same is true of ${plural(others.length, 'other state')}.`]),
  ]);
  return [{ code: 'state-detached', severity: 'warning', nodes: [], forMs: null, text }];
}

export function versionsHeldBack({ namesHeldBack = [], pause }: Situation): Incident[] {
  const [first, ...others] = namesHeldBack;
  if (first === undefined) return [];
  const more = others.length === 0 ? '' : ` and ${plural(others.length, 'other name')}`;
  const text = textOf([
    `The old versions of @${first}${more} are not being released.`,
    'They keep their space, and a name with too many refuses writes.',
    pause === null
      ? `They go once the current version has its copies: run ${run(`pin status @${first}`)}.`
      : 'They go once the cluster is resumed.',
  ]);
  return [{ code: 'versions-held-back', severity: 'warning', nodes: [], forMs: null, text }];
}
