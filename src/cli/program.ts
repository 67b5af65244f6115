/** Assembles the commands, runs one, and turns its outcome into output and an exit code. */

import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Command, CommanderError, Option } from 'commander';
import { type Client, ClientError } from '../client/index.ts';
import { expandHome } from '../system/home.ts';
import { version } from '../system/version.ts';
import type { Act, Run } from './command.ts';
import { addAdoptCommand } from './commands/adopt.ts';
import { addAgentCommand } from './commands/agent.ts';
import { addAlertCommands } from './commands/alert.ts';
import { addApiTokenCommands } from './commands/api-token.ts';
import { addAuthorityCommands } from './commands/authority.ts';
import { addBackupCommands } from './commands/backups.ts';
import { addConfigCommands } from './commands/config.ts';
import { addContentCommands } from './commands/content.ts';
import { addDaemonCommands } from './commands/daemon.ts';
import { addEditCommands } from './commands/edit.ts';
import { addEventsCommand } from './commands/events.ts';
import { addFileCommands } from './commands/files.ts';
import { addGraphCommands } from './commands/graph.ts';
import { addHealthCommand } from './commands/health.ts';
import { addIdentityCommands } from './commands/identity.ts';
import { addJoinCommands } from './commands/join.ts';
import { addNameCommands } from './commands/name.ts';
import { addNetworkKeyCommands } from './commands/network-key.ts';
import { addOperationCommands } from './commands/operation.ts';
import { addPinCommands } from './commands/pin.ts';
import { addPublicCommand } from './commands/public.ts';
import { addRecoveryCommands } from './commands/recovery.ts';
import { addSearchCommand } from './commands/search.ts';
import { addShareCommands } from './commands/share.ts';
import { addIndexCommands } from './commands/shared-index.ts';
import { addStatusCommands } from './commands/status.ts';
import { addSupportBundleCommand } from './commands/support-bundle.ts';
import { addSyncCommand } from './commands/sync.ts';
import { addTopCommand } from './commands/top.ts';
import { addUiCommand } from './commands/ui.ts';
import { addWhatIfCommand } from './commands/what-if.ts';
import { addWhyCommands } from './commands/why.ts';
import { addCompletionCommand } from './completion.ts';
import {
  type ConnectionOptions,
  clientOf,
  reportError,
  runAndReport,
  withConnection,
} from './connection.ts';
import { addDemoCommand } from './demo/command.ts';
import { addDoctorCommand } from './doctor/doctor-command.ts';
import { exitCodes } from './exit-code.ts';
import { addHelpCommand, configureHelp, helpColumns } from './help.ts';
import { degradedText } from './incident-text.ts';
import type { Io } from './io.ts';
import { addKubernetesCommands } from './kubernetes/command.ts';
import { durationMs, repeated, waitMs } from './option-values.ts';
import { clean } from './table.ts';
import { useTerminalOf, wrapped } from './terminal.ts';
import type { UpdateOptions } from './update/run-update.ts';
import { watch, watchMsDefault } from './watch.ts';

function actFor(io: Io, exit: Run): Act {
  return (run) =>
    async (...given) => {
      const command = given.at(-1) as Command;
      const options = command.opts<ConnectionOptions & Record<string, unknown>>();
      const json = options.json === true;
      let client: Client | null = null;
      try {
        const made = clientOf(options, io);
        client = made;
        const once = (to: Io): Promise<void> =>
          run({
            client: made,
            io: to,
            args: given.slice(0, -2).flat() as (string | undefined)[],
            options,
            json,
            exit,
            print: (value, text) => to.out(json ? `${JSON.stringify(value)}\n` : text()),
          });
        const everyMs = options.watch === true ? watchMsDefault : options.watch;
        const repeats = listings.test(command.name()) && typeof everyMs === 'number';
        if (repeats) exit(await watch(io, { everyMs, json }, once));
        else await once(io);
      } catch (thrown) {
        const code = reportError(thrown, io, json);
        const wasRefused = code === exitCodes['no leader'] && thrown instanceof ClientError;
        const incident = wasRefused && !json && client && (await degradedText(client));
        if (incident) io.err(wrapped(`${clean(incident)}\n`));
        exit(code);
      } finally {
        await client?.close();
      }
    };
}

function leavesOf(command: Command): Command[] {
  return command.commands.length === 0 ? [command] : command.commands.flatMap(leavesOf);
}

/** Expands `~` in every option and argument whose placeholder says that it is a path. */
function expandPaths(command: Command, { env }: Io): void {
  const expand = (path: string): string => expandHome(path, env);
  for (const option of command.options)
    if (/<(file|folder|path)>/.test(option.flags)) option.argParser(expand);
  for (const argument of command.registeredArguments) {
    if (!/file|^path$/.test(argument.name())) continue;
    if (argument.variadic)
      argument.argParser((path, before?: string[]) => repeated(expand(path), before));
    else argument.argParser(expand);
  }
}

/** The commands that only read, and so can be repeated. */
const listings = /^(ls|status|members|leader|health|top|alerts)$/;
export const watchFlags = '-w, --watch [interval]';

/** The `mcp` command, which serves an agent's MCP tools on standard input and output. */
function addMcpCommand(program: Command, act: Act): void {
  program
    .command('mcp')
    .description('serve the Model Context Protocol on standard input and output')
    .action(
      act(async ({ client }) => {
        const { serveOnStdio } = await import('../mcp/transports.ts');
        await serveOnStdio(client);
      }),
    );
}

/** The simulator's script beside this program, if this is a checkout. */
function scriptNear(file: string): string | null {
  for (let folder = dirname(file), up = 0; up < 4; folder = dirname(folder), up++) {
    const script = join(folder, 'scripts/sim.mjs');
    if (existsSync(script) && existsSync(join(folder, 'src/sim'))) return script;
  }
  return null;
}

