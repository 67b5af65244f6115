/**
 * The `init` and `join` commands. Both create a data folder with a certificate: `init` for the
 * first master of a new cluster, `join` by a token. `join` then runs the agent, in the foreground
 * or as a service.
 */

import { once } from 'node:events';
import { existsSync, readdirSync, rmdirSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { dirname } from 'node:path';
import type { Command } from 'commander';
import { AgentError, errorText, systemCode } from '#base/error.ts';
import { readStored } from '#base/system/stored-file.ts';
import { anyHost } from '#base/tcp-address.ts';
import { decodeJoinToken } from '#base/wire/trust/join-token.ts';
import { parseNetworkKey } from '#base/wire/trust/network-key.ts';
import { loadTls } from '#cluster/access/tls-files.ts';
import { type Config, loadConfig, loadStart } from '#cluster/config/config.ts';
import { type DaemonsRecord, writeDaemonsRecord } from '#cluster/config/daemons-record.ts';
import { rememberFlags } from '#cluster/config/remembered-flags.ts';
import { linesToAdd, setupOf } from '#cluster/config/setup.ts';
import type { Run } from '../command.ts';
import { runAndExit } from '../connection.ts';
import { ExitError, exitCodes } from '../exit-code.ts';
import type { Io } from '../io.ts';
import { rankFlags } from '../option-values.ts';
import { programText, shellArgument } from '../program-name.ts';
import {
  checkServiceFlags,
  foldersOf,
  installService,
  type ServiceFlags,
} from '../service-unit.ts';
import { giveFolder } from '../service-user.ts';
import { clean } from '../table.ts';
import { wrapForTerminal, wrapText } from '../terminal.ts';
import { runAgent, withAgentOptions } from './agent.ts';

interface FolderOptions {
  readonly data?: string;
  readonly name?: string;
  readonly zone?: string;
  readonly rank?: string;
  readonly json?: boolean;
}

function howToStart(data: string): string {
  const command = `${programText()} agent --data ${shellArgument(data)}`;
  return `start it: ${command}\nor as a systemd service: ${command} --service\n`;
}

async function init(options: FolderOptions, io: Io): Promise<number> {
  const flags = {
    nodeId: options.name,
    zone: options.zone,
    rank: options.rank,
    data: options.data,
    role: 'master',
  };
  const config = loadConfig({ file: null, env: io.env, flags, certified: () => ({}) });
  const { data, nodeId: name, zone, rank, workersMayLead } = config;
  const { openDataFolder } = await import('#cluster/datadir/data-folder.ts');
  const { bootstrapCluster } = await import('#cluster/trust/bootstrap.ts');
  const folder = openDataFolder(data);
  try {
    const first = { name, zone, rank, workersMayLead };
    const { clusterId, peerId } = await bootstrapCluster(folder, first, Date.now());
    if (options.json)
      io.out(`${JSON.stringify({ ok: true, name, role: 'master', clusterId, peerId, data })}\n`);
    else
      io.out(
        wrapForTerminal(
          `${name} is the first master of cluster ${clusterId}; everything is in ${data}\n` +
            howToStart(data),
        ),
      );
    return exitCodes.ok;
  } finally {
    folder.release();
  }
}

interface JoinOptions extends FolderOptions, ServiceFlags {
  readonly start: boolean;
}

interface Start {
  readonly record: DaemonsRecord;
  readonly config: Config;
  /** The node's name, if its folder is certified in the token's cluster already. */
  readonly joined: string | null;
}

const unused = 'Nothing was done, and no token used';

const causes: Readonly<Record<string, string>> = {
  EADDRINUSE: 'the port is in use',
  EACCES: 'this user may not use the port',
  EADDRNOTAVAIL: 'this machine has no such address',
  ENOTFOUND: 'the name is unknown',
};

async function checkListener(name: 'http' | 'mesh', host: string, port: number): Promise<void> {
  const server = createServer().listen({ host, port, exclusive: true });
  try {
    await once(server, 'listening');
  } catch (cause) {
    const code = systemCode(cause);
    throw new ExitError(
      code === 'EADDRINUSE' ? 'failure' : 'usage',
      `${name}Host ${host}, ${name}Port ${port}: ${causes[code] ?? errorText(cause)}. ${unused}`,
      { cause },
    );
  }
  server.close();
}

/** Checks what would stop the agent's start, before `join` spends its single-use token. */
async function checkListeners(config: Config): Promise<void> {
  await loadTls(config.http.tls);
  await checkListener('http', config.httpHost, config.httpPort);
  // The agent does without IPv6 if the machine lacks it.
  const meshHost = config.meshHost === anyHost ? '0.0.0.0' : config.meshHost;
  if (!config.dialOutOnly) await checkListener('mesh', meshHost, config.meshPort);
}

/** A configured key file replaces the key that the token brings. */
function checkNetworkKeyFile({ networkKeyFile: file }: Config, tokenKey: string): void {
  if (file === null) return;
  const text = readStored(file);
  if (text !== null && parseNetworkKey(text) === parseNetworkKey(tokenKey)) return;
  const why = text === null ? 'is missing' : 'holds another key than the join token';
  throw new ExitError('usage', `networkKeyFile: ${file} ${why}; remove the setting. ${unused}`);
}

/**
 * Validates the agent's configuration before the single-use token is spent. The role comes from the
 * token; name and zone default to those of the last attempt. In a folder that has already joined,
 * all three come from the certificate.
 */
async function startFor(
  token: string,
  nodeId: string | undefined,
  agent: AgentOptions,
  io: Io,
): Promise<Start> {
  const { certifiedAs, lastJoinRequest } = await import('#cluster/datadir/data-folder.ts');
  const { role, clusterId } = decodeJoinToken(token);
  const { config: file, parentPipe: _, ...flags } = agent;
  const { config, record } = loadStart({
    file: typeof file === 'string' ? file : null,
    env: io.env,
    flags: { ...flags, nodeId },
    certified: (data) =>
      certifiedAs(data, clusterId) === null ? { ...lastJoinRequest(data), role } : null,
  });
  const joined = certifiedAs(config.data, clusterId);
  if (joined !== null || config.role === role) return { config, record, joined };
  throw new AgentError(
    'role-not-certified',
    `the join token is for a ${role}, the configuration says ${config.role}`,
  );
}

/** The folder and those of its parents that do not exist yet, innermost first. */
const missingOf = (path: string): string[] =>
  existsSync(path) ? [] : [path, ...missingOf(dirname(path))];

/** Removes a new data folder, and its new parents unless something else uses them by now. */
function removeMade([data, ...parents]: readonly string[]): void {
  if (data !== undefined) rmSync(data, { recursive: true });
  for (const parent of parents) if (readdirSync(parent).length === 0) rmdirSync(parent);
}

const lackingText =
  'bellwether: the master runs daemons that this machine lacks. To run them here too, start the ' +
  'agent with a --config file that has these lines:\n';

const otherRankText = (
  { name, role }: { name: string; role: string },
  asked: number,
  given: number,
): string =>
  `bellwether: the token fixes the rank ${given}, so the rank ${asked} is ignored. To change it, ` +
  `run on a master: bellwether role set ${name} ${role} --rank ${asked}\n`;

async function joinBy(token: string, config: Config, json: boolean, io: Io): Promise<string> {
  const { data, nodeId, zone, rank } = config;
  const { openDataFolder } = await import('#cluster/datadir/data-folder.ts');
  const { joinCluster } = await import('#cluster/trust/join-client.ts');
  const { createSystemClock } = await import('#base/system/system-clock.ts');
  const made = missingOf(data);
  const folder = openDataFolder(data);
  // Only the key that used a token may present it again.
  let keepsKey = folder.node() !== null;
  try {
    const wish = { name: nodeId, zone, rank };
    const {
      setup,
      rank: certifiedRank,
      ...joined
    } = await joinCluster(folder, token, wish, createSystemClock(), {
      onMaybeUsed: () => {
        keepsKey = true;
      },
      onRetry: (why) => io.err(wrapText(`bellwether: ${clean(why)}; trying again\n`)),
    });
    const { name, role, zone: certified, clusterId } = joined;
    if (json) io.out(`${JSON.stringify({ ok: true, ...joined, data })}\n`);
    else
      io.out(
        wrapForTerminal(
          `${name} is certified as ${role} of cluster ${clusterId}, zone ${certified}\n`,
        ),
      );
    if (rank !== 0 && rank !== certifiedRank)
      io.err(wrapText(otherRankText(joined, rank, certifiedRank)));
    const lines = setup === undefined ? [] : linesToAdd(role, setupOf(config), setup);
    if (lines.length > 0) io.err(`${wrapText(lackingText)}${lines.join('\n')}\n`);
    return name;
  } catch (thrown) {
    if (!keepsKey) removeMade(made);
    throw thrown;
  } finally {
    folder.release();
  }
}

/** `join` is idempotent, because containers and units repeat their command at every start. */
function reportJoined(name: string, token: string, config: Config, json: boolean, io: Io): void {
  const { clusterId } = decodeJoinToken(token);
  const { role, zone, data } = config;
  const joined = { ok: true, name, role, zone, clusterId, data, joinedBefore: true };
  if (json) io.out(`${JSON.stringify(joined)}\n`);
  else
    io.out(
      wrapForTerminal(`${name} has joined cluster ${clusterId} already; the token was not used\n`),
    );
}

type AgentOptions = Readonly<Record<string, unknown>>;

export async function joinAndStart(
  token: string,
  options: JoinOptions & AgentOptions,
  io: Io,
): Promise<number> {
  const { start, service, user, json = false, name: wanted, ...flags } = options;
  const { config, record, joined } = await startFor(token, wanted, flags, io);
  const { data } = config;
  const owner = await checkServiceFlags('join', options, config);
  if (joined === null) {
    checkNetworkKeyFile(config, decodeJoinToken(token).networkKey);
    if (start || service === true) await checkListeners(config);
  }
  if (joined !== null) reportJoined(joined, token, config, json, io);
  // From here on the certificate's name overrides the environment and the config file.
  const nodeId = joined ?? (await joinBy(token, config, json, io));
  const agent = { ...flags, data, nodeId };
  if (service === true) {
    if (owner !== null) await giveFolder(owner, data);
    const folders = foldersOf(config);
    await installService({ name: nodeId, user, options: agent, env: io.env, folders }, io);
    return exitCodes.ok;
  }
  if (start) return runAgent(agent, io);
  rememberFlags(config, flags);
  writeDaemonsRecord(data, record);
  if (!json) io.out(wrapForTerminal(howToStart(data)));
  return exitCodes.ok;
}

export function addJoinCommands(program: Command, io: Io, exit: Run): void {
  program
    .command('init')
    .description('create a cluster: its keys and the data folder of its first master')
    .option('--name <name>', 'name of this node (default: the host name)')
    .option('--zone <zone>', 'failure zone (default: default)')
    .option(...rankFlags('0'))
    .option('--data <folder>', 'data folder of this node (default: ~/.bellwether)')
    .option('--json', 'print the result as JSON')
    .action((options: FolderOptions) =>
      runAndExit(io, exit, options.json === true, init(options, io)),
    );
  const command = program
    .command('join <token>')
    .description('join a cluster with a token from `token create`, then run the agent')
    .option('--name <name>', 'name of this node, if the token leaves it open')
    .option('--no-start', 'only join; start later with: bellwether agent')
    .option('--json', 'print the result as JSON');
  withAgentOptions(command).action(
    (token: string, options: JoinOptions & Readonly<Record<string, unknown>>) =>
      runAndExit(io, exit, options.json === true, joinAndStart(token, options, io)),
  );
}
