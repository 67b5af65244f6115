/** The `kubernetes` commands, which the pods of config/kubernetes run. They load on demand. */
import type { Command } from 'commander';
import { loadConfig } from '../../node/config/config.ts';
import type { Act, Run } from '../command.ts';
import { reportError, withConnection } from '../connection.ts';
import { exitCodes } from '../exit-code.ts';
import type { Io } from '../io.ts';
import { durationMs } from '../option-values.ts';

interface PrepareOptions {
  readonly role: string;
  readonly config?: string;
}

async function prepare({ role, config: file }: PrepareOptions, io: Io): Promise<number> {
  const { createApiServer, ownPod } = await import('./api-server.ts');
  const { preparePod } = await import('./prepare.ts');
  const pod = ownPod(io.env);
  const config = loadConfig({ file: file ?? null, env: io.env, flags: { role, nodeId: pod.name } });
  await preparePod({ api: createApiServer(io.env), pod, config }, io);
  return exitCodes.ok;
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
    .action(async (options: PrepareOptions) => {
      const code = await prepare(options, io).catch((thrown) => reportError(thrown, io, false));
      exit(code);
      // Library sockets may linger after a join.
      setImmediate(() => process.exit(code));
    });
  const preStop = group
    .command('pre-stop')
    .description('wait until this pod may stop, then transfer leadership if it leads')
    .requiredOption('--wait <duration>', 'the longest wait for its turn', durationMs)
    .action(act(async (context) => (await import('./pre-stop.ts')).preStop(context)));
  withConnection(preStop);
}
