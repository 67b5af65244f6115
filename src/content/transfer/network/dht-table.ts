/**
 * The routing table: the DHT peers that answered recently, from which walks start. If none answers,
 * a walk starts from the bootstrap peers and from the peers that were saved to disk.
 */
import { join } from 'node:path';
import type { Libp2p } from '@libp2p/interface';
import { multiaddr } from '@multiformats/multiaddr';
import { LRUCache } from 'lru-cache';
import { z } from 'zod';
import type { Ms } from '#base/brand.ts';
import { AgentError, errorText } from '#base/error.ts';
import { atMost } from '#base/system/deadline.ts';
import { writeDurably } from '#base/system/durable-file.ts';
import { checkedJson, readStoredJson } from '#base/system/stored-file.ts';
import { privateAdvice, withoutPeerId } from './addresses.ts';
import { closestCount, distanceOf, positionOf } from './dht-position.ts';
import type { DhtPeer } from './dht-walk.ts';
import type { NetworkSettings } from './network-service.ts';

const peersMax = 2048;
const dialMsMax: Ms = 10_000;
/** After the first peer has connected, the others get this long. */
const graceMs: Ms = 500;
const savedMax = 32;
const saveEveryMs: Ms = 600_000;

const peersSchema = z.object({ bootstrap: z.array(z.string()), peers: z.array(z.string()) });

export interface DhtTable {
  closest(position: number): DhtPeer[];
  add(peer: DhtPeer): void;
  remove(peer: DhtPeer): void;
  /** Returns the first peers that accept a connection. Throws `unavailable`. */
  dialBootstrap(): Promise<DhtPeer[]>;
  /** Saves some of the peers for the next start. */
  save(): Promise<void>;
}

/** Peers that were found through other bootstrap peers may belong to another network. */
function savedPeers(file: string, bootstrap: readonly string[]): string[] {
  try {
    const stored = readStoredJson(file, peersSchema);
    return stored?.bootstrap.join() === bootstrap.join() ? stored.peers : [];
  } catch {
    return []; // the next `save` replaces the file
  }
}

function dialFailureOf(thrown: unknown): string {
  const [first] = thrown instanceof AggregateError ? thrown.errors : [];
  if (first === undefined) return 'ipfsNetwork.bootstrap is empty';
  const isDenied = first instanceof Error && first.name === 'DialDeniedError';
  return isDenied
    ? `the first has no public address; ${privateAdvice}`
    : `${errorText(first)}; ipfsNetwork.bootstrap names them`;
}

export function createDhtTable(libp2p: Libp2p, { dir, bootstrap }: NetworkSettings): DhtTable {
  const file = join(dir, 'peers.json');
  const known = new LRUCache<string, DhtPeer>({ max: peersMax });
  let bootstrapping: Promise<DhtPeer[]> | null = null;
  let savedMs = -Infinity;
  let savedCount = 0;

  async function dialBootstrap(): Promise<DhtPeer[]> {
    const peers: DhtPeer[] = [];
    async function dial(address: string): Promise<void> {
      const signal = AbortSignal.timeout(dialMsMax);
      const { remotePeer, remoteAddr } = await libp2p.dial(multiaddr(address), { signal });
      const position = positionOf(remotePeer.toMultihash().bytes);
      const peer = { id: `${remotePeer}`, position, addresses: [withoutPeerId(`${remoteAddr}`)] };
      peers.push(peer);
      // A peer that connects too late for this walk serves the next walk.
      known.set(peer.id, peer);
    }
    const dials = [...new Set([...bootstrap, ...savedPeers(file, bootstrap)])].map(dial);
    await Promise.any(dials).catch((cause: unknown) => {
      const text = `no bootstrap peer of the DHT answers: ${dialFailureOf(cause)}`;
      throw new AgentError('unavailable', text, { cause });
    });
    await atMost(graceMs, Promise.allSettled(dials));
    return peers;
  }

  async function save(): Promise<void> {
    const count = Math.min(known.size, savedMax);
    const isDue = performance.now() - savedMs > saveEveryMs;
    if (count <= (isDue ? 0 : savedCount)) return;
    savedMs = performance.now();
    savedCount = count;
    const newest = [...known.values()].slice(0, count);
    const peers = newest.flatMap(({ id, addresses }) =>
      addresses.slice(0, 2).map((one) => `${one}/p2p/${id}`),
    );
    // A full disk must not stop the work. The bootstrap peers remain.
    await writeDurably(file, checkedJson({ bootstrap, peers })).catch(() => undefined);
  }

  return {
    closest: (position) =>
      [...known.values()]
        .sort((a, b) => distanceOf(position, a.position) - distanceOf(position, b.position))
        .slice(0, closestCount),
    add: (peer) => void known.set(peer.id, peer),
    remove: ({ id }) => void known.delete(id),
    dialBootstrap: () => {
      bootstrapping ??= dialBootstrap().finally(() => {
        bootstrapping = null;
      });
      return bootstrapping;
    },
    save,
  };
}
