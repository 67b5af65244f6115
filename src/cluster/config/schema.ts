/**
 * The agent's configuration: one schema for the file, the environment and the flags. Every field
 * documents its unit and its default. `crossFieldIssues` has the rules that span fields. Unknown
 * keys are errors, so a typo never silently becomes a default.
 */

import { z } from 'zod';
import { roles } from '#base/wire/cluster/member.ts';
import { daemonTypes, type EngineName, engines } from '#base/wire/enums.ts';
import { tagsSchema } from '#base/wire/files/pin-rule.ts';
import type { DaemonsConfig } from '#daemons/options.ts';
import { daemonIssues, daemonsSchema } from '#daemons/options.ts';
import { copiesDefault, copiesOf } from '../catalog/pins/pin-request.ts';
import type { Timing } from '../consensus/api.ts';
import { defaultTiming, validateTiming } from '../consensus/timing.ts';
import {
  announcedAddress,
  bareHost,
  headerHost,
  listenHost,
  multiaddrProblem,
  peerAddress,
} from './addresses.ts';
import { engineIssues } from './engine.ts';
import { gatewaySchema } from './gateway-schema.ts';
import { ipfsNetworkSchema } from './ipfs-network-schema.ts';
import {
  type AlertsConfig,
  alertsIssues,
  alertsSchema,
  completeAlerts,
  historySchema,
  tracingSchema,
} from './monitoring-schema.ts';
import { indexIssues, indexSchema, mcpSchema } from './search-schema.ts';
import { updateSchema } from './update-schema.ts';

function range(what: string, min: number, max: number) {
  const error = `must be ${what}, ${min} to ${max}`;
  return z.int(error).min(min, error).max(max, error);
}

const ms = range('a whole number', 1, 86_400_000);
const port = range('a port', 0, 65_535);
const optionalPort = range('a port', 1, 65_535).nullable().default(null);

const timingPresets = {
  /** One machine or one network: the timing that every measured figure refers to. */
  lan: { ...defaultTiming, repairGraceMs: 600_000 },
  /** Sites with up to 150 ms between them. */
  wan: {
    heartbeatMs: 300,
    leaseMs: 1500,
    electionMsMin: 1680,
    electionMsMax: 1900,
    patienceMs: 600,
    holdMs: 30_000,
    takeoverCooldownMs: 60_000,
    voterGraceMs: 180_000,
    repairGraceMs: 1_800_000,
  },
} as const;

const timingSchema = z.strictObject({
  /** Where the keys below take their defaults from. @default lan */
  preset: z.enum(['lan', 'wan']).optional(),
  heartbeatMs: ms.optional(),
  /** At least heartbeatMs x 3. */
  leaseMs: ms.optional(),
  /** At least leaseMs x 1.11. */
  electionMsMin: ms.optional(),
  electionMsMax: ms.optional(),
  /** How long, in total, a lower-ranked candidate waits for a higher rank. */
  patienceMs: ms.optional(),
  /** How long a higher rank must be steady before leadership is transferred to it. */
  holdMs: ms.optional(),
  takeoverCooldownMs: ms.optional(),
  /** After this a dead voter is swapped for a standby. */
  voterGraceMs: ms.optional(),
  /** After this the copies of a dead node are recreated elsewhere. */
  repairGraceMs: ms.optional(),
});

/** Below this rate, a few members that fetch at once would each wait minutes for one block. */
const sendRateMin = 50_000;

const contentSchema = z.strictObject({
  /** Where this node stores its copies. @default the last `--engine`, else embedded */
  engine: z.enum(engines, { error: `must be one of ${engines.join(', ')}` }).optional(),
  /** Trustless gateways that pins may fetch blocks from. @default none */
  gateways: z
    .array(z.url({ protocol: /^https?$/, error: 'must be an http or https URL' }))
    .max(16)
    .optional(),
  /** At most this many bytes of blocks here; null: what the disk holds. @default null */
  storeBytesMax: z.int().min(1_048_576).nullable().optional(),
  /** Bytes of the disk that content leaves free, at least. @default 268435456 */
  reserveBytes: z.int().min(0).optional(),
  /** Every stored copy is read and hashed again within this time. @default 604800000 */
  scrubPeriodMs: z.int().min(1000).optional(),
  /** Limits the blocks that this node sends to other zones; 0: no limit. @default 0 */
  sendBytesPerSecond: z
    .int()
    .min(0)
    .refine((rate) => rate === 0 || rate >= sendRateMin, {
      error: `must be at least ${sendRateMin}, or 0 for no limit`,
    })
    .optional(),
  /** Port of the content host; 0 takes a free one. @default 0 */
  port: port.optional(),
});

const pemFile = z.string('must be the path of a PEM file').min(1);

/** `auto`: those that show a proxy. `beyond-loopback`: none. */
const readTokenSchema = z.enum(['content', 'auto', 'always', 'beyond-loopback']);
export type ReadToken = z.infer<typeof readTokenSchema>;

const httpSchema = z.strictObject({
  /** With it the HTTP and MCP ports speak only TLS. The files are reloaded when they change. */
  tls: z.strictObject({ certFile: pemFile, keyFile: pemFile }).nullable().default(null),
});

