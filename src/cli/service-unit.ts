/**
 * The systemd service that `agent --service` and `join --service` install. It runs the agent of one
 * data folder with the given options. `join` checks that it can be installed before it spends its
 * single-use token.
 */

import { accessSync, constants, existsSync, realpathSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { errorText } from '#base/error.ts';
import { writeDurablySync } from '#base/system/durable-file.ts';
import { ownRelease } from '#base/system/release.ts';
import { type RunResult, tryRun } from '#base/system/run.ts';
import { watchdogVariable } from '#base/system/watchdog.ts';
import { daemonTypes } from '#base/wire/enums.ts';
import type { Config } from '#cluster/config/config.ts';
import { findOnPath, programs } from '#daemons/binaries.ts';
import { homeDirOf } from '#daemons/daemon-context.ts';
import { filecoinStopMs } from '#daemons/timeouts.ts';
import { readState } from '#fleet/operations/update/state.ts';
import { ExitError, exitCodes } from './exit-code.ts';
import type { Io } from './io.ts';
import { programText, shellArgument } from './program-name.ts';
import { checkUser, type ServiceUser } from './service-user.ts';
import { wrapForTerminal } from './terminal.ts';

export interface Service {
  readonly name: string;
  /** The user that runs the agent and its daemons. @default root */
  readonly user?: string | undefined;
  /** Options of `agent`, by their camelCase names; `data` is among them. */
  readonly options: Readonly<Record<string, unknown>>;
  /** The command's environment; the agent's variables in it are copied into the unit. */
  readonly env: Io['env'];
  /** Folders that may be on other disks than the data folder. */
  readonly folders?: readonly string[];
}

/** Exit codes that a restart cannot cure: bad configuration, a removed or a refused node. */
const finalExits: readonly number[] = [exitCodes.usage, exitCodes.conflict, exitCodes.refused];
export const isStartedAgain = (exit: number): boolean => !finalExits.includes(exit);

/** Variables that the agent does not read, or that are already among the options. */
const notPassedOn = new Set(
  ['URL', 'TOKEN', 'CA_FILE', 'DATA', 'NODE_ID']
    .map((name) => `BELLWETHER_${name}`)
    .concat(watchdogVariable),
);
/** Other programs' variables that the agent reads. They may hold passwords. */
export const foreignVariable = /^((https?|no)_proxy|NODE_EXTRA_CA_CERTS|HF_ENDPOINT|OTEL_\w+)$/i;
/** A URL with a login or a query. */
const secretValue = /:\/\/[^/]*@|:\/\/.*\?/;
/** The names of options and variables that hold a path. */
const pathName = /^(config|networkKeyFile|NODE_EXTRA_CA_CERTS|BELLWETHER_\w+_(FILE|DIR))$/;

const flagOf = (name: string): string =>
  `--${name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;

/** A service runs in another folder than the command did, so a relative path becomes absolute. */
function textOf(name: string, value: unknown): string {
  const text = String(value);
  const isRelative = pathName.test(name) && !/^(~\/|[a-z]+:\/\/)/i.test(text);
  return isRelative ? resolve(text) : text;
}

const isOwnVariable = (name: string): boolean =>
  name.startsWith('BELLWETHER_') && !notPassedOn.has(name);

const isSecret = (name: string, value: string): boolean =>
  foreignVariable.test(name) || (isOwnVariable(name) && secretValue.test(value));

/** The arguments that run the agent with these options. */
export function agentArguments({ options }: Pick<Service, 'options'>): string[] {
  const given = Object.entries(options)
    // A service has no parent that holds its standard input open.
    .filter(([name]) => name !== 'parentPipe')
    .flatMap(([name, value]) =>
      value === true ? [flagOf(name)] : [flagOf(name), textOf(name, value)],
    );
  return ['agent', ...given];
}

/** Quotes an argument for a unit file, where systemd expands escapes and `%` specifiers. */
export function unitArgument(word: string): string {
  const escaped = word.replace(/%/g, '%%');
  if (/^[\w@%+=:,./-]+$/.test(escaped)) return escaped;
  return `"${escaped.replace(/(["\\])/g, '\\$1').replace(/\n/g, '\\n')}"`;
}

/** In a command line systemd also expands variables. */
export const commandArgument = (word: string): string =>
  unitArgument(word.replaceAll('$', () => '$$'));

/** systemd follows no links, and the disk to wait for may be behind one. */
const realPathOf = (path: string): string => (existsSync(path) ? realpathSync(path) : path);

