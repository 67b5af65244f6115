/**
 * The `daemon` commands: state, start, stop, restart, logs and auto-healing of the daemons on the
 * agent's machine, or with `--node` on another. A failed start exits with code 1 and the reason.
 */

import { setTimeout as wait } from 'node:timers/promises';
import { stripVTControlCharacters } from 'node:util';
import { type Command, Option } from 'commander';
import type { Daemon, DaemonLogs } from '#api/client/index.ts';
import { daemonTypes } from '#base/wire/enums.ts';
import { heightText, renewalText } from '#base/wording/chain-text.ts';
import {
  daemonCauseText,
  daemonHeldText,
  daemonStateLabel,
  daemonStateText,
  daemonTitle,
  oldOptionsText,
} from '#base/wording/daemon-text.ts';
import { plural } from '#base/words.ts';
import { waitingOf } from '#daemons/api.ts';
import { federationName } from '#daemons/cluster/federation.ts';
import {
  askFleet,
  type FleetDaemon,
  notesOf,
  rowsOf,
  summaryOf,
} from '#fleet/status/fleet-daemons.ts';
import type { Act, Context } from '../command.ts';
import { ExitError } from '../exit-code.ts';
import { parseWholeNumber, waitMs } from '../option-values.ts';
import { restartAll } from '../restart-all.ts';
import { clean, tableOf } from '../table.ts';
import { fieldsText } from '../terminal.ts';
import { walletLines } from '../wallet-lines.ts';
import { printEnvironment } from './daemon-env.ts';
import { addRenewCommand } from './daemon-renew.ts';

const followEveryMs = 500;
const typeHelp = 'ipfs (or kubo), ipfs_cluster_service, ipfs_cluster_follow or lotus';

/** Takes a daemon's type or its title, such as kubo. The agent refuses any other name. */
const typeOf = (name = '') =>
  (daemonTypes.find((type) => daemonTitle(type).toLowerCase() === name.toLowerCase()) ??
    name) as Daemon['type'];

const nodeOf = ({ options }: Context): string | undefined => options.node as string | undefined;

/** The daemon and the member that the command names. */
const targetOf = (context: Context) => ({ type: typeOf(context.args[0]), node: nodeOf(context) });

/** A daemon's output may come from another machine, which must not control this terminal. */
const printable = (text: string): string =>
  stripVTControlCharacters(text).replace(/[^\t\n]+/g, clean);

const portsOf = ({ ports }: Daemon): string =>
  Object.entries(ports)
    .map(([name, port]) => `${name} ${port}`)
    .join(', ');

const failureText = ({ cause, detail }: NonNullable<Daemon['lastFailure']>): string =>
  `${daemonCauseText(cause)}: ${detail}`;

function waitsOf(view: Daemon): string {
  const { cooldownMsRemaining, held } = view;
  if (held !== null) return waitingOf(view) ?? `not restarted: ${daemonHeldText(held)}`;
  return cooldownMsRemaining > 0 ? `next start in ${Math.ceil(cooldownMsRemaining / 1000)} s` : '';
}

/** The last probe's result, or its error if the daemon has stopped responding. */
const detailOf = ({ finding, checkError }: Daemon): string | null =>
  finding && (checkError ?? finding.detail);

const daemonTable = (daemons: readonly Daemon[]): string =>
  tableOf(
    ['DAEMON', 'MODE', 'STATE', 'WANTED', 'PID', 'RESTARTS', 'HEAL', 'DETAIL'],
    daemons.map((each) => [
      each.type,
      each.mode,
      daemonStateLabel(each.state),
      each.mode === 'off' ? '' : each.desired,
      each.pid === null ? '' : String(each.pid),
      each.mode === 'managed' ? String(each.restarts) : '',
      each.mode === 'managed' ? (each.autoHeal ? 'on' : 'off') : '',
      waitingOf(each) ?? detailOf(each) ?? (waitsOf(each) || (each.checkError ?? '')),
    ]),
  );

