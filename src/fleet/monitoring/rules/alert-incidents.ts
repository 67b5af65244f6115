/** Turns the firing alerts that no other incident covers into incidents. */

import { renewalAdvice } from '#base/wording/chain-text.ts';
import { alertText } from '#base/wording/event-text.ts';
import { spanOf } from '#base/words.ts';
import { isInDispute, upgradeCode } from './chain-incidents.ts';
import { chainsAstray, daemonCommand } from './daemon-incidents.ts';
import { namesOf, run, textOf } from './incident-text.ts';
import {
  type Incident,
  isDown,
  type OpenAlert,
  refusedByClock,
  type Situation,
} from './situation.ts';
import { voterIncidents } from './voter-incidents.ts';

/** Incidents report these from the state itself, without waiting for the alert to fire. */
const rulesCovered = ['no-leader', 'member-failed', 'under-replicated', 'daemon-down'];

function adviceOn({ rule, node }: OpenAlert, situation: Situation): string {
  const member = situation.members.find(({ name }) => name === node);
  if (rule === 'disk' && member?.record?.figures?.lotus_disk_percent !== undefined) {
    if (isInDispute(situation.members.flatMap(({ record }) => record?.chain ?? [])))
      return "Make room, but keep Lotus's chain store while the members' chains differ.";
    const renew = daemonCommand(situation, member, 'daemon renew lotus');
    return `If Lotus's chain store fills it, run ${renew} in time, ${renewalAdvice}.`;
  }
  if (rule === 'storage-damage' && member?.record?.figures?.damage_repairs !== undefined)
    return `Check the disk of ${node}. Run ${run('status')} there to see what was damaged.`;
  if (rule === 'backup-stale')
    return `Check the nightly job, or run ${run('backup --to TARGET')} to see why it fails.`;
  return `Run ${run(node === null ? 'members' : `health ${node}`)}.`;
}

export function otherAlerts(situation: Situation, told: readonly Incident[]): Incident[] {
  const down = namesOf(situation.members.filter(isDown));
  const isVoterLacking =
    down.length + voterIncidents(situation).length > 0 || refusedByClock(situation).length > 0;
  const chains = chainsAstray(situation).filter(({ code }) => code !== upgradeCode);
  const isTold = ({ rule, node }: OpenAlert): boolean =>
    rulesCovered.includes(rule) ||
    (rule === 'no-failure-tolerance' && isVoterLacking) ||
    (rule === 'storage-damage' && told.some(({ nodes }) => nodes.includes(node ?? ''))) ||
    (rule === 'lotus-behind' && chains.some(({ nodes }) => nodes.includes(node ?? ''))) ||
    // The last figures of a member that is down are not current.
    down.includes(node ?? '');
  return situation.alerts
    .filter((alert) => alert.notifies && !isTold(alert))
    .map((alert) => {
      const { rule, severity, node, forMs } = alert;
      const text = textOf([
        `${alertText(alert)} (for ${spanOf(forMs)}).`,
        adviceOn(alert, situation),
      ]);
      return { code: rule, severity, nodes: node === null ? [] : [node], forMs, text };
    });
}
