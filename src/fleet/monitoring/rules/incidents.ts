/**
 * Turns what one node knows of the cluster into incidents: what is wrong, since when, what is at
 * risk and what to do. `/status` carries them, and every command and page shows that text as it is.
 * This file orders them. The `*-incidents.ts` files beside it have the rules of each subject.
 */
import { severities } from '#base/wire/fleet/alert-rules.ts';
import { otherAlerts } from './alert-incidents.ts';
import { backupIncidents } from './backup-incidents.ts';
import { clockIncidents } from './clock-incidents.ts';
import { copiesUnknown, pinsShort, rulesUnmet, storesFull } from './copy-incidents.ts';
import { chainsAstray, daemonsDown, daemonsImpaired } from './daemon-incidents.ts';
import { fleetIncidents, ownRemoval } from './fleet-incidents.ts';
import { healthReasons, membersUnhealthy } from './health-incidents.ts';
import { degraded, maintenance, memberAlarms, membersDown } from './member-incidents.ts';
import { namesStranded, statesDetached, versionsHeldBack } from './name-incidents.ts';
import { writesFailing, writesRefused } from './name-writes.ts';
import type { Incident, Situation } from './situation.ts';
import { voterIncidents } from './voter-incidents.ts';

const incidentsMax = 20;
/** The most severe first, and causes before their effects. */
export function incidentsOf(situation: Situation): Incident[] {
  // All else that a removed node knows of the cluster is out of date.
  if (situation.removal) return [ownRemoval(situation.self, situation.removal)];
  const ofStores = [...memberAlarms(situation), ...copiesUnknown(situation)];
  const faults = [
    ...(situation.clocks ? clockIncidents(situation.self, situation.clocks) : []),
    ...degraded(situation),
    ...membersDown(situation),
    ...voterIncidents(situation),
    ...daemonsDown(situation),
    ...daemonsImpaired(situation),
    ...fleetIncidents(situation),
    ...chainsAstray(situation),
    ...ofStores,
    ...storesFull(situation),
    ...healthReasons(situation),
    ...pinsShort(situation),
    ...rulesUnmet(situation),
    ...namesStranded(situation),
    ...writesFailing(situation),
    ...writesRefused(situation.members),
    ...statesDetached(situation),
    ...versionsHeldBack(situation),
    ...backupIncidents(situation.backupTargets ?? []),
    ...otherAlerts(situation, ofStores),
  ];
  const all = [...faults, ...membersUnhealthy(situation, faults), ...maintenance(situation)];
  const weightOf = ({ severity }: Incident): number => severities.indexOf(severity);
  return all.sort((a, b) => weightOf(b) - weightOf(a)).slice(0, incidentsMax);
}
