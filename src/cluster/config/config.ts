/**
 * Loads the configuration: defaults, then the YAML file, then BELLWETHER_* variables, then flags.
 * Without a file, the engine and the `daemons` section are those of the last start.
 * All validation issues are reported together, each with its field and its source. No value is
 * clamped or guessed. The result is frozen.
 */

import { existsSync, readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join, resolve } from 'node:path';
import { legacyHookDecode } from '@exodus/bytes/encoding-lite.js';
import { z } from 'zod';
import { AgentError } from '#base/error.ts';
import { expecting } from '#base/expected-value.ts';
import { expandHome, homeFolder } from '#base/system/home.ts';
import { readStored } from '#base/system/stored-file.ts';
import { systemReason } from '#base/system-reason.ts';
import { anyHost } from '#base/tcp-address.ts';
import { daemonTypes } from '#base/wire/enums.ts';
import { certificateFile } from '../datadir/file-names.ts';
import { withRemedy } from '../datadir/remedies.ts';
import {
  asTyped,
  type Given,
  isSection,
  isServiceLink,
  leavesOf,
  listOf,
  passwordHint,
  unitHint,
} from './as-typed.ts';
import { type DaemonsRecord, daemonsRecordFile, readDaemonsRecord } from './daemons-record.ts';
import { withEngine } from './engine.ts';
import { masked } from './masked.ts';
import { collectorIn } from './otel-variables.ts';
import {
  rememberedDomain,
  rememberedGatewayHost,
  rememberedPorts,
  rememberedTags,
} from './remembered-flags.ts';
import {
  type Config,
  completeConfig,
  configSchema,
  crossFieldIssues,
  type SettingOrigin,
} from './schema.ts';
import { type AgentStart, type Inheritance, startOf } from './start.ts';
import { sourceInEnv, type UpdateConfig } from './update-schema.ts';
import { parseConfigYaml } from './yaml.ts';

export type { Config } from './schema.ts';

export interface ConfigSources {
  readonly file: string | null;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** camelCase names of the command line's options, only those that were given. */
  readonly flags: Readonly<Record<string, unknown>>;
  /** Defaults for what no other source sets; null: use the data folder's certificate. */
  readonly certified?: (data: string) => Readonly<Record<string, unknown>> | null;
}

/** Describes the schema's input, as a user writes it, and not its output. */
const writtenSchema = (): z.core.JSONSchema.BaseSchema =>
  z.toJSONSchema(configSchema, { io: 'input', unrepresentable: 'any' });

const variableOf = (field: string): string =>
  `BELLWETHER_${field.replace(/[A-Z]/g, (letter) => `_${letter}`).toUpperCase()}`;

/** Converts a host name to a valid node name. */
function nodeNameOf(host: string): string {
  return host
    .toLowerCase()
    .replace(/[^a-z0-9.-]/g, '-')
    .slice(0, 63);
}

/** The claims of a data folder's certificate, unverified. The agent verifies them at start. */
const peeked = z.object({ name: z.string(), role: z.string(), zone: z.string() });

/** Role, name and zone default to those in the certificate. */
function certifiedDefaults(data: string): Record<string, unknown> {
  const file = join(data, certificateFile);
  const text = readStored(file);
  // Only a certified node has a log.
  if (text === null && existsSync(join(data, 'log')))
    throw new AgentError('damaged', `${file} is missing`);
  if (text === null) return {};
  const [, payload = ''] = text.split('.');
  try {
    const claims = peeked.parse(JSON.parse(Buffer.from(payload, 'base64url').toString('utf8')));
    return { nodeId: claims.name, role: claims.role, zone: claims.zone };
  } catch (cause) {
    throw new AgentError('damaged', `${file} holds no certificate`, { cause });
  }
}

function defaults(): Record<string, unknown> {
  return {
    nodeId: nodeNameOf(hostname()),
    zone: 'default',
    tags: {},
    httpHost: '127.0.0.1',
    httpPort: 9099,
    httpHosts: [],
    openProbes: false,
    readToken: 'content',
    consistency: 'linearizable',
    http: {},
    meshHost: anyHost,
    meshPort: 4101,
    announce: [],
    dialOutOnly: false,
    peers: [],
    mdns: false,
    logLevel: 'info',
    startCluster: false,
    networkKeyFile: null,
    rank: 0,
    workersMayLead: true,
    timing: {},
    replication: {},
    content: {},
    index: {},
    mcp: {},
    clusterApi: {},
    s3: {},
    gateway: {},
    ipfsNetwork: {},
    log: {},
    alerts: {},
    history: {},
    tracing: {},
    update: {},
    daemons: {},
  };
}

