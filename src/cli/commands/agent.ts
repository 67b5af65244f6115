/**
 * `agent`: composes the agent and its status port and runs them until a signal, a fatal error, or
 * the end of the parent that watches over it. The port answers before the agent has joined and
 * until it has stopped, so that the probes can tell about both.
 */
import { networkInterfaces } from 'node:os';
import { isatty } from 'node:tty';
import { setFlagsFromString } from 'node:v8';
import type { Command } from 'commander';
import { asAgentError } from '../../base/error.ts';
import { type Config, loadConfig } from '../../node/config/config.ts';
import type { DiskRecovery } from '../../node/replica/disk-recovery.ts';
import type { EpochOrder } from '../../operations/recovery/recovery.ts';
import { version } from '../../system/version.ts';
import type { Run } from '../command.ts';
import { reportError } from '../connection.ts';
import { ExitError, exitCodeOf, exitCodes } from '../exit-code.ts';
import type { Io } from '../io.ts';
import { agentArguments, checkService, installService, isStartedAgain } from '../service-unit.ts';
import { statusUrlOf } from '../status-url.ts';

/** A stop that hangs must not keep a service manager waiting for ever. */
const stopMsMax = 15_000;

type Options = Readonly<Record<string, unknown>>;

interface End {
  readonly reason: string;
  readonly exit: number;
  /** Carried out once everything is closed; then the agent starts again. */
  readonly newEpoch?: EpochOrder;
  /** The agent starts anew, for the so-manieth time in a row, since its disk is well again. */
  readonly starts?: number;
}

/** Tells a run that started itself anew how many such starts in a row led to it. */
const startsVariable = 'BELLWETHER_STARTS_ANEW';
const startsBefore = (): number => Number(process.env[startsVariable]) || 0;

const hasTerminal = (): boolean => [0, 1, 2].some(isatty);

/**
 * Resolves when the process shall end; a second signal ends it on the spot. A hang-up concerns only
 * who has a terminal: Node undoes what `nohup` did, and the agent would end with the connection of
 * whoever started it, in all order, so that nobody starts it again.
 */
export function watchForEnd(parentPipe: boolean, hangsUp = hasTerminal()) {
  const { promise, resolve } = Promise.withResolvers<End>();
  let signals = 0;
  for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP'] as const)
    process.on(signal, () => {
      if (signal === 'SIGHUP' && !hangsUp) return;
      signals += 1;
      if (signals > 1) process.exit(exitCodes.failure);
      resolve({ reason: signal, exit: exitCodes.ok });
    });
  if (parentPipe) {
    // Whoever started us holds the other end; the kernel closes it even after kill -9.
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
    // Whoever wants it to end meanwhile means it.
    follows: () => isAnew && signals === 0,
  };
  /** What the agent tells by itself. */
  const hooks = {
    storeReturn: process.execve ? storeReturn : null,
    onFatal: (error: Error): void => resolve({ reason: error.message, exit: exitCodes.failure }),
    onNewEpoch: (newEpoch: EpochOrder): void =>
      resolve({ reason: `new epoch ${newEpoch.epochId}`, exit: exitCodes.ok, newEpoch }),
    onLeft: (): void => resolve({ reason: 'left the cluster', exit: exitCodes.ok }),
  };
  return { ended: promise, hooks };
}

/** This process runs the agent anew in place, under the same id. */
function startAnew(words: readonly string[], io: Io, starts: number): number {
  const { env, execPath, execArgv, argv } = process;
  const command = [execPath, ...execArgv, argv[1] ?? '', ...words];
  if (process.execve)
    process.execve(execPath, command, { ...env, [startsVariable]: String(starts) });
  io.err('bellwether: start the agent again\n');
  return exitCodes.ok;
}

/** The command line that starts this agent again: one that runs since its `join` has joined. */
export function startAgainBy(words: readonly string[], options: Options): string[] {
  if (words[0] !== 'join') return [...words];
  return [
    ...agentArguments({ options }),
    ...(options.parentPipe === true ? ['--parent-pipe'] : []),
  ];
}

/** What `reportError` ends the process with decides whether a service starts it again. */
const startsAgain = (error: unknown): boolean =>
  isStartedAgain(exitCodeOf(asAgentError(error).code));

/** The folder goes over to the new epoch, then this process runs the agent anew in place. */
async function beginEpoch(
  data: string,
  order: EpochOrder,
  words: readonly string[],
  io: Io,
): Promise<number> {
  const { forceNewEpoch } = await import('../../operations/recovery/new-epoch.ts');
  const { epochId: epoch, identity } = order;
  const archive = await forceNewEpoch(data, { epoch, identity, wallMs: Date.now() });
  io.err(`bellwether: epoch ${order.epoch} (${epoch}) begins; the old log is in ${archive}\n`);
  return startAnew(words, io, 0);
}

