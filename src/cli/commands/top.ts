/** The `top` command: the cluster on one screen. */

import type { Command } from 'commander';
import type { Status } from '../../client/index.ts';
import type { Act, Context } from '../command.ts';
import { clean, sizeOf, tableOf } from '../table.ts';
import { eventLine } from './events.ts';
import { stateText } from './status.ts';

/** Those with the lowest scores are shown. */
const membersMax = 30;
const eventsShown = 8;

const percent = (value: number | null | undefined): string | null =>
  typeof value === 'number' ? `${Math.round(value)}%` : null;

function summaryOf({ election, replication, indexing, counts, ...page }: Status): string[] {
  const { leader, term, voters, failureTolerance } = election;
  const state = page.degradedReason === null ? 'normal' : `DEGRADED: ${page.degradedReason}`;
  return [
    `leader ${leader?.name ?? 'none'}, term ${term}, ${state}${page.paused ? ', PAUSED' : ''}`,
    `${counts.healthy} of ${counts.total} members healthy; ` +
      `${voters.length} voters, ${failureTolerance} may fail`,
    replication === null
      ? 'pins: no leader reports'
      : `${replication.pins} pins, ${replication.underReplicated} under-replicated, ` +
        `${replication.fetching} fetching; ${sizeOf(replication.bytesStored)} on ${page.node.name}`,
    `${indexing.indexed} files indexed, ${indexing.pending} pins pending`,
  ];
}

async function top({ client, print }: Context): Promise<void> {
  const [status, { alerts }, { events }] = await Promise.all([
    client.getStatus(),
    client.listAlerts(),
    client.listEvents({ last: eventsShown }),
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
  print({ status, members, alerts: firing, events }, () => {
    const rows = members.map(({ resources, ...member }) => {
      const now = member.state === 'alive' ? resources : null;
      const daemons = Object.values(member.daemons).filter(({ mode }) => mode !== 'off');
      return [
        member.name,
        member.name === status.election.leader?.name ? 'LEADER' : member.role,
        stateText(member),
        member.score,
        ...[now?.cpuPercent, now?.memoryPercent, now?.diskPercent].map(percent),
        daemons.map(({ type, state }) => `${type} ${state}`).join(', '),
      ];
    });
    const alarms = firing.map(({ severity, rule, detail }) => `${severity} ${rule}: ${detail}`);
    return [
      `${summaryOf(status).map(clean).join('\n')}\n`,
      tableOf(['NAME', 'ROLE', 'STATE', 'SCORE', 'CPU', 'MEMORY', 'DISK', 'DAEMONS'], rows),
      `${alarms.map(clean).join('\n') || 'no alert is firing'}\n`,
      events.toReversed().map(eventLine).join(''),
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
