/** The `alerts` commands. */

import { Argument, type Command, Option } from 'commander';
import type { AlertReport, InputOf } from '#api/client/index.ts';
import { ruleNames } from '#base/wire/fleet/alert-rules.ts';
import type { Act, Context } from '../command.ts';
import { printing } from '../command.ts';
import { exitCodes } from '../exit-code.ts';
import { durationMs } from '../option-values.ts';
import { ageOf, filledTables, tableOf } from '../table.ts';

const agoOf = (time: string): string => `${ageOf(Math.max(0, Date.now() - Date.parse(time)))} ago`;

function alertsText({ alerts, silences, deliveries, receivers }: AlertReport): string {
  const tables = filledTables(
    [
      ['RULE', 'STATE', 'SEVERITY', 'NODE', 'BEGAN', 'DETAIL'],
      alerts.map(({ rule, state, silenced, severity, node, since, detail }) => {
        const shown = silenced && state !== 'resolved' ? `${state}, silenced` : state;
        return [rule, shown, severity, node, agoOf(since), detail];
      }),
    ],
    [
      ['SILENCE', 'RULE', 'NODE', 'UNTIL', 'REASON'],
      silences.map(({ id, rule, node, until, reason }) => [id, rule, node ?? 'all', until, reason]),
    ],
    [
      ['RECEIVER', 'TYPE', 'LAST DELIVERY', 'BY', 'DETAIL'],
      deliveries.map(({ receiver, type, ok, at, node, detail }) => {
        return [receiver, type, `${ok ? 'ok' : 'failed'}, ${agoOf(at)}`, node, detail];
      }),
    ],
  );
  return [
    ...(alerts.length === 0 ? ['no alerts\n'] : []),
    ...tables,
    ...(receivers.length === 0
      ? ['this node has no alerts.receivers; alerts go to those of the other members\n']
      : []),
  ].join('\n');
}

async function silence({ client, args: [rule], options, print }: Context): Promise<void> {
  const body = { rule, node: options.node, durationMs: options.for, reason: options.reason };
  const made = await client.createSilence({ body } as InputOf<'createSilence'>);
  const what = `${made.rule} is silenced for ${made.node ?? 'all nodes'} until ${made.until}`;
  print(made, () => `${what}; 'bellwether alerts unsilence ${made.id}' ends that\n`);
}

async function unsilence({ client, args: [id = ''], print }: Context): Promise<void> {
  const ended = await client.deleteSilence({ id });
  print(ended, () => `the silence of ${ended.rule} for ${ended.node ?? 'all nodes'} has ended\n`);
}

async function test({ client, args: [receiver], print, exit }: Context): Promise<void> {
  const answer = await client.testReceivers({ body: { receiver } });
  const rows = answer.trials.map((one) => [one.receiver, one.type, one.detail]);
  print(answer, () => tableOf(['RECEIVER', 'TYPE', 'OUTCOME'], rows));
  if (answer.trials.some(({ ok }) => !ok)) exit(exitCodes.failure);
}

export function addAlertCommands(program: Command, act: Act): void {
  const alerts = program.command('alerts').description('show and silence alerts');
  alerts
    .command('ls', { isDefault: true })
    .description('list alerts, silences and the last deliveries (the default)')
    .action(act(printing(({ client }) => client.listAlerts(), alertsText)));
  alerts
    .command('silence')
    .description("stop a rule's notifications for a while")
    .addArgument(new Argument('<rule>', 'the rule').choices(ruleNames))
    .option('--node <name>', 'only for this node (default: all)')
    .addOption(
      new Option('--for <duration>', 'how long').argParser(durationMs).default(3_600_000, '1h'),
    )
    .option('--reason <text>', 'shown with the silence')
    .action(act(silence));
  alerts
    .command('test')
    .description("send a test notification to this node's receivers; exits with 1 if one fails")
    .argument('[receiver]', 'its name, or else the host of its URL (default: all)')
    .action(act(test));
  alerts.command('unsilence').description('end a silence').argument('<id>').action(act(unsilence));
}
