/**
 * Loads the configuration: defaults, then the YAML file, then BELLWETHER_* variables, then flags.
 * All validation issues are reported together, each with its field and its source. No value is
 * adjusted silently. The result is frozen.
 */
import { readFileSync } from 'node:fs';
import { homedir, hostname } from 'node:os';
import { join, resolve } from 'node:path';
import { z } from 'zod';
import { AgentError } from '../../base/error.ts';
import { daemonTypes } from '../../daemons/api.ts';
import { readStored } from '../../system/stored-file.ts';
import { certificateFile } from '../datadir/file-names.ts';
import { type Config, completeConfig, configSchema, crossFieldIssues } from './schema.ts';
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

type Kind = 'text' | 'number' | 'flag' | 'list';

/** How a text from the environment or a flag becomes a value. */
const fields: Readonly<Record<string, Kind>> = {
  role: 'text',
  nodeId: 'text',
  zone: 'text',
  data: 'text',
  httpHost: 'text',
  httpPort: 'number',
  httpHosts: 'list',
  openProbes: 'flag',
  meshHost: 'text',
  meshPort: 'number',
  announce: 'list',
  dialOutOnly: 'flag',
  peers: 'list',
  mdns: 'flag',
  logLevel: 'text',
  startCluster: 'flag',
  networkKeyFile: 'text',
  rank: 'number',
  workersMayLead: 'flag',
};

const variableOf = (field: string): string =>
  `BELLWETHER_${field.replace(/[A-Z]/g, (letter) => `_${letter}`).toUpperCase()}`;

/**
 * Kubernetes sets `NAME_PORT=tcp://IP:PORT` in a pod for every service. The variable of a service
 * called bellwether-http is not this agent's port.
 */
const isServiceLink = (text: string): boolean => /^(tcp|udp|sctp):\/\//.test(text);

/** Converts a string to `kind`. One that doesn't fit stays a string, for the schema to report. */
function typedValue(kind: Kind, given: unknown): unknown {
  if (typeof given !== 'string') return given;
  const text = given.trim();
  if (kind === 'number') return /^-?\d+$/.test(text) ? Number(text) : given;
  if (kind === 'flag') return text === 'true' || text === '1' || (text !== 'false' && given);
  if (kind === 'list')
    return text
      .split(',')
      .map((part) => part.trim())
      .filter((part) => part !== '');
  return given;
}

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
    data: join(homedir(), '.bellwether'),
    httpHost: '127.0.0.1',
    httpPort: 9099,
    httpHosts: [],
    openProbes: false,
    meshHost: '0.0.0.0',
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
    content: {},
    log: {},
    daemons: {},
  };
}

function readFile(file: string, issues: string[]): Record<string, unknown> {
  let text: string;
  try {
    text = readFileSync(file, 'utf8');
  } catch (cause) {
    issues.push(`config file ${file} can't be read: ${(cause as Error).message}`);
    return {};
  }
  try {
    const value = parseConfigYaml(text);
    if (value === null) return {};
    if (typeof value === 'object' && !Array.isArray(value)) return value as Record<string, unknown>;
    issues.push(`config file ${file}: must be a mapping of names to values`);
  } catch (cause) {
    issues.push(`config file ${file} is not YAML: ${(cause as Error).message.split('\n')[0]}`);
  }
  return {};
}

const gotCharactersMax = 80;

/** Describes the schema's input, as a user writes it, and not its output. */
const asWritten = { io: 'input', unrepresentable: 'any' } as const;