function readFile(file: string, issues: string[]): Given {
  const none = { value: {}, source: {} };
  let bytes: Buffer;
  try {
    bytes = readFileSync(file);
  } catch (cause) {
    issues.push(`config file ${file} can't be read: ${systemReason(cause)}`);
    return none;
  }
  try {
    // Another encoding does no harm in a comment.
    const given = parseConfigYaml(legacyHookDecode(bytes));
    if (/\ufffd|\\u0000/.test(JSON.stringify(given.value)))
      issues.push(`config file ${file} is not UTF-8; save it in that encoding`);
    else if (isSection(given.value)) return given;
    else if (given.value !== null)
      issues.push(`config file ${file}: must be a mapping of names to values`);
  } catch (cause) {
    issues.push(`config file ${file} is not YAML: ${(cause as Error).message.split('\n')[0]}`);
  }
  return none;
}

const gotCharactersMax = 80;

/** The keys that the section at this path may have. */
function namesAt(path: readonly PropertyKey[]): string {
  let section = writtenSchema();
  for (const key of path) {
    const inner = typeof key === 'number' ? section.items : section.properties?.[String(key)];
    // A section that may be null is the first of two alternatives.
    section = isSection(inner) ? (inner.anyOf?.[0] ?? inner) : {};
  }
  return Object.keys(section.properties ?? {}).join(', ');
}

function issueText(issue: z.core.$ZodIssue, origin: ReadonlyMap<string, string>): string {
  const describe = (path: readonly PropertyKey[], what: string): string => {
    const from = origin.get(String(path[0]));
    return `${path.join('.')}${from === undefined ? '' : ` (${from})`}: ${what}`;
  };
  if (issue.code === 'unrecognized_keys') {
    const what = `no such setting; there are ${namesAt(issue.path)}`;
    return issue.keys.map((key) => describe([...issue.path, key], what)).join('\n  ');
  }
  const got = JSON.stringify(masked(issue.path.join('.'), issue.input))?.slice(0, gotCharactersMax);
  const wanted = issue.message + unitHint(String(issue.path.at(-1))) + passwordHint(issue.input);
  return describe(issue.path, `${wanted}${got === undefined ? '' : `; got ${got}`}`);
}

function freeze<T>(value: T): T {
  if (typeof value === 'object' && value !== null) {
    for (const inner of Object.values(value)) freeze(inner);
    Object.freeze(value);
  }
  return value;
}

/** `--start-daemon` makes the named daemons managed, whatever the file sets. */
function withManaged(daemons: unknown, types: readonly string[], issues: string[]): unknown {
  for (const type of types)
    if (!daemonTypes.some((known) => known === type))
      issues.push(`--start-daemon: got '${type}'. It takes ${daemonTypes.join(', ')}`);
  if (typeof daemons !== 'object' || issues.length > 0) return daemons;
  const section: Record<string, unknown> = { ...daemons };
  for (const type of types)
    section[type] = { ...(section[type] as Record<string, unknown> | null), mode: 'managed' };
  return section;
}

function defaultData(env: ConfigSources['env']): string {
  const home = homeFolder(env);
  if (home !== null) return join(home, '.bellwether');
  throw new AgentError(
    'bad-request',
    'this user has no home folder for ~/.bellwether; name a data folder with --data',
  );
}

interface Merged {
  readonly values: Record<string, unknown>;
  /** The source of each field that was set explicitly. */
  readonly origin: ReadonlyMap<string, string>;
  readonly origins: Config['origins'];
  readonly issues: string[];
  readonly inheritance: Inheritance;
}

function lastRecord(data: string): DaemonsRecord | null {
  try {
    return readDaemonsRecord(data);
  } catch (thrown) {
    throw withRemedy(thrown, data);
  }
}

const fromFlags = 'on the command line';

/** `from` is the source as messages name it: `in FILE`, a variable, or `fromFlags`. */
function originOf(from: string): SettingOrigin {
  if (from === fromFlags) return 'flag';
  return from.startsWith('in ') ? 'file' : 'environment';
}

