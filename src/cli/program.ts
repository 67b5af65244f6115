/** Assembles the commands, runs one, and turns its outcome into output and an exit code. */

import { Command, CommanderError } from 'commander';
import { expandHome } from '#base/system/home.ts';
import { version } from '#base/system/version.ts';
import type { Run } from './command.ts';
import { addCommands, hasModule } from './command-modules.ts';
import { exitCodes } from './exit-code.ts';
import { addHelpCommand, configureHelp, helpColumns } from './help.ts';
import { adviceOnWord } from './help-texts.ts';
import type { Io } from './io.ts';
import { repeated } from './option-values.ts';
import { useTerminalOf, wrapText } from './terminal.ts';

const unknownCheck = 3;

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

/** Has at least the command `word`. Help, completion and a mistyped word need all commands. */
export async function createProgram(io: Io, exit: Run, word = ''): Promise<Command> {
  const program = new Command('bellwether')
    .description('An agent for IPFS fleets: elects a leader, keeps copies, supervises daemons.')
    .version(version);
  const isVersion = ['version', '--version', '-V'].includes(word);
  const isWhole = !isVersion && !hasModule(word);
  if (!isVersion) await addCommands(program, io, exit, isWhole ? undefined : word);
  program
    .command('version')
    .description('print the version of this program')
    .action(() => io.out(`${version}\n`));
  addHelpCommand(program, io);
  if (isWhole) (await import('./completion.ts')).addCompletionCommand(program, io);
  const settle = (command: Command): void => {
    expandPaths(command, io);
    command.exitOverride();
    command.configureOutput({
      writeOut: io.out,
      writeErr: io.err,
      outputError: (text, write) => write(wrapText(text)),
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
  const setExit: Run = (code) => {
    exit = code;
  };
  const program = await createProgram(io, setExit, argv[0]);
  try {
    const advice = adviceOnWord(argv[0] ?? '');
    if (advice !== null) program.error(wrapText(`error: unknown command '${argv[0]}'. ${advice}`));
    await program.parseAsync(argv, { from: 'user' });
  } catch (thrown) {
    if (!(thrown instanceof CommanderError))
      return (await import('./connection.ts')).reportError(thrown, io, false);
    // Help and version also throw, with code 0. Commander has already printed a usage error.
    if (thrown.exitCode === 0) return exitCodes.ok;
    const detail = thrown.message.replace(/^error: /, '');
    const failure = { ok: false, code: 'usage', detail, exit: exitCodes.usage };
    if (argv.includes('--json')) io.out(`${JSON.stringify(failure)}\n`);
    // To Nagios, the code of a usage error means a critical state.
    return argv[0] === 'status' && argv.includes('--check') ? unknownCheck : exitCodes.usage;
  }
  return exit;
}
