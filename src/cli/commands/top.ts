/** The `top` command: the cluster on one screen. */

import type { Command } from 'commander';
import type { Status } from '#api/client/index.ts';
import { ruleTitle } from '#base/wording/alert-text.ts';
import { daemonStateLabel, daemonTitle } from '#base/wording/daemon-text.ts';
import { alertText, notableEvents } from '#base/wording/event-text.ts';
import { plural } from '#base/words.ts';
import type { Act, Context } from '../command.ts';
import { incidentsText } from '../incident-text.ts';
import { clean, sizeOf, tableOf } from '../table.ts';
import { wrapText } from '../terminal.ts';
import { eventLine } from './events.ts';
import { healthCells, quorumText, stateText } from './status.ts';

/** The members with the lowest scores are shown. */
const membersMax = 30;
const eventsShown = 8;
/** Most events are routine, and left out of the screen. */
const eventsRead = 200;

const percent = (value: number | null | undefined): string | null =>
  typeof value === 'number' ? `${Math.round(value)}%` : null;

function summaryOf(status: Status): string[] {
  const { election, replication, indexing, counts, node } = status;
  const { leader, term, voters } = election;
  const short = (replication?.underReplicated ?? 0) - (replication?.arriving ?? 0);
  return [
    `leader ${leader?.name ?? 'none'}, term ${term}; ${counts.healthy} of ${counts.total} healthy`,
    `${plural(voters.length, 'voter')}; ${quorumText(status)}`,
    replication === null
      ? 'pins: no leader reports'
      : `${plural(replication.pins, 'pin')}, ${short} under-replicated, ` +
        `${replication.fetching} fetching; ${sizeOf(replication.bytesStored)} on ${node.name}`,
    `${plural(indexing.files ?? indexing.indexed, 'file')} indexed, ` +
      `${plural(indexing.pending, 'pin')} pending`,
  ];
}

async function top({ client, print }: Context): Promise<void> {
  const [status, { alerts }, history] = await Promise.all([
    client.getStatus(),
    client.listAlerts(),
    client.listEvents({ last: eventsRead, limit: eventsRead }),
  ]);
  const worst = status.members
    .toSorted((a, b) => (a.score ?? -1) - (b.score ?? -1))
    .slice(0, membersMax);
  const members = await Promise.all(
    status.members
      .filter((member) => worst.includes(member))
      .map(({ name }) => client.getMember({ name })),
  );
  const firing = alerts.filter(({ state }) => state === 'firing');
  print({ status, members, alerts: firing, events: history.events.slice(-eventsShown) }, () => {
    const rows = members.map(({ resources, ...member }) => {
      const isCurrent = member.state === 'alive' && !member.stale;
      const now = isCurrent ? resources : null;
      const daemons = Object.values(member.daemons).filter(({ mode }) => mode !== 'off');
      return [
        member.name,
        member.name === status.election.leader?.name ? 'LEADER' : member.role,
        stateText(member),
        healthCells(member)[1],
        ...[now?.cpuPercent, now?.memoryPercent, now?.diskPercent].map(percent),
        isCurrent
          ? daemons
              .map(({ type, state }) => `${daemonTitle(type)} ${daemonStateLabel(state)}`)
              .join(', ')
          : null,
      ];
    });
    const alarms = firing.map(
      (alert) =>
        `${ruleTitle(alert.rule)}${alert.silenced ? ' (silenced)' : ''}: ${alertText(alert)}`,
    );
    const events = notableEvents(history.events, history, eventsShown);
    return [
      `${incidentsText(status.incidents)}${wrapText(summaryOf(status).map(clean).join('\n'))}\n`,
      tableOf(['NAME', 'ROLE', 'STATE', 'SCORE', 'CPU', 'MEMORY', 'DISK', 'DAEMONS'], rows),
      `${wrapText(alarms.map(clean).join('\n')) || 'no alert is firing'}\n`,
      events
        .toReversed()
        .map((event) => eventLine(event, history))
        .join(''),
    ].join('\n');
  });
}

export function addTopCommand(program: Command, act: Act): void {
  program
    .command('top')
    .description('watch members, pins, alerts and events live; into a pipe, print them once')
    .hook('preAction', (command) => {
      if (process.stdout.isTTY && !command.opts().watch) command.setOptionValue('watch', 1000);
    })
    .action(act(top));
}