function merge({ file, env, flags, certified }: ConfigSources): Merged {
  const issues: string[] = [];
  const origin = new Map<string, string>();
  const origins: Record<string, SettingOrigin> = {};
  const values = defaults();
  const schema = writtenSchema();
  const expand = (path: string): string => expandHome(path, env);
  /** A section replaces the earlier one, unless it `adds` to it. */
  const take = (given: Given, from: string, adds = false): void => {
    for (const [key, value] of Object.entries(asTyped(schema, '', given, expand) as object)) {
      if (value === null || value === undefined) continue;
      values[key] = adds ? { ...(values[key] as object), ...value } : value;
      origin.set(key, from);
      for (const [leaf] of leavesOf({ [key]: value })) origins[leaf] = originOf(from);
    }
  };
  if (file !== null) take(readFile(expand(file), issues), `in ${file}`);
  for (const [field, inner] of Object.entries(schema.properties ?? {})) {
    // An environment file with Windows line endings leaves a carriage return in each value.
    const text = env[variableOf(field)]?.replace(/[\r\n]+$/, '');
    const type = typeof inner === 'object' ? inner.type : undefined;
    if (!text || type === 'object' || (type === 'integer' && isServiceLink(text))) continue;
    take({ value: { [field]: text }, source: {} }, variableOf(field));
  }
  /** Sets one key of a section, and keeps its other keys. */
  const takeIn = (section: string, key: string, value: unknown, from: string): void => {
    if (!isSection(values[section]) || value === undefined || value === '') return;
    take({ value: { [section]: { [key]: value } }, source: {} }, from, true);
  };
  const collector = collectorIn(env);
  if (collector !== null) takeIn('tracing', 'endpoint', collector.url, collector.variable);
  for (const section of [
    'index',
    'mcp',
    'clusterApi',
    's3',
    'gateway',
    'tracing',
    'update',
  ] as const)
    for (const key of Object.keys(configSchema.shape[section].shape)) {
      const variable = variableOf(`${section}_${key}`);
      const text = env[variable]?.trimEnd() ?? '';
      if (key !== 'port' || !isServiceLink(text)) takeIn(section, key, text, variable);
    }
  for (const key of ['certFile', 'keyFile']) {
    const variable = variableOf(`http_tls_${key}`);
    const file = env[variable]?.trimEnd();
    const { tls = {} } = isSection(values.http) ? values.http : {};
    if (file) takeIn('http', 'tls', { ...(tls as object), [key]: file }, variable);
  }
  const source = sourceInEnv(env, (values.update as UpdateConfig).source);
  takeIn('update', 'source', source, 'BELLWETHER_UPDATE_SOURCE_*');
  const { startDaemon, mcpPort, gatewayPort, gatewayDomain, s3Port, engine, tag, ...named } = flags;
  const takeTags = (terms: readonly string[], from: string): void => {
    for (const term of terms) {
      const [key = '', ...value] = term.split('=');
      if (value.join('') === '') issues.push(`tags (${from}): must be KEY=VALUE; got '${term}'`);
      else takeIn('tags', key, value.join('='), from);
    }
  };
  takeTags(listOf(env.BELLWETHER_TAGS ?? ''), 'BELLWETHER_TAGS');
  takeTags(listOf(String(tag ?? '')), fromFlags);
  take({ value: named, source: {} }, fromFlags);
  takeIn('mcp', 'port', mcpPort, fromFlags);
  takeIn('gateway', 'port', gatewayPort === 'none' ? null : gatewayPort, fromFlags);
  takeIn('gateway', 'domain', gatewayDomain, fromFlags);
  takeIn('s3', 'port', s3Port === 'none' ? null : s3Port, fromFlags);
  values.data ??= defaultData(env);
  const { data } = values;
  const last = typeof data === 'string' ? lastRecord(data) : null;
  if (file === null && last !== null) {
    const from = `in ${daemonsRecordFile(String(data))}`;
    take({ value: { daemons: last.daemons }, source: {} }, from);
    values.content = { ...(values.content as object), engine: last.engine };
  }
  const inheritance = { last, hasFile: file !== null, section: values.daemons };
  const merged = { values, origin, origins, issues, inheritance };
  if (startDaemon !== undefined) {
    const types = listOf(startDaemon === true ? 'ipfs' : String(startDaemon));
    values.daemons = withManaged(values.daemons, types, issues);
    for (const type of types) origins[`daemons.${type}.mode`] = 'flag';
  }
  if (engine !== undefined) origins['content.engine'] = 'flag';
  // Any other value is reported with the remaining validation issues.
  if (typeof data !== 'string') return merged;
  try {
    Object.assign(values, withEngine(values, data, engine));
    const {
      mcpPort: lastMcpPort,
      gatewayPort: lastGatewayPort,
      s3Port: lastS3Port,
      ...lastPorts
    } = rememberedPorts(data);
    const unset = Object.entries(lastPorts).filter(([field]) => !origin.has(field));
    take({ value: Object.fromEntries(unset), source: {} }, fromFlags);
    if (origins['mcp.port'] === undefined) takeIn('mcp', 'port', lastMcpPort, fromFlags);
    if (origins['gateway.port'] === undefined)
      takeIn('gateway', 'port', lastGatewayPort, fromFlags);
    if (origins['gateway.host'] === undefined && origins['gateway.port'] === 'flag')
      takeIn('gateway', 'host', rememberedGatewayHost(data), fromFlags);
    if (origins['s3.port'] === undefined) takeIn('s3', 'port', lastS3Port, fromFlags);
    if (origins['gateway.domain'] === undefined && gatewayDomain === undefined)
      takeIn('gateway', 'domain', rememberedDomain(data), fromFlags);
    const hasTags = tag !== undefined || Object.keys(values.tags ?? {}).length > 0;
    if (!hasTags) takeTags(rememberedTags(data), fromFlags);
    const granted = certified?.(data) ?? null;
    for (const [field, value] of Object.entries(granted ?? certifiedDefaults(data)))
      if (!origin.has(field)) values[field] = value;
    if (granted !== null && !origin.has('role')) origin.set('role', 'in the token');
  } catch (thrown) {
    throw withRemedy(thrown, data);
  }
  return merged;
}

