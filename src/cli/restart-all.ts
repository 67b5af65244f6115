/** `daemon restart TYPE --all`: each machine's turn ends when its daemon serves again. */

import type { Client, Daemon } from '#api/client/index.ts';
import { AgentError, errorText } from '#base/error.ts';
import { actMsMax } from '#base/wire/fleet/daemon-message.ts';
import { daemonTitle, oldOptionsText } from '#base/wording/daemon-text.ts';
import { explainFailure } from './client/failure.ts';
import { askUntil } from './client/poll.ts';
import type { Context } from './command.ts';
import { inDaemonRound, type Views, viewIn, whyUnready } from './daemon-round.ts';
import { ExitError } from './exit-code.ts';
import { ageOf, clean } from './table.ts';

interface Round {
  readonly type: Daemon['type'];
  readonly force: boolean;
  /** For each machine: the wait for its turn, and again for its daemon. */
  readonly timeoutMs: number;
}

/** An ipfs-cluster daemon does not start without its kubo, so a restart would only stop it. */
function checkKubo(daemons: Views, type: string, node: string): void {
  const { mode = 'off', state } = viewIn(daemons, 'ipfs') ?? {};
  if (!type.startsWith('ipfs_cluster_') || mode === 'off' || state === 'running') return;
  const text = `${daemonTitle(type)} on ${node} was not restarted, because its kubo`;
  throw new ExitError('failure', clean(`${text} ${whyUnready(daemons, 'ipfs')}`));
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
    client.restartDaemon({ type, node, body }).then(() => null, explainFailure);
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

export const restartAll = (context: Context, round: Round): Promise<void> =>
  inDaemonRound(context, {
    type: round.type,
    done: 'restarted',
    work: (node, say) => restartOne(context.client, node, round, say),
  });
