/**
 * What gossipsub does with a push, on a virtual clock: each node hands what is new to it on to a few
 * of its links, as many as the agents' settings say. Bytes are those of gossipsub's own frames.
 */
import { type TopicValidatorFn, TopicValidatorResult } from '@libp2p/gossipsub';
import { RPC } from '@libp2p/gossipsub/message';
import type { PeerId } from '#base/brand.ts';
import type { Prng } from '#base/prng.ts';
import { gossipDegree, type Host } from '#cluster/mesh/host.ts';
import type { VirtualClock } from './virtual-clock.ts';

/** Before a frame of 128 to 16,383 bytes. */
const lengthBytes = 2;

export interface VirtualPubsub {
  /** As much of a host as gossip asks for. */
  hostOf(peer: PeerId): Host;
  bytes(): number;
}

type Links = ReadonlyMap<PeerId, ReadonlySet<PeerId>>;

/** To whom each pushes, both ways. */
function neighboursOf(links: Links, prng: Prng): Links {
  const chosen = new Map([...links.keys()].map((peer) => [peer, new Set<PeerId>()]));
  for (const [peer, own] of chosen)
    for (const other of prng.shuffle([...(links.get(peer) ?? [])])) {
      const theirs = chosen.get(other);
      if (own.size >= gossipDegree.D) break;
      if (theirs === undefined || theirs.size >= gossipDegree.Dhi) continue;
      own.add(other);
      theirs.add(peer);
    }
  return chosen;
}

export function createVirtualPubsub(parts: {
  readonly clock: VirtualClock;
  readonly prng: Prng;
  readonly links: Links;
}): VirtualPubsub {
  const { clock, prng } = parts;
  const neighbours = neighboursOf(parts.links, prng);
  const validators = new Map<PeerId, Map<string, TopicValidatorFn>>();
  const seen = new Map<PeerId, WeakSet<Uint8Array>>();
  let bytes = 0;

  function push(by: PeerId, topic: string, data: Uint8Array, cameFrom: PeerId | null): PeerId[] {
    const to = [...(neighbours.get(by) ?? [])].filter((peer) => peer !== cameFrom);
    const frame = RPC.encode({ subscriptions: [], messages: [{ topic, data }] });
    bytes += to.length * (frame.length + lengthBytes);
    for (const peer of to)
      clock.at(clock.nowMs() + prng.range(1, 30), () => arrive(peer, by, topic, data));
    return to;
  }

  async function arrive(at: PeerId, by: PeerId, topic: string, data: Uint8Array): Promise<void> {
    if (seen.get(at)?.has(data)) return;
    seen.get(at)?.add(data);
    const relay = by as unknown as Parameters<TopicValidatorFn>[0];
    const judge = validators.get(at)?.get(topic);
    const verdict = await judge?.(relay, { type: 'unsigned', topic, data });
    if (verdict === TopicValidatorResult.Accept) push(at, topic, data, by);
  }

  return {
    hostOf: (peer) => {
      const topicValidators = new Map<string, TopicValidatorFn>();
      validators.set(peer, topicValidators);
      seen.set(peer, new WeakSet());
      const publish = async (topic: string, data: Uint8Array) => {
        seen.get(peer)?.add(data);
        return { recipients: push(peer, topic, data, null) };
      };
      const pubsub = { topicValidators, subscribe: () => undefined, publish };
      return { services: { pubsub } } as unknown as Host;
    },
    bytes: () => bytes,
  };
}
