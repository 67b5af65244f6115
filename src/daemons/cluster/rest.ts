/**
 * A client for the REST API of ipfs-cluster, for both service and follower. A port counts as ours
 * only if `/id` returns cluster peers and the expected peer id. The service's pinning API also
 * answers `/health` and `/pins` on the follower's default port, so those prove nothing.
 */
import { z } from 'zod';
import { AgentError } from '#base/error.ts';
import type { DaemonClient } from '../daemon-client.ts';

const peerId = z.string().min(1).max(128);
const cid = z.string().min(1).max(256);
const text = z.string().max(4096);
const peersMax = 10_000;

const idSchema = z.looseObject({
  id: peerId,
  addresses: z.array(text).max(1000).nullable(),
  cluster_peers: z.array(peerId).max(peersMax),
  version: z.string().max(64),
  error: text,
  /** The peer's kubo; the id is left out while that doesn't answer. */
  ipfs: z.looseObject({ id: z.string().max(128).default(''), error: text }),
  peername: z.string().max(256),
});
export type ClusterId = z.infer<typeof idSchema>;

const pinSchema = z.looseObject({
  cid,
  peer_map: z.record(peerId, z.looseObject({ status: z.string().max(64), error: text })),
  metadata: z.record(z.string(), z.string()).nullish(),
});

export const allocationSchema = z.looseObject({
  cid,
  name: z.string(),
  type: z.string().max(64).optional(),
  mode: z.string().max(64).optional(),
  expire_at: z.string().max(64).nullish(),
  timestamp: z.string().max(64).nullish(),
  origins: z.array(text).nullish(),
  shard_size: z.number().optional(),
  replication_factor_min: z.int(),
  replication_factor_max: z.int(),
  allocations: z.array(peerId).max(peersMax).nullable(),
  metadata: z.record(z.string(), z.string()).nullish(),
});
export type ClusterAllocation = z.infer<typeof allocationSchema>;

const metricSchema = z.looseObject({
  name: z.string().max(128),
  peer: peerId,
  expire: z.number(),
  valid: z.boolean(),
});

/** Lists of pins grow with the cluster; this is some millions of them. */
const listBytesMax = 1024 * 1024 * 1024;

/**
 * ipfs-cluster 1.1 serves its API a moment before its consensus is set up, and crashes if `/id`
 * arrives in between. A pin's state is answered only afterwards, whether or not the pin exists.
 */
export const afterStartPath = '/pins/bafkqaaa?local=true';

/** The clients whose daemon answered the last request for its id. */
const answering = new WeakSet<DaemonClient>();

/** Fetches `/id`. Throws if the peer is not `expected`; null accepts every peer. */
export async function askId(
  client: DaemonClient,
  expected: string | null,
  signal: AbortSignal,
): Promise<ClusterId> {
  const hasStarted = answering.delete(client);
  if (!hasStarted) await client.status({ path: afterStartPath, signal });
  const id = await client.json(idSchema, { path: '/id', signal });
  answering.add(client);
  if (expected !== null && id.id !== expected)
    throw new AgentError(
      'unavailable',
      `${client.url}/id names ${id.id} (${id.peername}); our daemon is ${expected}`,
    );
  return id;
}

/** Makes a reader of the states of this peer's pins. It calls `onPart` as data arrives. */
const statesBy =
  (filter?: string) =>
  async (
    client: DaemonClient,
    own: string,
    signal: AbortSignal,
    onPart: () => void = () => undefined,
  ): Promise<Map<string, string>> => {
    const states = new Map<string, string>();
    const query = { local: true, filter };
    const ask = { path: '/pins', query, bytesMax: listBytesMax, signal, onPart };
    await client.each(pinSchema, ask, (pin) =>
      states.set(pin.cid, pin.peer_map[own]?.status ?? 'unknown'),
    );
    return states;
  };

/** Every pin. The peer reads its whole pinset and all of kubo's pins for that. */
export const ownPins = statesBy();

