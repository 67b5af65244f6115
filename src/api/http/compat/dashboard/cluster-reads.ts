/**
 * Proxies `/id`, `/peers` and `/pins` of the ipfs-cluster daemons. A read waits only briefly; then
 * it returns the previous result with its time, while the request continues in the background. At
 * most one request of each kind is in flight.
 */
import { z } from 'zod';
import type { Ms } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import { atMost, withDeadline } from '#base/system/deadline.ts';
import { createDaemonClient, type DaemonClient } from '#daemons/daemon-client.ts';
import { type CompatDeps, nowText } from './names.ts';

/** The background request fails after this long without data. */
const silentMsMax: Ms = 5000;
/** ipfs-cluster reads all of kubo's pins before it sends the first line. */
const pinsSilentMsMax: Ms = 45_000;
/** Each line repeats kubo's addresses, so this is about 100,000 pins. */
const pinsBytesMax = 256 * 1024 * 1024;
export const pinsPageMax = 10_000;
/** A read takes at most 50 ms: this wait, and its own work. */
const waitMsMax: Ms = 35;

export const which = z.enum(['service', 'follow']);
export type Which = z.infer<typeof which>;
export const anything = z.record(z.string(), z.unknown());

export const daemonTypeOf = (name: Which) =>
  name === 'service' ? 'ipfs_cluster_service' : 'ipfs_cluster_follow';

export type Read<T> = T & {
  readonly success: boolean;
  /** When the daemon returned this result; null if it never did. */
  readonly last_check: string | null;
  readonly error?: string;
};

type Json = z.infer<typeof anything>;
type DaemonAnswer = { peers: Json[] } | { pins: Json[] } | Json;

interface Last<T> {
  readonly url: string;
  value: T | null;
  at: string | null;
  error: string | null;
  underWay: Promise<void> | null;
}

export interface ClusterReads {
  id(name: Which): Promise<Read<Json>>;
  peers(name: Which): Promise<Read<{ peers: Json[] }>>;
  /** One page of the pins, sorted by CID. */
  pins(
    name: Which,
    page: { readonly offset: number; readonly limit: number },
  ): Promise<Read<{ pins: Json[]; total: number; next_offset: number | null }>>;
}

async function listPins(client: DaemonClient, signal: AbortSignal, onPart: () => void) {
  const ask = { path: '/pins', query: { local: true }, bytesMax: pinsBytesMax, signal, onPart };
  const pins = await client.lines(anything, ask);
  return { pins: pins.sort((a, b) => (String(a.cid) < String(b.cid) ? -1 : 1)) };
}

export function createClusterReads(deps: CompatDeps): ClusterReads {
  const lasts = new Map<string, Last<DaemonAnswer>>();

  async function read<T extends DaemonAnswer>(
    kind: 'id' | 'peers' | 'pins',
    name: Which,
    silent: T,
    ask: (client: DaemonClient, signal: AbortSignal, onPart: () => void) => Promise<T>,
  ): Promise<Read<T>> {
    const daemon = deps.daemons.one(daemonTypeOf(name));
    const { mode, state } = daemon.view();
    const endpoint = daemon.endpoint();
    const key = `${kind} ${name}`;
    if (endpoint === null || mode === 'off' || state === 'stopped') {
      lasts.delete(key);
      const error = `${daemonTypeOf(name)} is ${state} (${mode})`;
      return { success: false, last_check: null, ...silent, error };
    }
    const known = lasts.get(key) as Last<T> | undefined;
    const last: Last<T> =
      known?.url === endpoint.url
        ? known
        : { url: endpoint.url, value: null, at: null, error: null, underWay: null };
    lasts.set(key, last as Last<DaemonAnswer>);
    last.underWay ??= (async () => {
      const client = createDaemonClient(endpoint);
      try {
        last.value = await withDeadline(
          kind === 'pins' ? pinsSilentMsMax : silentMsMax,
          daemonTypeOf(name),
          (...how) => ask(client, ...how),
        );
        last.at = nowText();
        last.error = null;
      } catch (thrown) {
        last.error = asAgentError(thrown).message;
      } finally {
        last.underWay = null;
        await client.close();
      }
    })();
    await atMost(waitMsMax, last.underWay);
    const error = last.error ?? (last.value === null ? 'it has not answered yet' : null);
    const told = { success: error === null, last_check: last.at, ...(last.value ?? silent) };
    return error === null ? told : { ...told, error };
  }

  return {
    id: (name) =>
      read<Json>('id', name, {}, (client, signal) =>
        client.json(anything, { path: '/id', signal }),
      ),
    peers: (name) =>
      read<{ peers: Json[] }>('peers', name, { peers: [] }, async (client, signal) => ({
        peers: await client.lines(anything, { path: '/peers', signal }),
      })),
    pins: async (name, { offset, limit }) => {
      const { pins, ...told } = await read<{ pins: Json[] }>('pins', name, { pins: [] }, listPins);
      const end = offset + limit;
      const next_offset = end < pins.length ? end : null;
      return { ...told, pins: pins.slice(offset, end), total: pins.length, next_offset };
    },
  };
}