const copies = range('a number of copies', 1, 100);

const replicationSchema = z.strictObject({
  /** The copies of a new pin whose request names none. @default 2 and 3 */
  min: copies.optional(),
  max: copies.optional(),
  /** The rate limit for all repairs together. New pins don't count. @default 100 MiB */
  repairBytesPerSecond: z.int().min(1024).optional(),
  /** Moves copies from fuller nodes to emptier ones. @default true */
  rebalance: z.boolean().optional(),
});

const logSchema = z.strictObject({
  /** Entries that stay in the log for members that lag; older ones come as a snapshot. */
  keepEntries: z.int().min(10).max(10_000_000).optional(),
  /** The number of applied entries between two compactions. */
  cutEntries: z.int().min(10).max(10_000_000).optional(),
});

export const configSchema = z.strictObject({
  role: z.enum(roles, { error: `must be one of ${roles.join(', ')}` }),
  /** The node's name in the cluster. @default the host name */
  nodeId: z.string().regex(/^[a-z0-9][a-z0-9.-]{0,62}$/, {
    error: 'must be 1 to 63 of a-z, 0-9, dot and hyphen, starting with a letter or digit',
  }),
  /** Failure zone, used to spread copies. @default default */
  zone: z.string().min(1).max(63),
  /** What pins' rules can select this node by, such as `disk: ssd`. @default none */
  tags: tagsSchema,
  /** Folder for everything this node keeps. @default ~/.bellwether */
  data: z.string().min(1),
  httpHost: listenHost,
  httpPort: port,
  /** Further names that a `Host` header may carry. @default none */
  httpHosts: z.array(headerHost).max(32),
  /** `/livez`, `/readyz`, `/leader` and `/metrics` need no token. @default false */
  openProbes: z.boolean(),
  /** Which reads on a loopback port need the token. @default auto */
  readToken: readTokenSchema,
  /** With `local`, reads need no leader and may be old. @default linearizable */
  consistency: z.enum(['linearizable', 'local']),
  http: httpSchema,
  /** Address the mesh listens on. @default 0.0.0.0 */
  meshHost: listenHost,
  /** @default 4101; 0 takes a free one */
  meshPort: port,
  /**
   * Multiaddrs announced instead of the listening ones (NAT, containers). If `content.port` is set,
   * the content host is announced at them too, with that port. @default none
   */
  announce: z.array(announcedAddress).max(16),
  /** The node does not listen and only dials others. For leechers only. @default false */
  dialOutOnly: z.boolean(),
  /** Where other nodes listen: multiaddrs or host:port. @default none */
  peers: z.array(peerAddress).max(256),
  /**
   * Lets members on one LAN find each other by multicast DNS (UDP 5353), even when all of them have
   * new addresses. Set it on each of them. @default false
   */
  mdns: z.boolean(),
  logLevel: z.enum(['trace', 'debug', 'info', 'warn', 'error', 'silent']),
  /** In an empty folder and without peers: make a new cluster (masters only). @default false */
  startCluster: z.boolean(),
  /**
   * File with the network key, 64 hex digits. While a node has it, the key is not rotated.
   * @default <data>/network.key
   */
  networkKeyFile: z.string().min(1).nullable(),
  /** Order among nodes of one role, 0..999; higher leads. @default 0 */
  rank: range('a whole number', 0, 999),
  /** Whether a worker may lead when no master can. @default true */
  workersMayLead: z.boolean(),
  timing: timingSchema,
  replication: replicationSchema,
  content: contentSchema,
  index: indexSchema,
  mcp: mcpSchema,
  /** The ports for clients of ipfs-cluster's REST API and of kubo's RPC. @default off */
  clusterApi: z.strictObject({ port: optionalPort, proxyPort: optionalPort }),
  /** The port for clients of S3, on a master or worker. 0 takes a free one. @default off */
  s3: z.strictObject({ port: port.nullable().default(null) }),
  gateway: gatewaySchema,
  ipfsNetwork: ipfsNetworkSchema,
  log: logSchema,
  alerts: alertsSchema,
  history: historySchema,
  tracing: tracingSchema,
  update: updateSchema,
  /** The daemons on this machine. @default all off */
  daemons: daemonsSchema,
});
type RawConfig = z.infer<typeof configSchema>;

export interface AgentTiming extends Timing {
  readonly repairGraceMs: number;
}

export type SettingOrigin = 'file' | 'environment' | 'flag';

export interface Config
  extends Readonly<
    Omit<RawConfig, 'timing' | 'replication' | 'content' | 'log' | 'alerts' | 'daemons'>
  > {
  /** By dotted key, where each setting comes from that this node sets itself. */
  readonly origins: Readonly<Record<string, SettingOrigin>>;
  readonly replication: {
    readonly min: number;
    readonly max: number;
    readonly repairBytesPerSecond: number;
    readonly rebalance: boolean;
  };
  readonly alerts: AlertsConfig;
  readonly log: { readonly keepEntries: number; readonly cutEntries: number };
  readonly timing: AgentTiming;
  readonly content: {
    readonly engine: EngineName;
    readonly gateways: readonly string[];
    readonly storeBytesMax: number | null;
    readonly sendBytesPerSecond: number;
    readonly reserveBytes: number;
    readonly scrubPeriodMs: number;
    readonly port: number;
  };
  readonly daemons: DaemonsConfig;
}

