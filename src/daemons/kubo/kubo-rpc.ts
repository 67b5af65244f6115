/** The part of kubo's RPC that looks at it: POST only, every answer through a schema. */
import { z } from 'zod';
import type { DaemonClient } from '../daemon-client.ts';

const idSchema = z.object({ ID: z.string(), AgentVersion: z.string() });
const peersSchema = z.object({ Peers: z.array(z.object({ Peer: z.string() })).nullable() });
const bandwidthSchema = z.object({ TotalIn: z.number(), TotalOut: z.number() });
const repoSchema = z.object({
  RepoSize: z.number(),
  StorageMax: z.number(),
  NumObjects: z.number(),
});
const pinSchema = z.object({ Cid: z.string(), Type: z.string() });

const rpc = (name: string, signal: AbortSignal) =>
  ({ method: 'POST', path: `/api/v0/${name}`, signal }) as const;

export interface KuboProbe {
  readonly peerId: string;
  readonly version: string;
  /** null, here and below: this kubo doesn't tell, as it is set to count no bandwidth. */
  readonly peers: number | null;
  readonly bytesIn: number | null;
  readonly bytesOut: number | null;
}

/** An answer that is no use costs its own figures; silence is still the look's failure. */
async function orUntold<T>(answer: Promise<T>, signal: AbortSignal): Promise<T | null> {
  try {
    return await answer;
  } catch (thrown) {
    if (signal.aborted) throw thrown;
    return null;
  }
}

/** What is cheap enough for every look. Who answers with its identity is there. */
export async function probeKubo(client: DaemonClient, signal: AbortSignal): Promise<KuboProbe> {
  const [id, peers, bandwidth] = await Promise.all([
    client.json(idSchema, rpc('id', signal)),
    orUntold(client.json(peersSchema, rpc('swarm/peers', signal)), signal),
    orUntold(client.json(bandwidthSchema, rpc('stats/bw', signal)), signal),
  ]);
  return {
    peerId: id.ID,
    version: id.AgentVersion.split('/')[1] ?? id.AgentVersion,
    peers: peers === null ? null : (peers.Peers?.length ?? 0),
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

const objectsMsMaxDefault = 25_000;

/** What is asked for now and then; to count the objects kubo walks through the whole repo. */
export async function takeStock(
  client: DaemonClient,
  signal: AbortSignal,
  objectsMsMax = objectsMsMaxDefault,
): Promise<KuboStock> {
  const size = { ...rpc('repo/stat', signal), query: { 'size-only': true } };
  const repo = await client.json(repoSchema, size);
  const pins = await client.lines(pinSchema, {
    ...rpc('pin/ls', signal),
    query: { type: 'recursive', stream: true },
    bytesMax: 256 * 1024 * 1024,
  });
  const late = AbortSignal.any([signal, AbortSignal.timeout(objectsMsMax)]);
  const whole = await orUntold(client.json(repoSchema, rpc('repo/stat', late)), signal);
  return {
    repoBytes: repo.RepoSize,
    storageMax: repo.StorageMax,
    objects: whole?.NumObjects ?? null,
    pins: pins.length,
  };
}

export async function askToShutDown(client: DaemonClient, signal: AbortSignal): Promise<void> {
  await client.status(rpc('shutdown', signal));
}