/** The folders of the content and of the managed daemons. */
export const foldersOf = ({ data, daemons }: Pick<Config, 'data' | 'daemons'>): string[] => [
  join(data, 'content'),
  join(data, 'content', 'blocks'),
  ...daemonTypes.flatMap((type) => {
    const options = daemons[type];
    if (options === undefined || options.mode === 'off' || options.mode === 'external') return [];
    const home = homeDirOf(options, join(data, 'daemons', type));
    return type === 'ipfs' ? [home, join(home, 'blocks')] : [home];
  }),
];

/** One line for each folder, the data folder first. scripts/auto-update reads these lines. */
function mountLines({ options, folders = [] }: Service): string {
  const data = realPathOf(String(options.data));
  return [...new Set([data, ...folders.map(realPathOf)])]
    .map((path) => `RequiresMountsFor=${unitArgument(path)}`)
    .join('\n');
}

export const systemFolders = { running: '/run/systemd/system', units: '/etc/systemd/system' };

const unitOf = ({ name }: Service): string => `bellwether-${name}.service`;

const environmentFileOf = ({ name }: Service, units: string): string =>
  join(units, `bellwether-${name}.env`);

/** Every user can read a unit's `Environment=` lines, so these go into a file for root alone. */
const environmentText = ({ env }: Service): string =>
  Object.entries(env)
    .filter(([name, value]) => value && isSecret(name, value))
    .map(([name, value]) => `${name}="${textOf(name, value).replace(/["\\`$]/g, '\\$&')}"\n`)
    .join('');

const systemPath = ['/usr/local/sbin', '/usr/local/bin', '/usr/sbin', '/usr/bin', '/sbin', '/bin'];

/** Adds the folders in which the installing command finds daemons, if systemd would not. */
function pathLines({ env }: Service): string[] {
  const folders = Object.values(programs)
    .flat()
    .flatMap((name) => findOnPath(name, env) ?? [])
    .map((path) => resolve(dirname(path)))
    .filter((folder) => !systemPath.includes(folder));
  if (folders.length === 0) return [];
  const path = [...new Set([...folders, ...systemPath])].join(':');
  return [`Environment=${unitArgument(`PATH=${path}`)}\n`];
}

/**
 * Runs when the agent has ended, and ends its daemons unless a restart follows. systemd runs
 * nothing for a stop between two starts, so the pause before the restart is here. `$0` is the unit.
 */
const afterAgent = [
  'case $SERVICE_RESULT:$EXIT_STATUS in success:*) exit 0 ;;',
  `${finalExits.map((exit) => `exit-code:${exit}`).join('|')}) ;;`,
  '*) sleep 2; systemctl list-jobs --no-legend "$0" | grep -q " stop " || exit 0 ;; esac;',
  'trap "" TERM; exec systemctl kill "$0"',
].join(' ');

export function unitText(
  service: Service,
  program: readonly string[],
  units = systemFolders.units,
): string {
  const [binary = '', ...args] = [...program, ...agentArguments(service)];
  const command = [unitArgument(binary), ...args.map(commandArgument)].join(' ');
  const variables = Object.entries(service.env)
    .filter(([name, value]) => value && isOwnVariable(name) && !isSecret(name, value))
    .map(([name, value]) => `Environment=${unitArgument(`${name}=${textOf(name, value)}`)}\n`);
  const stopPost = ['-c', afterAgent, unitOf(service)].map(commandArgument).join(' ');
  const user = service.user === undefined ? '' : `User=${service.user}\n`;
  // The daemons are in the unit's control group and outlive an agent that dies: systemd ends the
  // agent alone, and leaves a daemon that ran out of memory to it.
  return `[Unit]
Description=Bellwether agent ${service.name}
Wants=network-online.target
After=network-online.target
${mountLines(service)}

[Service]
ExecStart=${command}
EnvironmentFile=-${environmentFileOf(service, units).replaceAll('%', '%%')}
${user}${[...variables, ...pathLines(service)].join('')}Restart=on-failure
ExecStopPost=-+/bin/sh ${stopPost}
RestartPreventExitStatus=${finalExits.join(' ')}
TimeoutStopSec=${filecoinStopMs / 1000 + 20}
KillMode=process
OOMPolicy=continue
# The agent arms the watchdog once it has started.
Environment=${watchdogVariable}=%t/systemd/notify
UnsetEnvironment=NOTIFY_SOCKET
NotifyAccess=all
WatchdogSignal=SIGKILL

[Install]
WantedBy=multi-user.target
`;
}

