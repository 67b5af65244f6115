/** The `config check` command. It loads the configuration as `agent` does, and starts nothing. */
import type { Command } from 'commander';
import { stringify } from 'yaml';
import { checkConfig } from '../../node/config/config.ts';
import type { Run } from '../command.ts';
import { runAndReport } from '../connection.ts';
import type { Io } from '../io.ts';
import { withAgentOptions } from './agent.ts';

interface Options extends Readonly<Record<string, unknown>> {
  readonly config?: string;
  readonly json?: boolean;
}

export function addConfigCommands(program: Command, io: Io, exit: Run): void {
  const check = program
    .command('config')
    .description('work with the configuration')
    .command('check')
    .description('validate the configuration and print the effective settings; starts nothing')
    .argument('[file]', 'YAML configuration file, as with --config')
    .option('--role <role>', 'role to check the settings for (default: the certified one)')
    .option('--node-id <name>', 'name of this node (default: the one in its certificate)')
    .option('--json', 'print the result as JSON');
  withAgentOptions(check).action((file: string | undefined, options: Options) => {
    const { config: named = null, json = false, parentPipe: _, ...flags } = options;
    return runAndReport(io, exit, json, async () => {
      const config = checkConfig({ file: file ?? named, env: io.env, flags });
      return { value: { config }, text: stringify(config) };
    });
  });
}