const fleetTable = (rows: readonly FleetDaemon[]): string =>
  tableOf(
    ['NODE', 'DAEMON', 'STATE', 'VERSION', 'PEERS', 'PINS', 'NETWORK', 'NOTE'],
    rows.map((row) => [
      row.node,
      row.type,
      row.state && daemonStateLabel(row.state),
      row.version,
      row.peers,
      row.height === null ? row.pins : heightText(row.height, row.epochsBehind),
      row.network,
      notesOf(row),
    ]),
  );

async function listAll({ client, print }: Context): Promise<void> {
  const { members } = await client.getStatus();
  const rows = (await askFleet(members, (node) => client.listDaemons({ node }))).flatMap(rowsOf);
  print(rows, () => (rows.length === 0 ? 'no member uses a daemon\n' : fleetTable(rows)));
}

const allOption = (text: string): Option => new Option('--all', text).conflicts('node');

/** What the leader's service gives a follower of the federation. */
function shareOf({ finding }: Daemon): string | null {
  const { pinset_expected: pins, cluster_name: cluster } = finding?.facts ?? {};
  if (typeof pins !== 'number' || cluster !== federationName) return null;
  return `the ${plural(pins, 'pin')} that may be on every peer, as with add --everywhere`;
}

function daemonText(view: Daemon): string {
  const { lastFailure, finding } = view;
  const { network, pendingRestart } = summaryOf(view);
  const lines: [string, string | null][] = [
    ['daemon', `${view.type} (${view.title}), ${view.mode}`],
    [
      'state',
      `${daemonStateLabel(view.state)}, wanted: ${view.desired}${view.adopted ? ', adopted' : ''}`,
    ],
    ['waits', waitsOf(view) || null],
    ['process', view.pid === null ? null : `pid ${view.pid}, restarts ${view.restarts}`],
    ['api', view.url],
    ['ports', portsOf(view) || null],
    ['network', network],
    ['pending', pendingRestart.length === 0 ? null : `a restart: ${pendingRestart.join(', ')}`],
    ['says', finding === null ? null : `${finding.detail} (${view.findingAt})`],
    ['renewal', view.renewal ? renewalText(view.renewal) : null],
    ...walletLines(view).map((text): [string, string] => ['wallet', text]),
    ['gets', shareOf(view)],
    ['check', view.checkError],
    ['heal', view.mode === 'managed' ? (view.autoHeal ? 'on' : 'off') : null],
    ['failed', lastFailure && `at ${lastFailure.at}, ${failureText(lastFailure)}`],
    ['alert', view.alertSince && `since ${view.alertSince}`],
    ['folder', view.folder],
    ['binary', view.binary],
    ...view.notes.map((note): [string, string] => ['note', note]),
    ...view.unenforced.map((text): [string, string] => ['limit', text]),
    ...(finding?.problems ?? []).map(({ text }): [string, string] => ['problem', text]),
  ];
  const known = lines.filter((line): line is [string, string] => line[1] !== null);
  return printable(fieldsText(known, 8));
}

async function followOutput(context: Context, from: DaemonLogs): Promise<void> {
  const { client, io, json } = context;
  const show = ({ lines }: DaemonLogs): void => {
    for (const line of lines)
      io.out(json ? `${JSON.stringify({ line })}\n` : `${printable(line)}\n`);
  };
  show(from);
  for (let { cursor } = from; ;) {
    await wait(followEveryMs);
    const next = await client.getDaemonLogs({ ...targetOf(context), after: cursor, lines: 1000 });
    show(next);
    cursor = next.cursor;
  }
}

const targetState = { start: 'running', restart: 'running', stop: 'stopped' } as const;

