/** The incidents about daemons that are down, or that run but do not do their job. */

import type { HealthGossip } from '#base/wire/cluster/health-record.ts';
import {
  knownHomeFile,
  repositoryDamaged,
  repositoryLost,
} from '#base/wire/fleet/daemon-repository.ts';
import { daemonStateText, daemonTitle } from '#base/wording/daemon-text.ts';
import { capitalized } from '#base/wording/phrases.ts';
import { spanOf } from '#base/words.ts';
import { chainIncidents } from './chain-incidents.ts';
import { failingDaemons } from './conditions.ts';
import { workRemedies } from './daemon-work.ts';
import { run, textOf } from './incident-text.ts';
import { alertOf, type Incident, type MemberSituation, type Situation } from './situation.ts';

/** A daemon in a crash loop is `starting` during each try. Its alert lasts through the tries. */
function daemonsOf(situation: Situation, member: MemberSituation): HealthGossip['daemons'] {
  const { detail = '' } = alertOf(situation, 'daemon-down', member.name) ?? {};
  return (member.record?.daemons ?? []).map((daemon) => {
    const looping = `${daemonTitle(daemon.type)} ${daemonStateText('crash-loop')}`;
    const isRetry = daemon.state === 'starting' && detail.includes(looping);
    return isRetry ? { ...daemon, state: 'crash-loop' } : daemon;
  });
}

/** A command for a member's daemon. A leecher can't have it relayed. */
export function daemonCommand(
  situation: Situation,
  member: MemberSituation,
  command: string,
): string {
  const { self, members } = situation;
  if (member.name === self) return run(command);
  const isLeecher = members.some(({ name, role }) => name === self && role === 'leecher');
  if (isLeecher) return `${run(command)} on ${member.name}`;
  return run(`${command} --node ${member.name}`);
}

const startCommand = (situation: Situation, member: MemberSituation, type: string): string =>
  daemonCommand(situation, member, `daemon start ${type} --force`);

/** `detail` is that of the daemon's health reason. Its first sentence names the folder. */
function repositoryText(
  situation: Situation,
  member: MemberSituation,
  { type, detail }: { type: string; detail: string },
): string {
  const start = startCommand(situation, member, type);
  return (
    `${daemonTitle(type)} on ${member.name} is not started: ${detail.split('. ')[0]}. Mount its ` +
    `disk, and run ${start}. To go on without it, first delete daemons/${type}/${knownHomeFile} ` +
    'in the data folder.'
  );
}

export function daemonsDown(situation: Situation): Incident[] {
  return situation.members.flatMap((member) =>
    failingDaemons(daemonsOf(situation, member)).map(({ type, state, mode }): Incident => {
      const { name } = member;
      const forMs = alertOf(situation, 'daemon-down', name)?.forMs ?? null;
      const base = { severity: 'critical' as const, nodes: [name], forMs };
      const { detail = '' } =
        member.record?.reasons.find(({ component }) => component === type) ?? {};
      if (detail.startsWith(repositoryLost)) {
        const text = repositoryText(situation, member, { type, detail });
        return { code: 'repository-lost', ...base, text };
      }
      const command = `daemon ${mode === 'managed' ? 'logs' : 'status'} ${type}`;
      const text = textOf([
        `${daemonTitle(type)} on ${name} ${daemonStateText(state)}.`,
        forMs !== null && `It has been down for ${spanOf(forMs)}.`,
        detail.startsWith(repositoryDamaged)
          ? `${capitalized(detail)}. Then run ${startCommand(situation, member, type)}.`
          : `Run ${daemonCommand(situation, member, command)} to see why.`,
      ]);
      return { code: 'daemon-down', ...base, text };
    }),
  );
}

/** The remedies for a daemon that runs but does not do its job, the most telling reason first. */
const daemonRemedies = new Map([
  [
    'daemon-unwritable',
    'Free space on its disk, or repair it. It then needs a restart, which the agent does only ' +
      'for a daemon that it manages and may heal.',
  ],
  [
    'daemon-cut-off',
    'Open that port between the machines, and check that they use the same key or secret.',
  ],
  [
    'daemon-pinset-behind',
    'The agent restarts a managed peer, unless healing is off or the cluster is paused. Restart ' +
      'an external one yourself. If that does not help, check its disk, its log and which peers ' +
      'it trusts.',
  ],
  ...workRemedies,
  ['daemon-problem-lasts', null],
]);

export function daemonsImpaired(situation: Situation): Incident[] {
  return situation.members.flatMap((member) =>
    (member.record?.daemons ?? []).flatMap(({ type }): Incident[] => {
      for (const [code, remedy] of daemonRemedies) {
        const reason = member.record?.reasons.find(
          (one) => one.component === type && one.code === code,
        );
        if (reason === undefined) continue;
        const text = textOf([
          `${daemonTitle(type)} on ${member.name}: ${reason.detail}.`,
          remedy,
          `Run ${daemonCommand(situation, member, `daemon status ${type}`)}.`,
        ]);
        const severity = code === 'daemon-unwritable' ? 'critical' : 'warning';
        return [{ code, severity, nodes: [member.name], forMs: null, text }];
      }
      return [];
    }),
  );
}

export const chainsAstray = (situation: Situation): Incident[] =>
  chainIncidents(
    situation.members.flatMap((member) => {
      const command = (words: string): string => daemonCommand(situation, member, words);
      return member.record?.chain ? { ...member.record.chain, name: member.name, command } : [];
    }),
  );