/** The keys that the section at this path may have. */
function namesAt(path: readonly PropertyKey[]): string {
  let section: z.core.JSONSchema.BaseSchema = z.toJSONSchema(configSchema, asWritten);
  for (const key of path) {
    const inner = section.properties?.[String(key)];
    section = typeof inner === 'object' ? inner : {};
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
  const got = JSON.stringify(issue.input)?.slice(0, gotCharactersMax);
  return describe(issue.path, `${issue.message}${got === undefined ? '' : `; got ${got}`}`);
}

function freeze<T>(value: T): T {
  if (typeof value === 'object' && value !== null) {
    for (const inner of Object.values(value)) freeze(inner);
    Object.freeze(value);
  }
  return value;
}

/** `--start-daemon` makes the named daemons managed, whatever the file sets. */
function withManaged(daemons: unknown, named: unknown, issues: string[]): unknown {
  const types = typedValue('list', named === true ? 'ipfs' : named) as readonly string[];
  for (const type of types)
    if (!daemonTypes.some((known) => known === type))
      issues.push(`--start-daemon: got '${type}'. It takes ${daemonTypes.join(', ')}`);
  if (typeof daemons !== 'object' || issues.length > 0) return daemons;
  const section: Record<string, unknown> = { ...daemons };
  for (const type of types)
    section[type] = { ...(section[type] as Record<string, unknown> | null), mode: 'managed' };
  return section;
}

/** Expands `~/` where no shell has: in a file, in a variable, or after `--data=`. */
const fromHome = (path: unknown): unknown =>
  typeof path === 'string' ? path.replace(/^~(?=\/|$)/, homedir()) : path;

interface Merged {
  readonly values: Record<string, unknown>;
  /** The source of each field that was set explicitly. */
  readonly origin: ReadonlyMap<string, string>;
  readonly issues: string[];
}

function merge(sources: ConfigSources): Merged {
  const issues: string[] = [];
  const origin = new Map<string, string>();
  const values = defaults();
  if (sources.file !== null)
    for (const [key, value] of Object.entries(readFile(sources.file, issues))) {
      // A section whose lines are all comments.
      if (value === null) continue;
      values[key] = value;
      origin.set(key, `in ${sources.file}`);
    }
  for (const [field, kind] of Object.entries(fields)) {
    const text = sources.env[variableOf(field)];
    if (text === undefined || text === '') continue;
    if (kind === 'number' && isServiceLink(text)) continue;
    values[field] = typedValue(kind, text);
    origin.set(field, variableOf(field));
  }
  for (const [field, value] of Object.entries(sources.flags)) {
    if (value === undefined) continue;
    if (field === 'startDaemon') {
      values.daemons = withManaged(values.daemons, value, issues);
      continue;
    }
    const kind = fields[field];
    values[field] = kind === undefined ? value : typedValue(kind, value);
    origin.set(field, 'on the command line');
  }
  values.data = fromHome(values.data);
  // Any other value is reported with the remaining validation issues.
  if (typeof values.data !== 'string') return { values, origin, issues };
  const granted = sources.certified?.(values.data) ?? null;
  for (const [field, value] of Object.entries(granted ?? certifiedDefaults(values.data)))
    if (!origin.has(field)) values[field] = value;
  if (granted !== null && !origin.has('role')) origin.set('role', 'in the token');
  return { values, origin, issues };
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

/** Loads an agent's configuration. Throws `bad-request` with a list of all validation issues. */
export function loadConfig(sources: ConfigSources): Config {
  const { values, origin, issues } = merge(sources);
  const parsed = configSchema.safeParse(values, { reportInput: true });
  if (!parsed.success) issues.push(...parsed.error.issues.map((issue) => issueText(issue, origin)));
  // The only issue is that neither the user nor a certificate gives a role.
  const isBare = values.role === undefined && values.startCluster === false;
  if (isBare && issues.length === 1) throw uncertified(resolve(String(values.data)));
  const config = parsed.success ? completeConfig(parsed.data) : null;
  if (config !== null) issues.push(...crossFieldIssues(config, origin.has('role')));
  if (config === null || issues.length > 0)
    throw new AgentError('bad-request', `configuration:\n  ${issues.join('\n  ')}`);
  return freeze({ ...config, data: resolve(config.data) });
}
