/** The `agent` command. It runs an agent until a signal, a fatal error or its parent's exit. */

import { isatty } from 'node:tty';
import type { Command } from 'commander';
import type { PortOptions } from '#agent/api.ts';
import { gatewayTlsOf } from '#agent/ports/public-gateway.ts';
import { asAgentError } from '#base/error.ts';
import { tuneHeapsAfterStart } from '#base/system/agent-heaps.ts';
import { threadScript } from '#base/system/code-cache.ts';
import { fileStamp } from '#base/system/file-stamp.ts';
import { startWatchdog } from '#base/system/watchdog.ts';
import { leaveDeletedFolder } from '#base/system/working-folder.ts';
import { loadTls } from '#cluster/access/tls-files.ts';
import { type Config, loadStart } from '#cluster/config/config.ts';
import { writeDaemonsRecord } from '#cluster/config/daemons-record.ts';
import { rememberEngine } from '#cluster/config/engine.ts';
import { rememberFlags } from '#cluster/config/remembered-flags.ts';
import type { AgentStart } from '#cluster/config/start.ts';
import { withRemedy } from '#cluster/datadir/remedies.ts';
import type { DiskRecovery } from '#cluster/replica/disk-recovery.ts';
import type { ConfigFile } from '#daemons/edited-options.ts';
import { filecoinStopMs } from '#daemons/timeouts.ts';
import type { EpochOrder } from '#fleet/operations/recovery/recovery.ts';
import { trialVariable } from '#fleet/operations/update/state.ts';
import type { Run } from '../command.ts';
import { runAndExit } from '../connection.ts';
import { ExitError, exitCodeOf, exitCodes } from '../exit-code.ts';
import { type Io, ownsProcess } from '../io.ts';
import { rankFlags, repeated } from '../option-values.ts';
import {
  agentArguments,
  checkServiceFlags,
  foldersOf,
  installService,
  isStartedAgain,
  type ServiceFlags,
} from '../service-unit.ts';
import { withoutEchoes } from '../signal-echo.ts';
import { become, thisProgram } from '../update/program.ts';
import { recordSettings } from '../update/settings.ts';

/** A stop that hangs must not keep a service manager waiting for ever. */
const stopMsMaxOf = ({ daemons }: Config): number =>
  15_000 + (daemons.lotus?.mode === 'managed' ? filecoinStopMs : 0);

type Options = Readonly<Record<string, unknown>>;

interface End {
  readonly reason: string;
  readonly exit: number;
  /** Carried out once everything is closed; then the agent starts again. */
  readonly newEpoch?: EpochOrder;
  /** Restart after the disk has recovered; the number of such restarts in a row. */
  readonly starts?: number;
  /** The trial of a new release follows. */
  readonly update?: true;
}

/** Passes the number of consecutive self-restarts to the next run. */
const startsVariable = 'BELLWETHER_STARTS_ANEW';
const startsBefore = (): number => Number(process.env[startsVariable]) || 0;

const hasTerminal = (): boolean => [0, 1, 2].some(isatty);

/**
 * Resolves when the process should stop; a second signal exits at once. SIGHUP counts only with a
 * terminal. Node resets what `nohup` set, so the agent would otherwise exit cleanly with the login
 * session, and nothing would restart it.
 */
