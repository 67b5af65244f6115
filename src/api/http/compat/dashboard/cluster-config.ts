/**
 * Reads, changes and creates the `service.json` of the ipfs-cluster daemons. Reads hide secrets,
 * and a change keeps a copy of the old file. The agent reapplies its own settings (secret, peers,
 * ports) at every start.
 */
import { rename } from 'node:fs/promises';
import { join } from 'node:path';
import { AgentError } from '#base/error.ts';
import { hideCredentials } from '#base/secrets.ts';
import { copyDurably, writeDurably } from '#base/system/durable-file.ts';
import { readIfThere } from '#base/system/read-file.ts';
import { runExecutable } from '#base/system/run.ts';
import type { DaemonView } from '#daemons/api.ts';
import { federationName } from '#daemons/cluster/federation.ts';
import { writeSource } from '#daemons/cluster/follow-source.ts';
import { makeFollowHome, makeServiceHome } from '#daemons/cluster/home.ts';
import { isTooDeep } from '../../server/json-body.ts';

const initMsMax = 30_000;

export type Json = Record<string, unknown>;

const isObject = (value: unknown): value is Json =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

const secretNames = /secret|private_key|password|basic_auth_credentials|token|api_key/i;

/** A copy of the value without its secrets. */
export function withoutSecrets(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withoutSecrets);
  if (typeof value === 'string') return hideCredentials(value);
  if (!isObject(value)) return value;
  return Object.fromEntries(
    Object.entries(value)
      .filter(([name]) => !secretNames.test(name))
      .map(([name, inner]) => [name, withoutSecrets(inner)]),
  );
}

async function jsonIn(path: string): Promise<Json | null> {
  const text = await readIfThere(path);
  if (text === null) return null;
  try {
    const value: unknown = isTooDeep(text) ? null : JSON.parse(text);
    if (isObject(value)) return value;
  } catch (thrown) {
    if (!(thrown instanceof SyntaxError)) throw thrown;
  }
  throw new AgentError('damaged', `${path} holds no JSON object that can be read`);
}

/** Which cluster a follower of this node follows, and where it reads its configuration from. */
export interface FollowSource {
  readonly clusterName: string;
  readonly url: string;
}

/** The service keeps its files in its folder, a follower one folder below, named by its cluster. */
function homeOf(view: DaemonView, { clusterName }: FollowSource): string {
  const { folder, type, mode } = view;
  if (mode === 'external')
    throw new AgentError('conflict', `${type} is external: its settings are not this node's`);
  if (folder === null) throw new AgentError('not-found', `${type} is not configured on this node`);
  return type === 'ipfs_cluster_service' ? folder : join(folder, clusterName);
}

const parts = (service: Json | null, identity: Json | null) => ({
  service_config: service === null ? null : (withoutSecrets(service) as Json),
  identity_config: identity === null ? null : (withoutSecrets(identity) as Json),
});

export async function readConfig(view: DaemonView, source: FollowSource) {
  const home = homeOf(view, source);
  const service = await jsonIn(join(home, 'service.json'));
  const identity = await jsonIn(join(home, 'identity.json'));
  const exists = service !== null;
  return {
    success: exists,
    config_exists: exists,
    ...parts(service, identity),
    errors: exists ? [] : [`there is no service.json in ${home}; starting the daemon makes it`],
  };
}

/** Deep merge that refuses what doesn't fit: a section becomes no number, a number no text. */
function merged(before: Json, change: Json, at: string): Json {
  const after = { ...before };
  for (const [name, value] of Object.entries(change)) {
    const path = at === '' ? name : `${at}.${name}`;
    const old = before[name];
    if (secretNames.test(name))
      throw new AgentError('bad-request', `body.${path}: secrets are not changed here`);
    if (at === '' && old === undefined)
      throw new AgentError(
        'bad-request',
        `body.${path}: no such section; it takes ${Object.keys(before).join(', ')}`,
      );
    if (isObject(old) && isObject(value)) after[name] = merged(old, value, path);
    else if (old !== undefined && old !== null && typeof old !== typeof value)
      throw new AgentError(
        'bad-request',
        `body.${path}: got ${JSON.stringify(value)}. It takes a ${typeof old}`,
      );
    else if (isObject(old) || (Array.isArray(old) !== Array.isArray(value) && old !== undefined))
      throw new AgentError('bad-request', `body.${path}: it takes what is there now in its shape`);
    else after[name] = value;
  }
  return after;
}

export async function updateConfig(view: DaemonView, source: FollowSource, change: Json) {
  const home = homeOf(view, source);
  const path = join(home, 'service.json');
  const before = await jsonIn(path);
  if (before === null) throw new AgentError('not-found', `there is no ${path} yet`);
  const after = merged(before, change, '');
  await copyDurably(path, `${path}.before-${Date.now()}`);
  await writeDurably(path, `${JSON.stringify(after, null, 2)}\n`);
  return {
    success: true,
    config_updated: true,
    updated_config: withoutSecrets(after) as Json,
    restart_required: view.pid !== null,
    errors: [],
  };
}

export interface CreateOptions {
  readonly overwrite: boolean;
  readonly clusterName: string | undefined;
  readonly bootstrapPeer: string | undefined;
}

/** Lists the requested options that were ignored because the agent sets them. */
function notTaken(view: DaemonView, source: FollowSource, options: CreateOptions): string[] {
  const { clusterName, bootstrapPeer } = options;
  const follows = view.type === 'ipfs_cluster_follow';
  const named = follows ? source.clusterName : federationName;
  const where = follows ? 'daemons.ipfs_cluster_follow.follow' : 'the cluster that the agents run';
  return [
    ...(clusterName === undefined || clusterName === named
      ? []
      : [`cluster_name: got '${clusterName}'; it is '${named}', by ${where}`]),
    ...(bootstrapPeer === undefined
      ? []
      : [`bootstrap_peer: not taken; at every start the peers come from ${where}`]),
  ];
}

/** Makes the settings by the daemon's own init; an identity that is there is kept. */
async function initialise(view: DaemonView, home: string, source: FollowSource): Promise<void> {
  const { binary } = view;
  if (binary === null) throw new AgentError('not-found', `${view.title} is not on this machine`);
  const init = (args: readonly string[], env: Readonly<Record<string, string>>) =>
    runExecutable(binary, args, { env, timeoutMs: initMsMax });
  if (view.type === 'ipfs_cluster_service') return makeServiceHome(home, init);
  await makeFollowHome(home, init);
  await writeSource(home, source.url);
}

export async function createConfig(view: DaemonView, source: FollowSource, options: CreateOptions) {
  const home = homeOf(view, source);
  if (view.pid !== null)
    throw new AgentError(
      'conflict',
      `${view.title} runs: stop it before its settings are made anew`,
    );
  const path = join(home, 'service.json');
  const before = await jsonIn(path);
  if (before !== null && !options.overwrite)
    throw new AgentError('conflict', `overwrite: ${path} is there already; true makes it anew`);
  const identityBefore = await jsonIn(join(home, 'identity.json'));
  if (before !== null) await rename(path, `${path}.before-${Date.now()}`);
  await initialise(view, home, source);
  const service = await jsonIn(path);
  const identity = await jsonIn(join(home, 'identity.json'));
  const made = service !== null;
  return {
    success: made,
    config_created: made,
    identity_created: identityBefore === null && identity !== null,
    ...parts(service, identity),
    errors: [...(made ? [] : ['init made no service.json']), ...notTaken(view, source, options)],
  };
}
