/** The incidents of backup targets. A command reports each, and a later run ends it. */

import type { Answer } from '#base/wire/answers/answer.ts';
import type { TargetCondition } from '#base/wire/fleet/monitoring-rows.ts';

export function backupIncidents(targets: readonly TargetCondition[]): Answer<'Incident'>[] {
  const common = { severity: 'warning', forMs: null } as const;
  const incident = (code: string, state: string | null, advice: string): Answer<'Incident'>[] =>
    state === null
      ? []
      : [{ ...common, code, nodes: [], text: `The backup target ${state}. ${advice}` }];
  return targets.flatMap(({ damage, shortage }) => [
    ...incident(
      'backup-damaged',
      damage,
      'Run `bellwether backup --to TARGET` without --only, and check its disk.',
    ),
    ...incident(
      'backup-room',
      shortage,
      'Give it more room, or run `bellwether backup prune` with a shorter --keep-for.',
    ),
  ]);
}
