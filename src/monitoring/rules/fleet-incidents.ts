/** The incidents of the daemons as a fleet. */

import type { Answer } from '../../wire/answers/answer.ts';
import type { HealthGossip } from '../../wire/health-record.ts';

type Incident = Answer<'Incident'>;

export interface FleetSituation {
  readonly members: readonly {
    readonly name: string;
    readonly record: Pick<HealthGossip, 'reasons'> | null;
  }[];
}

const warning = { severity: 'warning', forMs: null } as const;

/** The members that report this reason, each with its detail. */
const reporting = ({ members }: FleetSituation, code: string): { name: string; detail: string }[] =>
  members.flatMap(({ name, record }) => {
    const reason = record?.reasons.find((one) => one.code === code);
    return reason === undefined ? [] : { name, detail: reason.detail };
  });

const turnsOverdue = (situation: FleetSituation): Incident[] =>
  reporting(situation, 'turn-overdue').map(({ name, detail }) => {
    const text =
      `On ${name}, ${detail}. Its turn is over, so other members may restart their daemons. ` +
      `Run \`bellwether daemon ls --node ${name}\`.`;
    return { ...warning, code: 'turn-overdue', nodes: [name], text };
  });

export const fleetIncidents = (situation: FleetSituation): Incident[] => turnsOverdue(situation);
