/**
 * Works on one daemon of every member, one machine at a time, and ends at the first failure. Those
 * that do not serve go first, so repeating a failed round takes no further daemon down.
 */

import type { Daemon } from '#api/client/index.ts';
import { AgentError } from '#base/error.ts';
import { daemonStateText } from '#base/wording/daemon-text.ts';
import { plural } from '#base/words.ts';
import type { DaemonView } from '#daemons/api.ts';
import { readinessOf } from '#daemons/readiness.ts';
import { askFleet, type MemberDaemons, whyNotRunning } from '#fleet/status/fleet-daemons.ts';
import type { Context } from './command.ts';
import { ExitError } from './exit-code.ts';
import { clean, firstOf } from './table.ts';

const namedMax = 10;

export interface DaemonRound {
  readonly type: Daemon['type'];
  /** What has happened to a daemon afterwards. It is also the key of their list in JSON. */
  readonly done: 'restarted' | 'renewed';
  /** The asked node goes before the others that serve, or before the others that don't. */
  readonly beginsHere?: boolean;
  /** A further reason to skip a daemon. */
  readonly whyNot?: (view: DaemonView) => string | null;
  work(node: string, say: (text: string) => void, isLast: boolean): Promise<unknown>;
}

export type Views = readonly DaemonView[];

export const viewIn = (daemons: Views, type: string): DaemonView | undefined =>
  daemons.find((one) => one.type === type);

/** Why the daemon does not serve, or null. */
export function whyUnready(daemons: Views, type: string): string | null {
  const view = viewIn(daemons, type);
  const kubo = viewIn(daemons, 'ipfs');
  if (view === undefined || kubo === undefined) return 'is off';
  const { ready, unmet } = readinessOf(view, kubo);
  if (ready) return null;
  if (view.state === 'running') return `runs, but is not ready (unmet: ${unmet.join(', ')})`;
  const why = whyNotRunning(view);
  return `${daemonStateText(view.state)}${why ? `: ${why}` : ''}`;
}

function whySkipped({ daemons, error }: MemberDaemons, round: DaemonRound): string | null {
  const view = viewIn(daemons, round.type);
  if (view === undefined) return error;
  if (view.mode === 'external') return 'it is external';
  return view.desired === 'stopped' ? 'it was stopped on purpose' : (round.whyNot?.(view) ?? null);
}

export async function inDaemonRound(
  { client, io, print }: Context,
  round: DaemonRound,
): Promise<void> {
  const { type, done } = round;
  const say = (text: string): void => io.err(`${clean(text)}\n`);
  // The agent refuses an unknown type.
  const { title } = await client.getDaemon({ type });
  const { members, election, node: asked } = await client.getStatus();
  const users = members.filter(({ daemonStates }) => !daemonStates || type in daemonStates);
  if (asked.role !== 'master' && users.some(({ name }) => name !== asked.name))
    throw new AgentError('forbidden', `--all needs a master, and ${asked.name} is a ${asked.role}`);
  const fleet = (await askFleet(users, (node) => client.listDaemons({ node }))).filter(
    ({ daemons }) => viewIn(daemons, type)?.mode !== 'off',
  );
  const skipped = fleet.flatMap((one) => {
    const reason = whySkipped(one, round);
    return reason === null ? [] : [{ node: one.member.name, reason }];
  });
  for (const { node, reason } of skipped) say(`${node}: skipped: ${reason}`);
  function placeOf({ member, daemons }: MemberDaemons): number {
    const isFirst = round.beginsHere === true && member.name === asked.name;
    if (whyUnready(daemons, type) !== null) return isFirst ? -3 : -2;
    return isFirst ? -1 : Number(member.name === election.leader?.name);
  }
  const nodes = fleet
    .filter((one) => whySkipped(one, round) === null)
    .sort((a, b) => placeOf(a) - placeOf(b))
    .map(({ member }) => member.name);
  if (nodes.length === 0) throw new AgentError('not-found', `no member runs a managed ${title}`);
  for (const [i, node] of nodes.entries())
    try {
      const sayOfNode = (text: string): void => say(`[${i + 1}/${nodes.length}] ${node}: ${text}`);
      await round.work(node, sayOfNode, i + 1 === nodes.length);
    } catch (thrown) {
      const rest = nodes.slice(i + 1);
      const skips = rest.length > 0 ? `; not ${done}: ${firstOf(rest, namedMax)}` : '';
      say(`the round ends at ${node}${skips}`);
      throw thrown;
    }
  const text = `${title} was ${done} on ${plural(nodes.length, 'machine')}`;
  const missed = fleet.filter(({ error }) => error !== null).map(({ member }) => member.name);
  if (missed.length > 0)
    throw new ExitError('failure', `${text}, but ${firstOf(missed, namedMax)} could not be asked`);
  print({ [done]: nodes, skipped }, () => `${text}\n`);
}