/** Throws where `command` can install no service. */
export function checkService(command: 'agent' | 'join', { running, units } = systemFolders): void {
  const nothing = command === 'join' ? 'Nothing was done, and no token used' : 'Nothing was done';
  const refused = (why: string) =>
    new ExitError('failure', `the service can't be installed: ${why}. ${nothing}`);
  if (!existsSync(running))
    throw refused(
      `systemd does not run on this machine; run bellwether ${command} without --service`,
    );
  try {
    accessSync(units, constants.W_OK);
  } catch (thrown) {
    throw refused(`${errorText(thrown)}; run it as root`);
  }
}

/** Node and the program's file. `doctor` reports a unit in which one of them is gone. */
export function serviceProgramOf(data: string): string[] {
  // A unit must not name an automatic update, which is deleted after later ones.
  const installed = ownRelease === null ? undefined : readState(data)?.installed;
  if (installed !== undefined) return [installed.node, installed.program];
  return [process.execPath, process.argv[1] ?? ''];
}

export interface ServiceFlags {
  readonly service?: boolean;
  readonly user?: string;
  readonly config?: string;
}

/** Checks `--service` and `--user`, and returns that user. Changes nothing. */
export async function checkServiceFlags(
  command: 'agent' | 'join',
  { service, user, config: file }: ServiceFlags,
  { data, networkKeyFile }: Config,
): Promise<ServiceUser | null> {
  if (service === true) checkService(command);
  if (user === undefined) return null;
  if (service !== true) throw new ExitError('usage', '--user is only for --service');
  const files = [...serviceProgramOf(data), file, networkKeyFile].flatMap((path) => path ?? []);
  return checkUser(user, { data, files: files.map((path) => resolve(path)) });
}

/** The parts of systemd that the installation uses. */
interface Systemd {
  /** Folder of the units. */
  readonly units: string;
  /** Runs `systemctl`. */
  readonly control: (args: readonly string[]) => Promise<Pick<RunResult, 'status' | 'stderr'>>;
  readonly wait: (ms: number) => Promise<unknown>;
}

const systemdHere: Systemd = {
  units: systemFolders.units,
  control: (args) => tryRun('systemctl', args),
  wait,
};

/** An agent that cannot run usually exits within this time; the probes catch the restart delay. */
const polls = 5;
const pollMs = 1000;

async function staysActive(isActive: () => Promise<boolean>, systemd: Systemd): Promise<boolean> {
  for (let poll = 0; poll < polls; poll++) {
    await systemd.wait(pollMs);
    if (!(await isActive())) return false;
  }
  return true;
}

export async function installService(
  service: Service,
  io: Pick<Io, 'out'>,
  systemd = systemdHere,
): Promise<void> {
  const unit = unitOf(service);
  const start = `${programText()} ${agentArguments(service).map(shellArgument).join(' ')}`;
  const path = join(systemd.units, unit);
  const isActive = async (): Promise<boolean> =>
    (await systemd.control(['is-active', '--quiet', unit])).status === 0;
  const ranBefore = await isActive();
  try {
    const program = serviceProgramOf(String(service.options.data));
    writeDurablySync(environmentFileOf(service, systemd.units), environmentText(service), 0o600);
    writeDurablySync(path, unitText(service, program, systemd.units), 0o644);
  } catch (cause) {
    const why = errorText(cause);
    throw new ExitError(
      'failure',
      `the service can't be installed: ${why}; start it with: ${start}`,
      {
        cause,
      },
    );
  }
  for (const args of [['daemon-reload'], ['enable', '--now', unit]]) {
    const { status, stderr } = await systemd.control(args);
    if (status !== 0)
      throw new ExitError('failure', `systemctl ${args.join(' ')} failed: ${stderr.trim()}`);
  }
  const log = `journalctl -u ${unit}`;
  // Also with unchanged options, since an earlier change may still await a restart.
  if (ranBefore)
    io.out(
      wrapForTerminal(
        `${unit} runs on with the options of its last start; changed ones count after: ` +
          `systemctl restart ${unit}\n`,
      ),
    );
  else if (await staysActive(isActive, systemd))
    io.out(wrapForTerminal(`${unit} runs; its log: ${log}\n`));
  else throw new ExitError('failure', `${unit} was started and ended at once; why: ${log}`);
}
