/** The kubo RPC calls for probes, peering and shutdown. A schema checks each body read. */
import { z } from 'zod';
import { errorText } from '#base/error.ts';
import type { DaemonClient } from '../daemon-client.ts';
import type { Json } from './json-paths.ts';

const idSchema = z.object({ ID: z.string(), AgentVersion: z.string() });
const peersSchema = z.object({
  Peers: z.array(z.object({ Peer: z.string(), Addr: z.string().optional() })).nullable(),
});
const bandwidthSchema = z.object({ TotalIn: z.number(), TotalOut: z.number() });
const repoSchema = z.object({
  RepoSize: z.number(),
  StorageMax: z.number(),
  NumObjects: z.number(),
});
const configSchema = z.record(z.string(), z.custom<Json>());
const pinSchema = z.object({ Cid: z.string(), Type: z.string() });

export const rpc = (name: string, signal: AbortSignal) =>
  ({ method: 'POST', path: `/api/v0/${name}`, signal }) as const;

export interface KuboProbe {
  readonly peerId: string;
  readonly version: string;
  readonly peerAddresses: readonly string[];
  /** Here and below, null means that kubo did not report it (bandwidth metrics may be off). */
  readonly peers: number | null;
  readonly bytesIn: number | null;
  readonly bytesOut: number | null;
}

/** Returns null for an unusable answer. A timeout still fails the whole probe. */
async function optional<T>(answer: Promise<T>, signal: AbortSignal): Promise<T | null> {
  try {
    return await answer;
  } catch (thrown) {
    if (signal.aborted) throw thrown;
    return null;
  }
}

/** Only `id` must succeed. With a `recent` probe, it is the only call. */
export async function probeKubo(
  client: DaemonClient,
  signal: AbortSignal,
  recent: KuboProbe | null = null,
): Promise<KuboProbe> {
  const [id, traffic] = await Promise.all([
    client.json(idSchema, rpc('id', signal)),
    recent ?? trafficOf(client, signal),
  ]);
  return { ...traffic, peerId: id.ID, version: id.AgentVersion.split('/')[1] ?? id.AgentVersion };
}

async function trafficOf(
  client: DaemonClient,
  signal: AbortSignal,
): Promise<Omit<KuboProbe, 'peerId' | 'version'>> {
  const [peers, bandwidth] = await Promise.all([
    optional(client.json(peersSchema, rpc('swarm/peers', signal)), signal),
    optional(client.json(bandwidthSchema, rpc('stats/bw', signal)), signal),
  ]);
  return {
    peerAddresses: peers?.Peers?.flatMap(({ Addr }) => Addr ?? []) ?? [],
    // kubo lists a peer once for each connection.
    peers: peers && new Set(peers.Peers?.map(({ Peer }) => Peer)).size,
    bytesIn: bandwidth?.TotalIn ?? null,
    bytesOut: bandwidth?.TotalOut ?? null,
  };
}

export interface KuboStock {
  readonly repoBytes: number;
  readonly storageMax: number;
  /** null: there are too many to count them in time. */
  readonly objects: number | null;
  readonly pins: number;
}

/** The repo's size and limit. kubo answers this without walking the repo. */
export const repoStat = (client: DaemonClient, signal: AbortSignal) =>
  client.json(repoSchema, { ...rpc('repo/stat', signal), query: { 'size-only': true } });

const objectsMsMaxDefault = 25_000;

/** Collects the expensive statistics. kubo walks the whole repo to count its objects. */
export async function takeStock(
  client: DaemonClient,
  signal: AbortSignal,
  objectsMsMax = objectsMsMaxDefault,
): Promise<KuboStock> {
  const repo = await repoStat(client, signal);
  const pins = await client.lines(pinSchema, {
    ...rpc('pin/ls', signal),
    query: { type: 'recursive', stream: true },
    bytesMax: 256 * 1024 * 1024,
  });
  const late = AbortSignal.any([signal, AbortSignal.timeout(objectsMsMax)]);
  const whole = await optional(client.json(repoSchema, rpc('repo/stat', late)), signal);
  return {
    repoBytes: repo.RepoSize,
    storageMax: repo.StorageMax,
    objects: whole?.NumObjects ?? null,
    pins: pins.length,
  };
}

/** Returns an external kubo's configuration, or null if it does not show it. */
export const showConfig = (client: DaemonClient, signal: AbortSignal) =>
  optional(client.json(configSchema, rpc('config/show', signal)), signal);

/** The addresses of its swarm's listeners; none if it runs offline, or does not tell. */
export async function listenAddressesOf(client: DaemonClient, signal: AbortSignal) {
  const schema = z.object({ Strings: z.array(z.string()).nullable() });
  const answer = await optional(client.json(schema, rpc('swarm/addrs/listen', signal)), signal);
  return answer?.Strings ?? [];
}

export async function connectedPeers(client: DaemonClient, signal: AbortSignal) {
  const { Peers } = await client.json(peersSchema, rpc('swarm/peers', signal));
  return new Set(Peers?.map(({ Peer }) => Peer));
}

/** The blocks that kubo asks its peers for. */
export async function wantedBlocks(client: DaemonClient, signal: AbortSignal): Promise<string[]> {
  const schema = z.object({ Keys: z.array(z.object({ '/': z.string() })).nullable() });
  const { Keys } = await client.json(schema, rpc('bitswap/wantlist', signal));
  return Keys?.map((key) => key['/']) ?? [];
}

export async function ownId(client: DaemonClient, signal: AbortSignal): Promise<string> {
  return (await client.json(idSchema, rpc('id', signal))).ID;
}

/** Returns the addresses where peers reach kubo. Each ends in its peer id. */
export async function kuboAddresses(client: DaemonClient, signal: AbortSignal) {
  const schema = idSchema.extend({ Addresses: z.array(z.string()).nullable() });
  return (await client.json(schema, rpc('id', signal))).Addresses ?? [];
}

export async function connectTo(client: DaemonClient, addresses: string[], signal: AbortSignal) {
  await client.status({ ...rpc('swarm/connect', signal), query: { arg: addresses } });
}

/** Whether a ping fails, or has no answer when the signal aborts. A refused call proves nothing. */
export function isSilent(
  client: DaemonClient,
  peer: string,
  signal: AbortSignal,
): Promise<boolean> {
  return client.bytes({ ...rpc('ping', signal), query: { arg: peer, count: 1 } }).then(
    () => false,
    (thrown: unknown) => signal.aborted || errorText(thrown).includes('ping failed'),
  );
}

export async function askToShutDown(client: DaemonClient, signal: AbortSignal): Promise<void> {
  await client.status(rpc('shutdown', signal));
}
