/** The `kubernetes` commands, which the pods of config/kubernetes run. */

import { setTimeout as wait } from 'node:timers/promises';
import type { Command } from 'commander';
import type { SafeToStop } from '#api/client/index.ts';
import { loadConfig } from '#cluster/config/config.ts';
import { askUntil } from '../client/poll.ts';
import type { Act, Context, Run } from '../command.ts';
import { runAndExit, withConnection } from '../connection.ts';
import { ExitError, exitCodes } from '../exit-code.ts';
import type { Io } from '../io.ts';
import { durationMs } from '../option-values.ts';

interface PrepareOptions {
  readonly role: string;
  readonly config?: string;
}

/** The command's code is loaded on demand. */
async function prepare({ role, config: file }: PrepareOptions, io: Io): Promise<number> {
  const { createApiServer, ownPod } = await import('./api-server.ts');
  const { preparePod } = await import('./prepare.ts');
  const pod = ownPod(io.env);
  const config = loadConfig({ file: file ?? null, env: io.env, flags: { role, nodeId: pod.name } });
  await preparePod({ api: createApiServer(io.env), pod, config }, io);
  return exitCodes.ok;
}

/** Time for the pod to stop and come back. The reservation ends as soon as it is back. */
const reservationMs = 180_000;
/** The pod keeps serving while the Services drop its address. */
const lingerMs = 3000;

/**
 * The preStop hook: waits for the stop reservation, then transfers leadership. Kubernetes stops the
 * pod whatever the result, so the transfer is tried even without the reservation.
 */
async function preStop({ client, options, print }: Context): Promise<void> {
  async function ask(): Promise<SafeToStop> {
    const body = { forMs: reservationMs };
    const verdict = await client.reserveStop({ body });
    // No wait gives the cluster another node for the copies of its writes.
    const isLasting = verdict.reasons.some(({ code }) => code === 'writes');
    return isLasting ? client.reserveStop({ body: { ...body, allowDowntime: true } }) : verdict;
  }
  const limitMs = options.wait as number;
  const verdict = await askUntil(await ask(), { ask, done: ({ safe }) => safe, limitMs });
  const { acting } = await client.getLeader();
  if (acting) await client.transferLeadership({ body: {} });
  await wait(lingerMs);
  if (!verdict.safe)
    throw new ExitError('not now', verdict.reasons.map(({ detail }) => detail).join('\n'));
  print(verdict, () => 'this pod may stop\n');
}

export function addKubernetesCommands(program: Command, io: Io, exit: Run, act: Act): void {
  const group = program
    .command('kubernetes')
    .description('the commands that the pods of config/kubernetes run');
  group
    .command('prepare')
    .description("create or join the namespace's cluster, unless this volume has already")
    .requiredOption('--role <role>', 'the role of this pod')
    .option('--config <file>', 'YAML configuration file')
    .action((options: PrepareOptions) => runAndExit(io, exit, false, prepare(options, io)));
  const hook = group
    .command('pre-stop')
    .description('wait until this pod may stop, then transfer leadership if it leads')
    .requiredOption('--wait <duration>', 'the longest wait for its turn', durationMs)
    .action(act(preStop));
  withConnection(hook);
}
