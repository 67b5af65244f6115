/** The `update` command. Its work is in `update/`, which is loaded on demand. */
import { type Command, Option } from 'commander';
import type { Run } from '../command.ts';
import { runAndReport } from '../connection.ts';
import type { Io } from '../io.ts';
import { waitMs } from '../option-values.ts';
import type { UpdateOptions } from '../update/run-update.ts';

const updateExitHelp = `
Exit codes: 0 updated or nothing to do, 1 failed and the old version runs, 2 no valid source,
4 rolled back or rejected, 7 outcome unknown, 8 no agent, 9 not now`;

export function addUpdateCommand(program: Command, io: Io, exit: Run): void {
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
        const { runUpdate } = await import('../update/run-update.ts');
        return runUpdate(options, io);
      }),
    );
}