/**
 * The pins that have failed or are in progress, which the peer has in memory. With `pinned`,
 * `remote`, `sharded` or `unexpectedly_unpinned` in the filter, it would read its whole pinset.
 */
export const ownQueue = statesBy('error,pinning,unpinning,queued');

/** Returns the state of one CID on this peer: `unpinned` if it is not in the pinset. */
export async function ownState(
  client: DaemonClient,
  of: string,
  signal: AbortSignal,
): Promise<string> {
  const path = `/pins/${encodeURIComponent(of)}`;
  const { peer_map } = await client.json(pinSchema, { path, query: { local: true }, signal });
  return Object.values(peer_map)[0]?.status ?? 'unknown';
}

/** The pinset: what is to be pinned, and by whom. */
export const allocations = (client: DaemonClient, signal: AbortSignal) =>
  client.lines(allocationSchema, { path: '/allocations', bytesMax: listBytesMax, signal });

/** The same without keeping the list. An error may come after some pins were visited. */
export const eachAllocation = (
  client: DaemonClient,
  how: { signal: AbortSignal; onPart: () => void },
  visit: (pin: ClusterAllocation) => void,
) => client.each(allocationSchema, { path: '/allocations', bytesMax: listBytesMax, ...how }, visit);

/** Reads one pin of the pinset. Returns null if there is none. */
export const allocation = (client: DaemonClient, of: string, signal: AbortSignal) =>
  client.found(allocationSchema, { path: `/allocations/${encodeURIComponent(of)}`, signal });

/** Peers whose metric of this name is valid now. */
async function peersWith(
  name: 'ping' | 'freespace',
  client: DaemonClient,
  signal: AbortSignal,
): Promise<ReadonlySet<string>> {
  const path = `/monitor/metrics/${name}`;
  const schema = z.array(metricSchema).max(peersMax).nullable();
  const metrics = (await client.json(schema, { path, signal })) ?? [];
  return new Set(metrics.filter(({ valid }) => valid).map(({ peer }) => peer));
}

export const pingingPeers = (
  client: DaemonClient,
  signal: AbortSignal,
): Promise<ReadonlySet<string>> => peersWith('ping', client, signal);

/**
 * Returns the peers that the service would allocate a pin to. A peer whose kubo exceeds its
 * StorageMax reports no free space. If no peer reports any, the service uses another metric.
 */
export async function allocatablePeers(
  client: DaemonClient,
  signal: AbortSignal,
): Promise<ReadonlySet<string>> {
  const pinging = await pingingPeers(client, signal);
  const withSpace = await peersWith('freespace', client, signal);
  return withSpace.size === 0
    ? pinging
    : new Set([...pinging].filter((peer) => withSpace.has(peer)));
}

/** Whether the pin is allocated to this peer. An empty allocation list means every peer. */
export const isFor = ({ allocations: to }: ClusterAllocation, peer: string): boolean =>
  to === null || to.length === 0 || to.includes(peer);

/** How many pins are in each state, the most frequent first. */
export function countsOf(states: Iterable<string>): [string, number][] {
  const counts = new Map<string, number>();
  for (const state of states) counts.set(state, (counts.get(state) ?? 0) + 1);
  return [...counts].sort(([a, m], [b, n]) => n - m || (a < b ? -1 : 1));
}

/** The state of a pin that is allocated to a peer whose kubo does not have it. */
export const lost = 'unexpectedly_unpinned';

/** The metadata key that marks the mirror's pins, which the mirror may remove. */
export const markName = 'bellwether';
/** The marks between the steps of a move, whose factors no user has chosen. */
export const movingMarks = { ours: 'moving-pin', theirs: 'moving' } as const;
export const isMoving = ({ metadata }: Pick<ClusterAllocation, 'metadata'>): boolean =>
  metadata?.[markName]?.startsWith(movingMarks.theirs) === true;
export const isOurs = ({ metadata }: Pick<ClusterAllocation, 'metadata'>): boolean =>
  metadata?.[markName] === 'pin' || metadata?.[markName] === movingMarks.ours;