export function watchForEnd(parentPipe: boolean, hangsUp = hasTerminal()) {
  const { promise, resolve } = Promise.withResolvers<End>();
  let signals = 0;
  const stop = withoutEchoes((signal) => {
    if (signal === 'SIGHUP' && !hangsUp) return;
    signals += 1;
    if (signals > 1) process.exit(exitCodes.failure);
    resolve({ reason: signal, exit: exitCodes.ok });
  });
  for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP'] as const)
    process.on(signal, () => stop(signal));
  // Rules for log rotation send these. Without a listener, the first opens Node's debugger, which
  // takes no token, and the second ends the process.
  for (const signal of ['SIGUSR1', 'SIGUSR2'] as const) process.on(signal, () => undefined);
  if (parentPipe) {
    // The parent holds the other end, and the kernel closes it even after kill -9.
    process.stdin.on('close', () => resolve({ reason: 'parent ended', exit: exitCodes.ok }));
    process.stdin.on('error', () => resolve({ reason: 'parent ended', exit: exitCodes.ok }));
    process.stdin.resume();
  }
  let isAnew = false;
  promise.then(({ starts }) => {
    isAnew = starts !== undefined;
  });
  const storeReturn: DiskRecovery = {
    starts: startsBefore(),
    startAnew: (starts) =>
      resolve({
        reason: 'the disk takes writes again: the agent starts anew',
        exit: exitCodes.ok,
        starts,
      }),
    // A stop signal cancels the restart.
    follows: () => isAnew && signals === 0,
  };
  /** The ways in which the agent itself asks to stop. */
  const hooks = {
    storeReturn: process.execve ? storeReturn : null,
    onFatal: (error: Error): void => resolve({ reason: error.message, exit: exitCodes.failure }),
    onNewEpoch: (newEpoch: EpochOrder): void =>
      resolve({ reason: `new epoch ${newEpoch.epochId}`, exit: exitCodes.ok, newEpoch }),
    onLeft: (): void => resolve({ reason: 'left the cluster', exit: exitCodes.ok }),
  };
  const update = {
    restart: (): void => resolve({ reason: 'update', exit: exitCodes.ok, update: true }),
    isCancelled: (): boolean => signals > 0,
  };
  return { ended: promise, hooks, update };
}

/** Re-executes the agent in place, under the same pid. */
function startAnew(words: readonly string[], io: Io, starts: number): number {
  const { env, execPath, execArgv, argv } = process;
  const command = [execPath, ...execArgv, argv[1] ?? '', ...words];
  if (process.execve)
    process.execve(execPath, command, { ...env, [startsVariable]: String(starts) });
  io.err('bellwether: start the agent again\n');
  return exitCodes.ok;
}

/** The command line with these options, and with absolute paths. */
const wordsOf = (options: Options): string[] => [
  ...agentArguments({ options }),
  ...(options.parentPipe === true ? ['--parent-pipe'] : []),
];

/** The command line for a restart. An agent that was started by `join` restarts as `agent`. */
export const startAgainBy = (words: readonly string[], options: Options): string[] =>
  words[0] === 'join' ? wordsOf(options) : [...words];

/** The exit code for the error decides whether systemd restarts the agent. */
const startsAgain = (error: unknown): boolean =>
  isStartedAgain(exitCodeOf(asAgentError(error).code));

/** Converts the data folder to the new epoch, then restarts the agent in place. */
async function beginEpoch(
  data: string,
  order: EpochOrder,
  words: readonly string[],
  io: Io,
): Promise<number> {
  const { forceNewEpoch } = await import('#fleet/operations/recovery/new-epoch.ts');
  const { epochId: epoch, identity } = order;
  const archive = await forceNewEpoch(data, { epoch, identity, wallMs: Date.now() });
  io.err(`bellwether: epoch ${order.epoch} (${epoch}) begins; the old log is in ${archive}\n`);
  return startAnew(words, io, 0);
}

function startFor(options: Options, { env }: Io): AgentStart {
  const { config: file, parentPipe: _, kubernetes: _inPod, ...flags } = options;
  return loadStart({
    file: typeof file === 'string' ? file : null,
    env,
    // A self-restart must not create a new cluster if the folder was emptied meanwhile.
    flags: startsBefore() > 0 ? { ...flags, startCluster: false } : flags,
  });
}

export const checkTls = ({ http, gateway }: Pick<Config, 'http' | 'gateway'>): Promise<unknown> =>
  Promise.all([loadTls(http.tls), loadTls(gatewayTlsOf(gateway))]);