/** The error for a data folder without a certificate. */
export function uncertified(path: string): AgentError {
  return new AgentError(
    'role-not-certified',
    `${path} holds no certificate. To join a cluster, run 'bellwether token create ` +
      "--role ROLE' on one of its masters and 'bellwether join TOKEN' here; to create a " +
      "new cluster, run 'bellwether init', or agent --role master --start-cluster in an " +
      'empty folder',
  );
}

function validate({ values, origin, origins, issues, inheritance }: Merged): AgentStart {
  const parsed = configSchema.safeParse(values, { reportInput: true, error: expecting('must be') });
  if (!parsed.success) issues.push(...parsed.error.issues.map((issue) => issueText(issue, origin)));
  // The only issue is that neither the user nor a certificate gives a role.
  const isBare = values.role === undefined && values.startCluster === false;
  if (isBare && issues.length === 1) throw uncertified(resolve(String(values.data)));
  const config = parsed.success ? completeConfig(parsed.data, origins) : null;
  if (config !== null) issues.push(...crossFieldIssues(config, origin.has('role')));
  if (config === null || issues.length > 0)
    throw new AgentError('bad-request', `configuration:\n  ${issues.join('\n  ')}`);
  return freeze(startOf({ ...config, data: resolve(config.data) }, inheritance));
}

/** Loads an agent's configuration. Throws `bad-request` with a list of all validation issues. */
export const loadStart = (sources: ConfigSources): AgentStart => validate(merge(sources));

export const loadConfig = (sources: ConfigSources): Config => loadStart(sources).config;

/** Loads only the section `update`; the others may depend on the agent's flags. */
export function loadUpdateConfig(sources: ConfigSources): UpdateConfig {
  const { values, origin, issues } = merge(sources);
  const how = { reportInput: true, error: expecting('must be') };
  const parsed = configSchema.pick({ update: true }).safeParse({ update: values.update }, how);
  if (parsed.success && issues.length === 0) return parsed.data.update;
  issues.push(...(parsed.error?.issues ?? []).map((issue) => issueText(issue, origin)));
  throw new AgentError('bad-request', `configuration:\n  ${issues.join('\n  ')}`);
}

/** Like `loadConfig`, for a machine that may not have joined yet; its role is then null. */
export function checkConfig(
  sources: ConfigSources,
): Omit<Config, 'role' | 'origins'> & { readonly role: Config['role'] | null } {
  const merged = merge(sources);
  const hasRole = merged.values.role !== undefined;
  const values = hasRole ? merged.values : { ...merged.values, role: 'master' };
  const { origins: _, ...config } = validate({ ...merged, values }).config;
  return hasRole ? config : { ...config, role: null };
}