function addAct(daemon: Command, act: Act, what: keyof typeof targetState, text: string): void {
  const command = daemon
    .command(what)
    .description(text)
    .argument('<daemon>', typeHelp)
    .option('--timeout <duration>', 'how long to wait (default: 60s)', waitMs);
  if (what !== 'stop') command.option('--force', 'skip the cool-down');
  if (what === 'restart') command.addOption(allOption('on every member in turn, until one fails'));
  command.action(
    act(async (context) => {
      const { client, print, options } = context;
      const body = {
        force: options.force === true,
        timeoutMs: Number(options.timeout ?? 60_000),
      };
      if (options.all === true)
        return restartAll(context, { ...body, type: typeOf(context.args[0]) });
      const view = await client[`${what}Daemon`]({ ...targetOf(context), body });
      if (view.state !== targetState[what]) {
        const { lastFailure } = view;
        const failure = lastFailure && failureText(lastFailure);
        const why = waitingOf(view) ?? failure;
        const text = `${view.title} ${daemonStateText(view.state)}${why ? `: ${why}` : ''}`;
        throw new ExitError('failure', printable(text));
      }
      const warning = oldOptionsText(view.pendingRestart);
      if (warning !== null) context.io.err(printable(`warning: ${view.title} ${warning}\n`));
      print(view, () => daemonText(view));
    }),
  );
}

export function addDaemonCommands(program: Command, act: Act): void {
  const daemon = program
    .command('daemon')
    .description("manage the daemons on any member's machine");
  daemon
    .command('ls')
    .description('list daemons and their state')
    .addOption(allOption('of every member'))
    .action(
      act(async (context) => {
        if (context.options.all === true) return listAll(context);
        const { daemons } = await context.client.listDaemons({ node: nodeOf(context) });
        context.print(daemons, () => daemonTable(daemons));
      }),
    );
  daemon
    .command('status')
    .description('probe one daemon and show its details')
    .argument('<daemon>', typeHelp)
    .action(
      act(async (context) => {
        const view = await context.client.getDaemon({ ...targetOf(context), timeoutMs: 5000 });
        context.print(view, () => daemonText(view));
      }),
    );
  addAct(daemon, act, 'start', 'start a daemon and wait until it is ready');
  addAct(daemon, act, 'stop', 'stop a daemon until it is started again');
  addAct(daemon, act, 'restart', 'restart a daemon');
  addRenewCommand(daemon, act);
  daemon
    .command('logs')
    .description("show a daemon's latest output")
    .argument('<daemon>', typeHelp)
    .option('-n, --lines <count>', 'number of lines, at most 1000', parseWholeNumber, 100)
    .option('-f, --follow', 'keep printing new output')
    .action(
      act(async (context) => {
        const { client, print, options } = context;
        const lines = options.lines as number;
        const found = await client.getDaemonLogs({ ...targetOf(context), lines });
        if (options.follow === true) await followOutput(context, found);
        else print(found, () => found.lines.map((line) => `${printable(line)}\n`).join(''));
      }),
    );
  daemon
    .command('heal')
    .description('turn automatic restarts on or off; the setting is persistent')
    .argument('<daemon>', typeHelp)
    .argument('<on|off>', 'on: restart the daemon when it fails')
    .action(
      act(async (context) => {
        const { client, print, args } = context;
        const [, word] = args;
        if (word !== 'on' && word !== 'off')
          throw new ExitError('usage', `heal: got '${word}'. It takes on or off`);
        const body = { auto_heal: word === 'on' };
        const view = await client.updateDaemon({ ...targetOf(context), body });
        print(view, () => `${clean(view.title)}: healing is ${view.autoHeal ? 'on' : 'off'}\n`);
      }),
    );
  for (const command of daemon.commands)
    command.option('--node <name>', "the daemon's member (default: the agent's own)");
  daemon
    .command('env')
    .description("print the shell lines with which this machine's clients reach a managed daemon")
    .argument('<daemon>', typeHelp)
    .action(act((context) => printEnvironment(context, typeOf(context.args[0]))));
}