const defaultDaemons = { coolDownMs: 300_000, unresponsiveMs: 10_000, checkMs: 1000 } as const;

/** Fills unset values from the preset. The longest election timeout scales with the shortest. */
function completeTiming({ preset = 'lan', ...given }: RawConfig['timing']): AgentTiming {
  const usual = timingPresets[preset];
  const { electionMsMin = usual.electionMsMin } = given;
  const spread = usual.electionMsMax / usual.electionMsMin;
  const electionMsMax = Math.max(usual.electionMsMax, Math.ceil(electionMsMin * spread));
  return { ...usual, electionMsMax, ...given };
}

/** Completes a validated configuration with presets and defaults. */
export function completeConfig(raw: RawConfig, origins: Config['origins']): Config {
  const { content, log } = raw;
  return {
    ...raw,
    origins,
    replication: {
      ...copiesOf(raw.replication, copiesDefault),
      repairBytesPerSecond: raw.replication.repairBytesPerSecond ?? 100 * 1024 * 1024,
      rebalance: raw.replication.rebalance ?? true,
    },
    alerts: completeAlerts(raw.alerts),
    httpHost: bareHost(raw.httpHost),
    timing: completeTiming(raw.timing),
    content: {
      engine: content.engine ?? 'embedded',
      gateways: content.gateways ?? [],
      storeBytesMax: content.storeBytesMax ?? null,
      reserveBytes: content.reserveBytes ?? 268_435_456,
      scrubPeriodMs: content.scrubPeriodMs ?? 604_800_000,
      sendBytesPerSecond: content.sendBytesPerSecond ?? 0,
      port: content.port ?? 0,
    },
    log: { keepEntries: log.keepEntries ?? 10_000, cutEntries: log.cutEntries ?? 20_000 },
    daemons: { ...defaultDaemons, ...raw.daemons },
  };
}

/**
 * Checks the rules that span fields. Each issue is one sentence that names the fields. A role that
 * was not given comes from the certificate, and `role set` may have changed it since the
 * configuration was written, so it causes no issue about `rank` or `dialOutOnly`.
 */
export function crossFieldIssues(config: Config, roleIsGiven: boolean): string[] {
  const issues: string[] = [];
  const { repairGraceMs: _, ...timing } = config.timing;
  for (const issue of validateTiming(timing)) issues.push(`timing: ${issue}`);
  if (roleIsGiven && config.rank > 0 && (config.role === 'leecher' || config.role === 'witness'))
    issues.push(`rank ${config.rank}: a ${config.role} never leads, so a rank has no meaning`);
  if (roleIsGiven && config.dialOutOnly && config.role !== 'leecher')
    issues.push(
      `dialOutOnly: a ${config.role} may vote, and voters must be reachable; only a ` +
        'leecher may run without listening',
    );
  if (config.dialOutOnly && config.announce.length > 0)
    issues.push('dialOutOnly: a node that does not listen has nothing to announce');
  if (config.startCluster && config.peers.length === 0 && config.role !== 'master')
    issues.push(
      'startCluster: without peers it creates a new cluster, which only a master can do; ' +
        `role is ${config.role}. To join a cluster, run 'bellwether token create --role ` +
        `${config.role}' on one of its masters and 'bellwether join TOKEN' here`,
    );
  if (config.httpPort !== 0 && config.httpPort === config.meshPort)
    issues.push(`httpPort and meshPort are both ${config.httpPort}`);
  const { port: gatewayPort } = config.gateway;
  if (gatewayPort && [config.httpPort, config.meshPort].includes(gatewayPort))
    issues.push(`gateway.port ${gatewayPort} is also httpPort or meshPort; it needs its own`);
  if (config.s3.port && [config.httpPort, config.meshPort, gatewayPort].includes(config.s3.port))
    issues.push(`s3.port ${config.s3.port} is also another port of this node; it needs its own`);
  if (config.ipfsNetwork.announce && !config.gateway.url?.startsWith('https:'))
    issues.push(
      'ipfsNetwork.announce: gateway.url must be the https URL from which IPFS nodes can fetch; ' +
        `it is ${config.gateway.url ?? 'not set'}`,
    );
  const { min, max } = config.replication;
  if (min > max) issues.push(`replication.min ${min} is above replication.max ${max}`);
  issues.push(...indexIssues(config.index), ...alertsIssues(config.alerts));
  issues.push(...engineIssues(config.content.engine, config.daemons));
  for (const type of daemonTypes) {
    const options = config.daemons[type];
    if (options !== undefined) issues.push(...daemonIssues(type, options));
    for (const peer of options?.follow?.bootstrapPeers ?? []) {
      const problem = peer.startsWith('/') ? multiaddrProblem(peer) : null;
      if (problem !== null)
        issues.push(`daemons.${type}.follow.bootstrapPeers: ${problem}; got "${peer}"`);
    }
  }
  return issues;
}
