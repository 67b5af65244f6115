/** The `health` command: the health of all members, or the details of one. */

import type { Command } from 'commander';
import type { Member, MemberDetail, Resources } from '#api/client/index.ts';
import { daemonStateLabel, daemonTitle } from '#base/wording/daemon-text.ts';
import type { Act } from '../command.ts';
import { ExitError } from '../exit-code.ts';
import { ageOf, filledTables, sizeOf, tableOf } from '../table.ts';
import { wrapText } from '../terminal.ts';
import { healthCells } from './status.ts';

type Row = Pick<Member, 'name' | 'role' | 'state' | 'health' | 'score' | 'lastSeenMs'>;

const allText = (members: readonly Row[]): string =>
  tableOf(
    ['NAME', 'ROLE', 'STATE', 'HEALTH', 'SCORE', 'LAST SEEN'],
    members.map((each) => [
      each.name,
      each.role,
      each.state,
      ...healthCells(each),
      ageOf(each.lastSeenMs),
    ]),
  );

function machineText(resources: Resources): string {
  const { cpuPercent, memoryPercent, diskPercent, diskFreeBytes, load, gpu } = resources;
  return [
    `cpu ${cpuPercent ?? '-'} %`,
    `memory ${memoryPercent} %`,
    `disk ${diskPercent ?? '-'} %, ${sizeOf(diskFreeBytes)} free`,
    `load ${load.map((one) => one.toFixed(2)).join(' ')}`,
    ...(gpu === null ? [] : [`${gpu.gpu_count} GPUs`]),
  ].join('; ');
}

function oneText(member: MemberDetail): string {
  const { name, role, state, health, score, healthAgeMs, resources } = member;
  if (member.stale ?? state !== 'alive') {
    const last =
      healthAgeMs === null ? 'has not reported' : `last reported ${ageOf(healthAgeMs)} ago`;
    const now = state === 'left' ? 'stopped' : state;
    return `${name}, ${role}: ${now}; it ${last}, so its health is not known\n`;
  }
  const lines = [
    `${name}, ${role}: ${health}${score === null ? '' : ` ${score}`}, ${state}; ` +
      `reported ${ageOf(healthAgeMs)} ago`,
  ];
  if (resources !== null) lines.push(machineText(resources));
  const tables = filledTables(
    [['COMPONENT', 'SCORE'], member.components.map((one) => [daemonTitle(one.name), one.score])],
    [
      ['COSTS', 'COMPONENT', 'REASON'],
      member.healthReasons.map((one) => [one.deduction, daemonTitle(one.component), one.detail]),
    ],
    [
      ['DAEMON', 'MODE', 'STATE', 'SCORE', 'VERSION'],
      Object.entries(member.daemons).map(([type, one]) => [
        type,
        one.mode,
        daemonStateLabel(one.state),
        one.score,
        one.version,
      ]),
    ],
  );
  return `${lines.join('\n')}\n${tables.map((table) => `\n${table}`).join('')}`;
}

export function addHealthCommand(program: Command, act: Act): void {
  program
    .command('health [node]')
    .description('show the health of all members, or the details of one')
    .action(
      act(async ({ client, print, args: [node] }) => {
        if (node === undefined) {
          const { members } = await client.listMembers();
          const rows = members.map(({ name, role, state, health, score, lastSeenMs }) => ({
            name,
            role,
            state,
            health,
            score,
            lastSeenMs,
          }));
          print(rows, () => allText(rows));
          return;
        }
        const member = await client.getMember({ name: node });
        if (member.name !== node) throw new ExitError('failure', 'another member answered');
        print(member, () => wrapText(oneText(member)));
      }),
    );
}
