/**
 * `daemon restart TYPE --all` restarts one machine's daemon at a time, and ends at the first that
 * does not serve again. Those that do not serve go first, so repeating a failed round takes no
 * further daemon down.
 */

import { AgentError, errorText } from '../base/error.ts';
import { plural } from '../base/words.ts';
import type { Client, Daemon } from '../client/index.ts';
import type { DaemonView } from '../daemons/api.ts';
import { readinessOf } from '../daemons/readiness.ts';
import { askFleet, type MemberDaemons, whyNotRunning } from '../status/fleet-daemons.ts';
import { actMsMax } from '../wire/daemon-message.ts';
import { daemonStateText, daemonTitle, oldOptionsText } from '../wording/daemon-text.ts';
import { explained } from './client/failure.ts';
import { askUntil } from './client/poll.ts';
import type { Context } from './command.ts';
import { ExitError } from './exit-code.ts';
import { ageOf, clean, firstOf } from './table.ts';

const namedMax = 10;

interface Round {
  readonly type: Daemon['type'];
  readonly force: boolean;
  /** For each machine: the wait for its turn, and again for its daemon. */
  readonly timeoutMs: number;
}

type Views = readonly DaemonView[];

const viewIn = (daemons: Views, type: string): DaemonView | undefined =>
  daemons.find((one) => one.type === type);

/** Why the daemon does not serve, or null. */
function whyUnready(daemons: Views, type: string): string | null {
  const view = viewIn(daemons, type);
  const kubo = viewIn(daemons, 'ipfs');
  if (view === undefined || kubo === undefined) return 'is off';
  const { ready, unmet } = readinessOf(view, kubo);
  if (ready) return null;
  if (view.state === 'running') return `runs, but is not ready (unmet: ${unmet.join(', ')})`;
  const why = whyNotRunning(view);
  return `${daemonStateText(view.state)}${why ? `: ${why}` : ''}`;
}

/** An ipfs-cluster daemon does not start without its kubo, so a restart would only stop it. */
function checkKubo(daemons: Views, type: string, node: string): void {
  const { mode = 'off', state } = viewIn(daemons, 'ipfs') ?? {};
  if (!type.startsWith('ipfs_cluster_') || mode === 'off' || state === 'running') return;
  const text = `${daemonTitle(type)} on ${node} was not restarted, because its kubo`;
  throw new ExitError('failure', clean(`${text} ${whyUnready(daemons, 'ipfs')}`));
}

function whySkipped({ daemons, error }: MemberDaemons, type: string): string | null {
  const { mode, desired } = viewIn(daemons, type) ?? {};
  if (mode === 'external') return 'it is external';
  return desired === 'stopped' ? 'it was stopped on purpose' : error;
}

/** Asks again only while the turn is refused, because nothing was done then. */
async function takeTurn(
  client: Client,
  node: string,
  round: Round,
  say: (text: string) => void,
): Promise<void> {
  const { type, force, timeoutMs } = round;
  const body = { force, timeoutMs: Math.min(timeoutMs, actMsMax), inTurn: true };
  const ask = (): Promise<unknown> =>
    client.restartDaemon({ type, node, body }).then(() => null, explained);
  const done = (error: unknown): boolean =>
    !(error instanceof AgentError && error.code === 'conflict');
  const first = await ask();
  if (!done(first)) say(`waiting: ${errorText(first)}`);
  const error = await askUntil(first, { ask, done, limitMs: timeoutMs });
  if (error !== null) throw error;
}

async function restartOne(
  client: Client,
  node: string,
  round: Round,
  say: (text: string) => void,
): Promise<void> {
  const { type, timeoutMs } = round;
  const ask = async (): Promise<Views> => (await client.listDaemons({ node })).daemons;
  const first = await ask();
  checkKubo(first, type, node);
  const before = viewIn(first, type)?.pid ?? null;
  const begunMs = performance.now();
  say(`restarting ${daemonTitle(type)}`);
  await takeTurn(client, node, round, say);
  const whyNotBack = (views: Views): string | null =>
    whyUnready(views, type) ?? (viewIn(views, type)?.pid === before ? 'has not stopped' : null);
  const done = (views: Views): boolean =>
    whyNotBack(views) === null ||
    ['cooling-down', 'crash-loop'].includes(viewIn(views, type)?.state ?? '');
  const limitMs = begunMs + timeoutMs - performance.now();
  const views = await askUntil(await ask(), { ask, done, limitMs });
  const why = whyNotBack(views) ?? oldOptionsText(viewIn(views, type)?.pendingRestart);
  if (why !== null) throw new ExitError('failure', clean(`${daemonTitle(type)} on ${node} ${why}`));
  const version = viewIn(views, type)?.finding?.version ?? 'unknown';
  say(`serves again after ${ageOf(performance.now() - begunMs)}, version ${version}`);
}

export async function restartAll({ client, io, print }: Context, round: Round): Promise<void> {
  const { type } = round;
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
    const reason = whySkipped(one, type);
    return reason === null ? [] : [{ node: one.member.name, reason }];
  });
  for (const { node, reason } of skipped) say(`${node}: skipped: ${reason}`);
  const placeOf = ({ member, daemons }: MemberDaemons): number =>
    whyUnready(daemons, type) === null ? Number(member.name === election.leader?.name) : -1;
  const nodes = fleet
    .filter((one) => whySkipped(one, type) === null)
    .sort((a, b) => placeOf(a) - placeOf(b))
    .map(({ member }) => member.name);
  if (nodes.length === 0) throw new AgentError('not-found', `no member runs a managed ${title}`);
  for (const [i, node] of nodes.entries())
    try {
      await restartOne(client, node, round, (text) =>
        say(`[${i + 1}/${nodes.length}] ${node}: ${text}`),
      );
    } catch (thrown) {
      const rest = nodes.slice(i + 1);
      if (rest.length > 0) say(`the round ends; not restarted: ${firstOf(rest, namedMax)}`);
      throw thrown;
    }
  const text = `${title} was restarted on ${plural(nodes.length, 'machine')}`;
  const missed = fleet.filter(({ error }) => error !== null).map(({ member }) => member.name);
  if (missed.length > 0)
    throw new ExitError('failure', `${text}, but ${firstOf(missed, namedMax)} could not be asked`);
  print({ restarted: nodes, skipped }, () => `${text}\n`);
}
