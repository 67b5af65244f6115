/**
 * The `config` commands. `check` loads the configuration as `agent` does, and starts nothing. The
 * others read an agent's settings and change the cluster-wide ones.
 */

import type { Command } from 'commander';
import { stringify } from 'yaml';
import type { Setting } from '#api/client/index.ts';
import { AgentError } from '#base/error.ts';
import { didYouMean } from '#base/suggest.ts';
import { checkConfig } from '#cluster/config/config.ts';
import { masked } from '#cluster/config/masked.ts';
import type { Act, Context, Run } from '../command.ts';
import { runAndReport, withConnection } from '../connection.ts';
import type { Io } from '../io.ts';
import { clean, tableOf } from '../table.ts';
import { checkTls, withAgentOptions } from './agent.ts';

interface Options extends Readonly<Record<string, unknown>> {
  readonly config?: string;
  readonly json?: boolean;
}

const valueText = ({ value, unit }: Pick<Setting, 'value' | 'unit'>): string => {
  if (value === null) return 'none';
  const text = typeof value === 'string' ? value : JSON.stringify(value);
  return unit === null ? text : `${text} ${unit}`;
};

function sourceText({ source, clusterValue, unit }: Setting): string {
  if (source === 'cluster' || clusterValue === null) return source;
  return `${source}; overrides the cluster's ${valueText({ value: clusterValue, unit })}`;
}

const settingText = (setting: Setting): string =>
  `${clean(`${setting.key} = ${valueText(setting)} (${sourceText(setting)})`)}\n`;

async function get({ client, args: [key], print }: Context): Promise<void> {
  const all = (await client.listSettings()).settings;
  const exact = all.find((one) => one.key === key);
  if (exact !== undefined) return print(exact, () => settingText(exact));
  const settings = all.filter((one) => key === undefined || one.key.startsWith(`${key}.`));
  if (settings.length === 0) {
    const keys = all.map((one) => one.key);
    const hint = didYouMean(key ?? '', keys) || "; 'bellwether config get' lists them";
    throw new AgentError('not-found', `no setting ${key}${hint}`);
  }
  const rows = settings.map((one) => {
    return [one.key, one.clusterWide ? 'cluster' : 'node', sourceText(one), valueText(one)];
  });
  print({ settings }, () => tableOf(['KEY', 'SCOPE', 'SOURCE', 'VALUE'], rows));
}

async function change({ client, args: [key = '', value], print }: Context): Promise<void> {
  const setting = await (value === undefined
    ? client.unsetSetting({ key })
    : client.setSetting({ key, body: { value } }));
  print(setting, () => settingText(setting));
}

async function history({ client, args: [key], print }: Context): Promise<void> {
  const all = await client.listSettingChanges();
  const changes = all.changes.filter(
    (one) => key === undefined || `${one.key}.`.startsWith(`${key}.`),
  );
  const rows = changes.map((one) => {
    return [one.at, one.node, one.key, `${one.previous ?? 'unset'}`, `${one.value ?? 'unset'}`];
  });
  const table = (): string => tableOf(['TIME', 'NODE', 'KEY', 'FROM', 'TO'], rows);
  print({ changes }, () => (rows.length === 0 ? 'no changes\n' : table()));
}

export function addConfigCommands(program: Command, io: Io, exit: Run, act: Act): void {
  const config = program.command('config').description('show, change and check settings');
  config
    .command('get')
    .description("show an agent's settings, each with its source")
    .argument('[key]', 'one setting, or a section such as alerts.rules')
    .action(act(get));
  config
    .command('set')
    .description('set a cluster-wide setting; it applies without a restart')
    .argument('<key>', 'such as replication.min or alerts.rules.disk.threshold')
    .argument('<value>', 'such as 3, 5m, 50MB or false')
    .action(act(change));
  config
    .command('unset')
    .description('return a cluster-wide setting to its default')
    .argument('<key>')
    .action(act(change));
  config
    .command('history')
    .description('list the changes of cluster-wide settings, newest first')
    .argument('[key]', 'only this setting or section')
    .action(act(history));
  config.commands.forEach(withConnection);
  const check = config
    .command('check')
    .description('validate the configuration and print the effective settings; starts nothing')
    .argument('[file]', 'YAML configuration file, as with --config')
    .option('--role <role>', 'role to check the settings for (default: the certified one)')
    .option('--node-id <name>', 'name of this node (default: the one in its certificate)')
    .option('--json', 'print the result as JSON');
  withAgentOptions(check);
  // The options are accepted, so that an agent's whole command line can be checked, and do nothing.
  for (const option of check.options)
    if (['--service', '--user', '--parent-pipe'].includes(option.long ?? ''))
      option.description = 'ignored';
  check.action((file: string | undefined, options: Options) => {
    const { config: named = null, json: _json, parentPipe: _, ...flags } = options;
    return runAndReport(io, exit, options, async () => {
      const checked = checkConfig({ file: file ?? named, env: io.env, flags });
      await checkTls(checked);
      // Only this command needs the daemons' adapters.
      const { checkDaemons } = await import('#daemons/preflight.ts');
      for (const warning of checkDaemons(checked, io.env)) io.err(`warning: ${clean(warning)}\n`);
      const shown = masked('', checked);
      return { value: { config: shown }, text: stringify(shown), isData: true };
    });
  });
}