/** Validates the options now, so that errors appear here and not in the service's log. */
async function installAgent(given: ServiceFlags & Options, io: Io): Promise<number> {
  const { service: _, user, ...options } = given;
  const { config } = startFor(options, io);
  const { data, nodeId, startCluster } = config;
  if (startCluster)
    throw new ExitError(
      'usage',
      'a service would make a new cluster whenever its folder is empty: make one by `init`, then ' +
        'start its agent with --service and without --start-cluster',
    );
  await checkTls(config);
  await checkServiceFlags('agent', given, config);
  const agent = { ...options, data, nodeId };
  const folders = foldersOf(config);
  await installService({ name: nodeId, user, options: agent, env: io.env, folders }, io);
  return exitCodes.ok;
}

/** Runs the agent. If a file of its data folder stops it, the error says what to do. */
export async function runAgent(options: Options, io: Io): Promise<number> {
  const start = startFor(options, io);
  return runUntilEnd(start, options, io).catch((thrown: unknown) => {
    throw withRemedy(thrown, start.config.data);
  });
}

function rememberPorts(config: Config, options: Options, io: Io): void {
  try {
    rememberFlags(config, options);
  } catch (thrown) {
    io.err(`bellwether: ports and tags are not remembered: ${asAgentError(thrown).message}\n`);
  }
}

/** A full disk must not stop the agent. */
function rememberDaemons({ config, record }: AgentStart, io: Io): void {
  try {
    writeDaemonsRecord(config.data, record);
  } catch (thrown) {
    io.err(`bellwether: engine and daemons are not remembered: ${asAgentError(thrown).message}\n`);
  }
}

function configFileOf(first: AgentStart, options: Options, io: Io): ConfigFile | undefined {
  const { config: path } = options;
  if (typeof path !== 'string') return undefined;
  return {
    stamp: () => fileStamp(path),
    read: () => {
      const edited = startFor(options, io);
      const record = { ...first.record, daemons: edited.record.daemons };
      const remember = (): void => rememberDaemons({ ...first, record }, io);
      return { daemons: edited.config.daemons, remember };
    },
  };
}

async function runUntilEnd(start: AgentStart, options: Options, io: Io): Promise<number> {
  const { config } = start;
  const wordsFromAnywhere = wordsOf({ ...options, data: config.data });
  const tls = await loadTls(config.http.tls);
  const { ended, hooks, update } = watchForEnd(options.parentPipe === true);
  // The agent's packages are only loaded by the command that needs them.
  const { createAgent } = await import('#agent/agent.ts');
  const check = () => checkTls(startFor(options, io).config);
  const updateHooks = process.execve ? { check, restart: update.restart } : null;
  const ports: PortOptions = {
    print: (line) => io.err(`${line}\n`),
    onListening: () => rememberPorts(config, options, io),
  };
  const configFile = configFileOf(start, options, io);
  const agent = createAgent(config, { ...hooks, startsAgain, tls, updateHooks, ports, configFile });
  for (const notice of start.notices) io.err(`bellwether: ${notice}\n`);
  rememberDaemons(start, io);
  await recordSettings(config.data, options.config, io);
  if (options.engine !== undefined) rememberEngine(config.data, config.content.engine);
  const inPod = options.kubernetes === true ? await import('../kubernetes/duties.ts') : null;
  const endDuties = inPod?.startDuties(agent, config, io);
  // Before the start, since it would delay heartbeats.
  threadScript()?.saveIfMissing();
  let endWatchdog = async (): Promise<void> => undefined;
  let isEnding = false;
  const started = agent.start().then(
    () => {
      if (ownsProcess(io) && !isEnding) endWatchdog = startWatchdog(process.env);
      if (ownsProcess(io)) tuneHeapsAfterStart();
      return ended;
    },
    (error: Error): End & { thrown: Error } => ({
      reason: error.message,
      exit: exitCodes.failure,
      thrown: error,
    }),
  );
  const end: End & { thrown?: Error } = await Promise.race([ended, started]);
  const stopMsMax = stopMsMaxOf(config);
  const hangs = setTimeout(() => {
    io.err(`bellwether: the stop took more than ${stopMsMax / 1000} s; ending\n`);
    process.exit(exitCodes.failure);
  }, stopMsMax).unref();
  isEnding = true;
  endDuties?.();
  await Promise.all([endWatchdog(), agent.stop(end.reason)]);
  // What follows, such as a new epoch, has no time limit.
  clearTimeout(hangs);
  if (end.thrown) throw end.thrown;
  const words = leaveDeletedFolder()
    ? wordsFromAnywhere
    : startAgainBy(process.argv.slice(2), options);
  if (end.newEpoch) return beginEpoch(config.data, end.newEpoch, words, io);
  if (end.update && !update.isCancelled()) become(thisProgram, words, { [trialVariable]: 'watch' });
  if (end.starts !== undefined && hooks.storeReturn?.follows())
    return startAnew(words, io, end.starts);
  if (end.exit !== exitCodes.ok) io.err(`bellwether: ${end.reason}\n`);
  return end.exit;
}