function configOf({ config: file, parentPipe: _, ...flags }: Options, { env }: Io): Config {
  return loadConfig({
    file: typeof file === 'string' ? file : null,
    env,
    // Nobody asked for this start: it makes no new cluster where the folder was emptied meanwhile.
    flags: startsBefore() > 0 ? { ...flags, startCluster: false } : flags,
  });
}

/** What is wrong with the options is told here, and not in the service's log. */
async function installAgent(options: Options, io: Io): Promise<number> {
  const { data, nodeId, startCluster } = configOf(options, io);
  if (startCluster)
    throw new ExitError(
      'usage',
      'a service would make a new cluster whenever its folder is empty: make one by `init`, then ' +
        'start its agent with --service and without --start-cluster',
    );
  checkService('agent');
  await installService({ name: nodeId, options: { ...options, data, nodeId }, env: io.env }, io);
  return exitCodes.ok;
}

export async function runAgent(options: Options, io: Io): Promise<number> {
  const config = configOf(options, io);
  const { ended, hooks } = watchForEnd(options.parentPipe === true);
  // The agent's packages are only loaded by the command that needs them.
  const { createAgent } = await import('../../agent/agent.ts');
  const { createHttpServer } = await import('../../http/server.ts');
  const agent = await createAgent(config, { ...hooks, startsAgain });
  const port = createHttpServer(agent, {
    host: config.httpHost,
    port: config.httpPort,
    names: config.httpHosts,
    openProbes: config.openProbes,
    version,
    onBug: (error, request) => {
      const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
      io.err(`http: ${request}: ${text}\n`);
    },
  });
  const { port: number } = await port.listen();
  const url = statusUrlOf(config.httpHost, number, networkInterfaces());
  agent.setStatusUrl(url);
  io.err(`${config.nodeId} (${config.role}) answers on ${url}\n`);
  const started = agent.start().then(
    () => {
      setFlagsFromString('--semi-space-growth-factor=2');
      return ended;
    },
    (error: Error): End & { thrown: Error } => ({
      reason: error.message,
      exit: exitCodes.failure,
      thrown: error,
    }),
  );
  const end: End & { thrown?: Error } = await Promise.race([ended, started]);
  const hangs = setTimeout(() => {
    io.err(`bellwether: the stop took more than ${stopMsMax / 1000} s; ending\n`);
    process.exit(exitCodes.failure);
  }, stopMsMax).unref();
  await agent.stop(end.reason);
  await port.close();
  // What follows, a new epoch for one, takes as long as it takes.
  clearTimeout(hangs);
  if (end.thrown) return reportError(end.thrown, io, false);
  const words = startAgainBy(process.argv.slice(2), options);
  if (end.newEpoch) return beginEpoch(config.data, end.newEpoch, words, io);
  if (end.starts !== undefined && hooks.storeReturn?.follows())
    return startAnew(words, io, end.starts);
  if (end.exit !== exitCodes.ok) io.err(`bellwether: ${end.reason}\n`);
  return end.exit;
}

/** The options that both `agent` and `join` take. */
export function withAgentOptions(command: Command): Command {
  return command
    .option('--zone <zone>', 'failure zone, used to spread copies')
    .option('--config <file>', 'YAML file with any of these and more')
    .option('--data <folder>', 'folder for everything this node keeps (default: ~/.bellwether)')
    .option('--http-host <address>', 'address of the status port (default: 127.0.0.1)')
    .option('--http-port <port>', 'its port (default: 9099)')
    .option('--open-probes', '/livez, /readyz, /leader and /metrics ask nobody for the token')
    .option('--mesh-host <address>', 'address the mesh listens on (default: 0.0.0.0)')
    .option('--mesh-port <port>', 'its port (default: 4101)')
    .option('--peers <addresses>', 'where others listen: multiaddrs or host:port, with commas')
    .option('--mdns', 'members on one LAN find each other also where all addresses are new')
    .option('--workers-may-lead <bool>', 'whether a worker leads when no master can')
    .option('--log-level <level>', 'trace, debug, info, warn, error or silent')
    .option(
      '--start-daemon [types]',
      'runs daemons of this machine: ipfs (the default), or several with commas',
    )
    .option('--parent-pipe', 'stop when standard input closes (for programs that start agents)');
}

export function addAgentCommand(program: Command, io: Io, exit: Run): void {
  const command = program
    .command('agent')
    .description('runs one agent in the foreground')
    .option('--role <role>', 'must be the role of its certificate (default: that role)')
    .option('--node-id <name>', 'name of this node (default: the one in its certificate)')
    .option('--network-key-file <file>', 'the key of the private network')
    .option(
      '--start-cluster',
      'join the mesh; as a master in an empty folder make a new cluster first, as init does',
    )
    .option('--service', 'install and start a systemd service instead of running here');
  withAgentOptions(command).action(async ({ service, ...options }: Record<string, unknown>) => {
    const run = async () => (service === true ? installAgent(options, io) : runAgent(options, io));
    const code = await run().catch((thrown) => reportError(thrown, io, false));
    exit(code);
    // Threads and sockets of a library may linger; everything that had to be written is.
    setImmediate(() => process.exit(code));
  });
}