/** Returns the mirror's pins that a peer failed to fetch. Finding `lost` ones lists all pins. */
export async function failedPins(
  client: DaemonClient,
  signal: AbortSignal,
  withLost = true,
): Promise<string[]> {
  const query = { filter: withLost ? `pin_error,${lost}` : 'pin_error' };
  const ask = { path: '/pins', query, bytesMax: listBytesMax, signal };
  return (await client.lines(pinSchema, ask)).filter(isOurs).map((failed) => failed.cid);
}

/** Peers that could not fetch it try again now. With `local`, only this peer does. */
export const recover = (client: DaemonClient, of: string, signal: AbortSignal, local?: true) =>
  client.json(pinSchema, {
    method: 'POST',
    path: `/pins/${encodeURIComponent(of)}/recover`,
    query: { local },
    signal,
  });

/** This peer tries all its failed pins again. */
export const recoverAll = (
  client: DaemonClient,
  signal: AbortSignal,
  onPart: () => void,
): Promise<void> =>
  client.each(
    z.unknown(),
    {
      method: 'POST',
      path: '/pins/recover',
      query: { local: true },
      bytesMax: listBytesMax,
      signal,
      onPart,
    },
    () => undefined,
  );

export async function pin(
  client: DaemonClient,
  wanted: { cid: string; name: string; min: number; max: number; peers: readonly string[] },
  signal: AbortSignal,
): Promise<ClusterAllocation> {
  return client.json(allocationSchema, {
    method: 'POST',
    path: `/pins/${encodeURIComponent(wanted.cid)}`,
    query: {
      name: wanted.name,
      [`meta-${markName}`]: 'pin',
      'replication-min': wanted.min,
      'replication-max': wanted.max,
      'user-allocations': wanted.peers.length === 0 ? undefined : wanted.peers.join(','),
    },
    signal,
  });
}

/** Replaces a pin with all its options. `peers` get the copies that the service has to place. */
export function repin(
  client: DaemonClient,
  wanted: ClusterAllocation,
  peers: readonly string[],
  signal: AbortSignal,
): Promise<ClusterAllocation> {
  const metadata = Object.entries(wanted.metadata ?? {});
  return client.json(allocationSchema, {
    method: 'POST',
    path: `/pins/${encodeURIComponent(wanted.cid)}`,
    query: {
      ...Object.fromEntries(metadata.map(([key, value]) => [`meta-${key}`, value])),
      name: wanted.name,
      mode: wanted.mode,
      'replication-min': wanted.replication_factor_min,
      'replication-max': wanted.replication_factor_max,
      'expire-at': wanted.expire_at ?? undefined,
      origins: wanted.origins?.join(',') || undefined,
      'user-allocations': peers.join(',') || undefined,
    },
    signal,
  });
}

/** Whether every peer that is to hold the pin has it in its kubo. */
export async function isPinnedEverywhere(client: DaemonClient, of: string, signal: AbortSignal) {
  const path = `/pins/${encodeURIComponent(of)}`;
  const states = Object.values((await client.json(pinSchema, { path, signal })).peer_map);
  const meant = states.filter(({ status }) => status !== 'remote');
  return meant.length > 0 && meant.every(({ status }) => status === 'pinned');
}

/** A peer that does not answer has only its id and an error. */
const peerSchema = z.looseObject({
  id: peerId,
  peername: z.string().max(256).default(''),
  version: text.default(''),
  addresses: z.array(text).max(1000).nullish(),
  ipfs: z.looseObject({ id: z.string().max(128).nullish() }).nullish(),
});

export const listPeers = (client: DaemonClient, signal: AbortSignal) =>
  client.lines(peerSchema, { path: '/peers', signal });

export const unpin = (client: DaemonClient, cid: string, signal: AbortSignal) =>
  client.json(allocationSchema, {
    method: 'DELETE',
    path: `/pins/${encodeURIComponent(cid)}`,
    signal,
  });