/** The `sim` command. The simulator needs the sources, so it runs only from a checkout. */
function addSimCommand(program: Command, io: Io, exit: Run): void {
  program
    .command('sim')
    .description('run the simulator of elections and faults (needs a checkout)')
    .argument('[options...]', 'simulator options, such as --seeds 100 or --list-bugs')
    .allowUnknownOption()
    .helpOption(false)
    .action(async (_: unknown, __: unknown, command: Command) => {
      const script = scriptNear(process.argv[1] ?? '');
      if (script === null) {
        io.err(
          'bellwether: the simulator runs from a checkout of the sources: ' +
            'npm run sim -- --seeds 100\n',
        );
        return exit(exitCodes['not built']);
      }
      const { execa } = await import('execa');
      const options = { stdio: 'inherit', reject: false } as const;
      const { exitCode } = await execa(process.execPath, [script, ...command.args], options);
      return exit(exitCode ?? exitCodes.failure);
    });
}

const updateExitHelp = `
Exit codes: 0 updated or nothing to do, 1 failed and the old version runs, 2 no valid source,
4 rolled back or rejected, 7 outcome unknown, 8 no agent, 9 not now`;

/** The `update` command. Its work is in `update/`, which is loaded on demand. */
function addUpdateCommand(program: Command, io: Io, exit: Run): void {
  const retry = new Option('--retry', 'try a release again that was rejected');
  program
    .command('update')
    .description("install the release of update.source and restart this machine's agent in turn")
    .option('--check', 'only tell whether the source has another release')
    .option('--dry-run', 'fetch and verify the release, but change nothing')
    .addOption(retry.conflicts(['check', 'dryRun']))
    .option('--force', 'go on despite a pause, an unsafe stop or a newer installation by hand')
    .option('--wait <duration>', 'longest wait for the turn to restart (default: 1h)', waitMs)
    .option('--data <folder>', 'data folder of the agent (default: ~/.bellwether)')
    .option('--config <file>', "YAML configuration file (default: the agent's)")
    .option('--json', 'print the result as JSON')
    .addHelpText('after', updateExitHelp)
    .action((options: UpdateOptions & { json?: boolean }) =>
      runAndReport(io, exit, options, async () => {
        const { runUpdate } = await import('./update/run-update.ts');
        return runUpdate(options, io);
      }),
    );
}

export function createProgram(io: Io, exit: Run): Command {
  const program = new Command('bellwether')
    .description('Run and manage a cluster of IPFS and Filecoin machines.')
    .version(version);
  const act = actFor(io, exit);
  addStatusCommands(program, act);
  addTopCommand(program, act);
  addUiCommand(program, act);
  addEventsCommand(program, act);
  addSupportBundleCommand(program, act);
  addHealthCommand(program, act);
  addAlertCommands(program, act);
  addWhatIfCommand(program, act);
  addDoctorCommand(program, act);
  addContentCommands(program, act);
  addFileCommands(program, act);
  addEditCommands(program, act);
  addPinCommands(program, act);
  addAdoptCommand(program, act);
  addNameCommands(program, act);
  addSyncCommand(program, act);
  addPublicCommand(program, act);
  addShareCommands(program, act);
  addSearchCommand(program, act);
  addGraphCommands(program, act);
  addIndexCommands(program, act);
  addMcpCommand(program, act);
  addDaemonCommands(program, act);
  addOperationCommands(program, act);
  addWhyCommands(program, act);
  addIdentityCommands(program, act);
  addApiTokenCommands(program, act);
  addNetworkKeyCommands(program, act);
  addAuthorityCommands(program, act);
  for (const leaf of leavesOf(program)) {
    if (listings.test(leaf.name()))
      leaf.option(watchFlags, 'repeat until Ctrl-C (default: every 2s)', durationMs);
    withConnection(leaf);
  }
  addBackupCommands(program, io, exit);
  addRecoveryCommands(program, io, exit);
  addAgentCommand(program, io, exit);
  addUpdateCommand(program, io, exit);
  addJoinCommands(program, io, exit);
  addKubernetesCommands(program, io, exit, act);
  addConfigCommands(program, io, exit, act);
  addDemoCommand(program, io, exit);
  addSimCommand(program, io, exit);
  program
    .command('version')
    .description('print the version of this program')
    .action(() => io.out(`${version}\n`));
  addHelpCommand(program, io);
  addCompletionCommand(program, io);
  const settle = (command: Command): void => {
    expandPaths(command, io);
    command.exitOverride();
    command.configureOutput({
      writeOut: io.out,
      writeErr: io.err,
      getOutHelpWidth: helpColumns,
      getErrHelpWidth: helpColumns,
    });
    configureHelp(command);
    command.showHelpAfterError('(use --help for usage)');
    command.commands.forEach(settle);
  };
  settle(program);
  return program;
}

/** Runs one command line (without node and script) and resolves with its exit code. */
export async function runProgram(argv: readonly string[], io: Io): Promise<number> {
  let exit: number = exitCodes.ok;
  useTerminalOf(io);
  const program = createProgram(io, (code) => {
    exit = code;
  });
  try {
    await program.parseAsync(argv, { from: 'user' });
  } catch (thrown) {
    if (!(thrown instanceof CommanderError)) return reportError(thrown, io, false);
    // Help and version also throw, with code 0. Commander has already printed a usage error.
    if (thrown.exitCode === 0) return exitCodes.ok;
    const detail = thrown.message.replace(/^error: /, '');
    const failure = { ok: false, code: 'usage', detail, exit: exitCodes.usage };
    if (argv.includes('--json')) io.out(`${JSON.stringify(failure)}\n`);
    return exitCodes.usage;
  }
  return exit;
}
