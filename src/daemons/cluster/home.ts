/**
 * Manages the folder of an ipfs-cluster daemon: its creation, its identity, and the socket that a
 * killed daemon leaves behind. Settings are passed by environment, so no file is overwritten.
 */
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { createConnection } from 'node:net';
import { basename, dirname, join } from 'node:path';
import { z } from 'zod';
import { freeBytesOf } from '#base/system/disk-space.ts';
import { writeDurably } from '#base/system/durable-file.ts';
import { tcpAddress } from '#base/tcp-address.ts';
import { type DaemonContext, type Exit, outdated } from '../api.ts';
import { managedEndpoint } from '../authorization.ts';
import { CauseError } from '../cause.ts';
import type { Endpoint } from '../daemon-client.ts';
import { withheldNotes } from '../environment.ts';
import { firstUrl, socketOf } from '../listen-address.ts';
import { credentialsFileIn, ensureCredentials } from '../private-access.ts';
import { madeByAgent, makeHome } from '../repo-init.ts';
import { roomBytesMin } from '../start-conditions.ts';
import type { Cause } from '../supervise/api.ts';
import { sourceToCome } from './follow-source.ts';
import { unknownSettings } from './known-settings.ts';

const identitySchema = z.looseObject({ id: z.string().min(1).max(128) });
const socketMsMax = 1000;

/** The name under which a cluster daemon takes the address of its kubo. */
export const kuboSetting = 'CLUSTER_IPFSHTTP_NODEMULTIADDRESS';

export const loopback = (port: number): string => `/ip4/127.0.0.1/tcp/${port}`;

/** The peer id of the daemon in this folder; null before its `init`. */
export function identityIn(folder: string): string | null {
  const file = join(folder, 'identity.json');
  if (!existsSync(file)) return null;
  try {
    return identitySchema.parse(JSON.parse(readFileSync(file, 'utf8'))).id;
  } catch (cause) {
    throw new CauseError('bad-config', `${file} is not a valid ipfs-cluster identity`, { cause });
  }
}

const section = z.record(z.string(), z.unknown()).nullish();
const factorsSchema = z.object({ min: z.int(), max: z.int() });
const serviceSchema = z.looseObject({
  cluster: section,
  consensus: section,
  api: z.looseObject({ restapi: section, pinsvcapi: section }).nullish(),
});

/** What a folder's `service.json` says about consensus, factors and the API; null: it has none. */
export function readServiceFile(folder: string) {
  const file = join(folder, 'service.json');
  if (!existsSync(file)) return null;
  try {
    const { cluster, consensus, api } = serviceSchema.parse(JSON.parse(readFileSync(file, 'utf8')));
    const rest = api?.restapi ?? {};
    const url = firstUrl(rest.http_listen_multiaddress);
    const { replication_factor_min: min, replication_factor_max: max } = cluster ?? {};
    return {
      factors: factorsSchema.safeParse({ min, max }).data,
      isRaft: consensus?.raft != null,
      needsPassword: rest.basic_auth_credentials != null,
      pinningNeedsPassword: api?.pinsvcapi?.basic_auth_credentials != null,
      url: url !== null && rest.ssl_cert_file ? url.replace('http:', 'https:') : url,
    };
  } catch (cause) {
    throw new CauseError('bad-config', `${file} is not a readable ipfs-cluster configuration`, {
      cause,
    });
  }
}

/** Runs the program of the daemon to its end. */
type Run = (args: readonly string[], env: Readonly<Record<string, string>>) => Promise<unknown>;

const needs = ['identity.json', 'service.json'];

export const isNewHome = (folder: string): boolean =>
  !needs.some((name) => existsSync(join(folder, name)));

/** Marks a new folder as the agent's. Completing a user's folder does not. */
const makeMarkedHome = (folder: string, init: (draft: string) => Promise<unknown>): Promise<void> =>
  makeHome(folder, {
    needs,
    init: async (draft) => {
      await init(draft);
      if (isNewHome(folder))
        await writeDurably(join(draft, madeByAgent), 'The agent made this folder.\n');
    },
  });

export const makeServiceHome = (folder: string, run: Run): Promise<void> =>
  makeMarkedHome(folder, (draft) =>
    run(['init', '--consensus', 'crdt'], { IPFS_CLUSTER_PATH: draft }),
  );

/** A follower's folder is named after its cluster and starts with a placeholder source URL. */
export const makeFollowHome = (folder: string, run: Run): Promise<void> =>
  makeMarkedHome(folder, (draft) =>
    run(['--config', dirname(draft), basename(draft), 'init', sourceToCome], {}),
  );

/** On a full disk, the datastore may retry its recovery for ever, which looks like a long start. */
export async function checkRoom(folder: string): Promise<void> {
  if ((await freeBytesOf(folder).catch(() => roomBytesMin)) < roomBytesMin)
    throw new CauseError('disk-full', `the disk of ${folder} is full`);
}