/** The options that both `agent` and `join` take. */
export function withAgentOptions(command: Command): Command {
  return command
    .option('--service', 'install and start a systemd service instead of running in the foreground')
    .option('--user <name>', 'with --service: the user that runs it (default: root)')
    .option('--zone <zone>', 'failure zone, used to spread copies')
    .option(...rankFlags('0, or that of the certificate'))
    .option('--tag <key=value>', "a tag that pins' rules can select; repeat for each", repeated)
    .option('--config <file>', 'YAML configuration file')
    .option('--data <folder>', 'data folder of this node (default: ~/.bellwether)')
    .option('--http-host <address>', 'listen address of the HTTP API (default: 127.0.0.1)')
    .option('--http-port <port>', 'port of the HTTP API (default: the last one given, or 9099)')
    .option('--mcp-port <port>', 'MCP port (default: the last one given, or a free one from 9998)')
    .option(
      '--gateway-port <port>',
      'port of the public gateway, or none (default: the last one given, or none)',
    )
    .option(
      '--gateway-domain <domain>',
      'domain whose subdomains are the public sites; it is remembered',
    )
    .option(
      '--s3-port <port>',
      'port for clients of S3, or none (default: the last one given, or none)',
    )
    .option(
      '--open-probes',
      'serve /livez, /readyz, /readyz/DAEMON, /leader and /metrics without a token',
    )
    .option(
      '--mesh-host <address>',
      'listen address of the mesh (default: ::, which is all of IPv4 and IPv6)',
    )
    .option('--mesh-port <port>', 'port of the mesh (default: the last one given, or 4101)')
    .option(
      '--peers <addresses>',
      'addresses of other members: multiaddrs or host:port, comma-separated',
    )
    .option('--mdns', 'find members on the LAN by mDNS, even after all addresses changed')
    .option('--workers-may-lead <bool>', 'whether a worker leads when no master can')
    .option('--log-level <level>', 'trace, debug, info, warn, error or silent')
    .option(
      '--start-daemon [types]',
      'manage local daemons: ipfs (the default), or a comma-separated list',
    )
    .option(
      '--engine <name>',
      'where copies are stored: embedded (the default), kubo or ipfs-cluster; it is remembered',
    )
    .option('--parent-pipe', 'stop when standard input closes (for programs that start agents)');
}

export function addAgentCommand(program: Command, io: Io, exit: Run): void {
  const command = program
    .command('agent')
    .description('run an agent in the foreground')
    .option('--role <role>', 'must match the role in the certificate (default: that role)')
    .option('--node-id <name>', 'name of this node (default: the one in its certificate)')
    .option('--network-key-file <file>', 'the key of the private network')
    .option('--kubernetes', 'in a pod of config/kubernetes: admit pods, and publish the leader')
    .option('--start-cluster', 'as a master with an empty data folder, create a new cluster first');
  withAgentOptions(command).action(async (options: ServiceFlags & Options) => {
    const isService = options.service === true || options.user !== undefined;
    await runAndExit(
      io,
      exit,
      false,
      isService ? installAgent(options, io) : runAgent(options, io),
    );
  });
}