/** Multiaddr of the kubo that a cluster daemon works with. */
export function kuboMultiaddr({ endpointOf }: DaemonContext): string {
  const kubo = endpointOf('ipfs');
  if (kubo === null) throw new CauseError('bad-config', 'ipfs-cluster needs kubo: daemons.ipfs');
  const socket = socketOf(kubo.url);
  if (socket !== null && kubo.authorization === null) return `/unix${socket}`;
  const { hostname, port, protocol } = new URL(kubo.url);
  if (protocol !== 'http:' || kubo.authorization !== null)
    throw new CauseError(
      'bad-config',
      `ipfs-cluster reaches kubo by plain HTTP without a password; daemons.ipfs is at ${kubo.url}`,
    );
  return tcpAddress(hostname, port || 80);
}

/**
 * Returns the problems between a cluster daemon and its kubo. The daemon keeps the kubo address
 * that it started with. If kubo has moved, that address is dead or belongs to another kubo, whose
 * pins are not on this node. An address that the operator set is accepted as intended.
 */
export function kuboProblems(
  ipfs: { readonly id: string; readonly error: string },
  context: Pick<DaemonContext, 'options' | 'peerIdOf'> | null,
): { code: string; text: string }[] {
  const isMeant = context?.options.settings?.[kuboSetting] !== undefined;
  const own = isMeant ? null : (context?.peerIdOf('ipfs') ?? null);
  const silent = ipfs.error === '' ? null : `its kubo does not answer: ${ipfs.error}`;
  if (own === null) return silent === null ? [] : [{ code: 'kubo-unreachable', text: silent }];
  if (silent !== null)
    return [{ code: outdated, text: `${silent}; this node's kubo ${own} answers elsewhere` }];
  if (ipfs.id === own) return [];
  return [{ code: outdated, text: `it works with the kubo ${ipfs.id}; this node's is ${own}` }];
}

/**
 * A pin that nobody can fetch takes a slot until it times out. By default, ten of them stop all
 * others for two to four minutes. A folder that was taken over keeps its own values.
 */
export const queueSettings = ({
  options,
}: Pick<DaemonContext, 'options'>): Record<string, string> =>
  options.takeOver
    ? {}
    : { CLUSTER_STATELESS_CONCURRENTPINS: '20', CLUSTER_IPFSHTTP_PINTIMEOUT: '1m' };

/** What an operator set by the daemon's own names (`CLUSTER_...`). */
export function ownSettings({ options }: Pick<DaemonContext, 'options'>): Record<string, string> {
  const entries = Object.entries(options.settings ?? {}).map(([name, value]) => {
    if (!/^CLUSTER_[A-Z0-9_]+$/.test(name))
      throw new CauseError('bad-config', `settings: ${name} is not a CLUSTER_... setting`);
    return [name, typeof value === 'string' ? value : JSON.stringify(value)] as const;
  });
  return Object.fromEntries(entries);
}

export const ignoredSettings = ({ options }: Pick<DaemonContext, 'options'>): string[] => [
  ...withheldNotes(),
  ...unknownSettings(options),
];

const restCredentials = 'CLUSTER_RESTAPI_BASICAUTHCREDENTIALS';

/** The setting that closes the REST API, unless the user has decided on its credentials. */
export async function restSettings(context: DaemonContext): Promise<Record<string, string>> {
  const { folder, options } = context;
  return options.auth === undefined ? { [restCredentials]: await ensureCredentials(folder) } : {};
}

export function apiOf({ ports, options, folder }: DaemonContext): Endpoint {
  const { auth = { type: 'basic', file: credentialsFileIn(folder) } } = options;
  return managedEndpoint(`http://127.0.0.1:${ports.api}`, { auth });
}

/** Removes a socket that nobody listens on any more; one that answers is left alone. */
export async function removeStaleSocket(path: string): Promise<void> {
  if (!existsSync(path)) return;
  const { promise, resolve } = Promise.withResolvers<boolean>();
  const socket = createConnection(path);
  socket.setTimeout(socketMsMax, () => resolve(true));
  socket.once('connect', () => resolve(true));
  // Other errors (no permission, full backlog) do not prove that the socket is stale.
  const nobody = ['ECONNREFUSED', 'ENOENT'];
  socket.once('error', (error: NodeJS.ErrnoException) =>
    resolve(!nobody.includes(error.code ?? '')),
  );
  const answered = await promise;
  socket.destroy();
  if (answered) throw new CauseError('repo-locked', `a daemon that is not ours listens on ${path}`);
  rmSync(path, { force: true });
}

/** Classifies an exit by ipfs-cluster's own messages. cause.ts handles system errors. */
export function classifyCluster({ logTail }: Exit): Cause | null {
  if (/resource temporarily unavailable|cannot acquire lock|lock .*held/i.test(logTail))
    return 'repo-locked';
  if (
    /error loading config|reading the configurations|invalid.*secret|encoding\/hex/i.test(logTail)
  )
    return 'bad-config';
  if (/timed out waiting for IPFS/i.test(logTail)) return 'dependency-down';
  return null;
}
