/**
 * Signed, size-limited, typed gossip. Records are pushed through gossipsub and repaired by
 * anti-entropy over direct requests, so nothing depends on one message arriving (a restarted peer's
 * gossipsub mesh can stay one-sided for long). A delivered record is always newer than the
 * publisher's previous one.
 */
import { type Message, TopicValidatorResult } from '@libp2p/gossipsub';
import { LRUCache } from 'lru-cache';
import type { Ms, PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { Prng } from '#base/prng.ts';
import {
  decodeDifference,
  decodeExchange,
  decodeGossip,
  decodeSummary,
  encodeSummary,
  type GossipRecord,
  type GossipTopic,
  gossipTopicNames,
  isGossipTopic,
  topicPrefix,
} from '#base/wire/cluster/gossip.ts';
import { pushedMembersMax, republishMsMax } from '#base/wire/cluster/gossip-pace.ts';
import { encode as encodeCbor } from '#base/wire/encoding/cbor.ts';
import type { Host } from './host.ts';
import { differingBuckets } from './record-buckets.ts';
import type { Records, RecordVerdict } from './records.ts';

/** One exchange with one random connected peer this often, spread by half. */
const exchangeMs: Ms = 4000;
export const exchangePauseMs = (prng: Prng): Ms => prng.range(exchangeMs / 2, exchangeMs);
/**
 * Where every record is pushed, this many exchanges without a difference show that the pushes
 * arrive. The pauses are then longer, until an exchange finds one, fails, or a link opens.
 */
const agreement = { exchangesMin: 6, stretch: 3 };
const exchangeTimeoutMs: Ms = 3000;
/** A new link exchanges this soon after opening, spread by half. */
const greetMs: Ms = 200;
/** How often this node checks whether its own records are due to be republished. */
const repeatMs: Ms = republishMsMax / 4;
/** Peers asked when this node has reason to think that it missed something. */
const catchUpPeers = 3;
/** Pushed records that may wait for validation; the rest is left to anti-entropy. */
const waitingMax = 256;
/** Records sent in one answer of an exchange. */
const recordsPerExchangeMax = 128;

/** The exchange: hashes of buckets first, then what differs, both ways at once. */
const summaryRequest = 'mesh.summary';
const syncRequest = 'mesh.sync';
const requests = new Set([summaryRequest, syncRequest]);

/** Whether a request belongs to the exchange of records. */
export const isExchange = (name: string): boolean => requests.has(name);

export interface Gossiper {
  start(): void;
  stop(): void;
  /** A link opened: one side of it exchanges digests soon. */
  opened(peer: PeerId): void;
  /** `again`: the record is unchanged. */
  publish(topic: string, body: Uint8Array, again?: boolean): Promise<void>;
  /** Exchanges digests with a few peers now, and returns those peers. */
  catchUp(): Promise<PeerId[]>;
  /** Answers the requests of the exchange. */
  answer(from: PeerId, name: string, body: Uint8Array): Promise<Uint8Array>;
  stats(): Record<string, number>;
}

export interface GossiperDeps {
  readonly self: PeerId;
  readonly host: Host;
  readonly records: Records;
  readonly prng: Prng;
  readonly monoMs: () => Ms;
  readonly wallMs: () => Ms;
  readonly peers: () => PeerId[];
  /** How many there are, linked or not. */
  readonly members: () => number;
  readonly request: (to: PeerId, name: string, body: Uint8Array, t: Ms) => Promise<Uint8Array>;
  readonly deliver: (record: GossipRecord) => void;
}

interface TickThrottle {
  /** Resolves when the caller may run. */
  wait(): Promise<void>;
  /** How many wait. */
  readonly waiting: number;
}

/**
 * Runs one queued job per event-loop iteration, so that a burst of input does not delay the
 * heartbeats behind it.
 */
export function createTickThrottle(): TickThrottle {
  const waiting: (() => void)[] = [];

  function next(): void {
    waiting.shift()?.();
    if (waiting.length > 0) setImmediate(next);
  }

  return {
    wait: () =>
      new Promise((resolve) => {
        waiting.push(resolve);
        if (waiting.length === 1) setImmediate(next);
      }),
    get waiting() {
      return waiting.length;
    },
  };
}

export function createGossiper(deps: GossiperDeps): Gossiper {
  const { host, records, prng } = deps;
  const pubsub = host.services.pubsub;
  const counts = {
    publish_total: 0,
    publish_no_peers_total: 0,
    publish_failed_total: 0,
    gossip_delivered_total: 0,
    gossip_known_total: 0,
    gossip_refused_total: 0,
    gossip_dropped_total: 0,
    exchanges_total: 0,
    exchanges_failed_total: 0,
    exchange_records_total: 0,
  };
  let timer: NodeJS.Timeout | null = null;
  let repeatedMs = deps.monoMs();
  let rounds = 0;
  let agreedExchanges = 0;
  const queue = createTickThrottle();
  /** A newcomer's health record may overtake the member record that carries its certificate. */
  const early = new LRUCache<PeerId, { bytes: Uint8Array; by: PeerId }>({ max: waitingMax });

  async function takeEarly(from: PeerId): Promise<void> {
    const kept = early.get(from);
    early.delete(from);
    if (kept !== undefined) await take(kept.bytes, kept.by);
  }

  async function take(bytes: Uint8Array, by: PeerId): Promise<RecordVerdict> {
    await queue.wait();
    const { verdict, record } = await records.offer(bytes, by);
    if (verdict === 'new' && record !== null) {
      counts.gossip_delivered_total += 1;
      deps.deliver(record);
      if (record.topic === 'members') await takeEarly(record.from);
    } else if (verdict === 'known') counts.gossip_known_total += 1;
    else counts.gossip_refused_total += 1;
    if (verdict === 'refused' && record?.topic === 'health')
      early.set(record.from, { bytes: Uint8Array.from(bytes), by });
    return verdict;
  }

  async function validate(
    relay: PeerId,
    topic: string,
    message: Message,
  ): Promise<TopicValidatorResult> {
    if (message.type !== 'unsigned' || message.topic !== topicPrefix + topic) {
      counts.gossip_refused_total += 1;
      return TopicValidatorResult.Reject;
    }
    if (queue.waiting >= waitingMax) {
      counts.gossip_dropped_total += 1;
      return TopicValidatorResult.Ignore;
    }
    const verdict = await take(message.data, relay);
    if (verdict === 'new') return TopicValidatorResult.Accept;
    // A stale record is harmless; a malformed or forged one counts against the peer.
    return verdict === 'malformed' || verdict === 'forged'
      ? TopicValidatorResult.Reject
      : TopicValidatorResult.Ignore;
  }

  async function say(topic: GossipTopic, body: Uint8Array, again: boolean): Promise<void> {
    const record = await records.say(topic, body);
    if (again && deps.members() > pushedMembersMax) return;
    counts.publish_total += 1;
    try {
      const { recipients } = await pubsub.publish(topicPrefix + topic, record);
      if (recipients.length === 0) counts.publish_no_peers_total += 1;
    } catch {
      // Gossipsub throws while it stops, or when a peer's queue is full; the exchange catches up.
      counts.publish_failed_total += 1;
    }
  }

  async function repeatOwn(): Promise<void> {
    if (deps.monoMs() - repeatedMs < repeatMs) return;
    repeatedMs = deps.monoMs();
    const oldMs = deps.wallMs() - republishMsMax;
    for (const { topic, body, atMs } of records.own())
      if (atMs <= oldMs) await say(topic, body, true);
  }

  async function takeAll(received: readonly Uint8Array[], by: PeerId): Promise<void> {
    counts.exchange_records_total += received.length;
    for (const record of received) await take(record, by);
  }

  const ask = (peer: PeerId, name: string, body: Uint8Array): Promise<Uint8Array> =>
    deps.request(peer, name, body, exchangeTimeoutMs);

  async function exchangeSummaries(peer: PeerId): Promise<void> {
    const hashes = encodeSummary(records.summary());
    const { differs, digest } = decodeDifference(await ask(peer, summaryRequest, hashes));
    const newer = records.newerThan(digest, recordsPerExchangeMax, differs);
    const wants = records.missing(digest, recordsPerExchangeMax);
    const agrees = newer.length === 0 && wants.length === 0;
    agreedExchanges = agrees ? agreedExchanges + 1 : 0;
    if (agrees) return;
    const body = encodeCbor({ records: newer, wants });
    await takeAll(decodeExchange(await ask(peer, syncRequest, body)).records, peer);
  }

  async function exchange(peer: PeerId): Promise<void> {
    counts.exchanges_total += 1;
    try {
      await exchangeSummaries(peer);
    } catch {
      // The peer left or is busy; the next one is asked in a few seconds.
      counts.exchanges_failed_total += 1;
      agreedExchanges = 0;
    }
  }

  async function round(): Promise<void> {
    await repeatOwn();
    rounds += 1;
    const isCalm = agreedExchanges >= agreement.exchangesMin && deps.members() <= pushedMembersMax;
    if (isCalm && rounds % agreement.stretch !== 0) return;
    const peers = deps.peers();
    if (peers.length > 0) await exchange(prng.pick(peers));
  }

  function schedule(): void {
    timer = setTimeout(() => void round().finally(again), exchangePauseMs(prng));
    timer.unref();
  }
  const again = (): void => {
    if (timer !== null) schedule();
  };

  return {
    start() {
      for (const topic of gossipTopicNames) {
        pubsub.topicValidators.set(topicPrefix + topic, (relay, message) =>
          validate(relay.toString(), topic, message),
        );
        pubsub.subscribe(topicPrefix + topic);
      }
      schedule();
    },
    stop() {
      if (timer !== null) clearTimeout(timer);
      timer = null;
    },
    opened(peer) {
      agreedExchanges = 0;
      if (timer === null || deps.self > peer) return;
      setTimeout(
        () => {
          if (timer !== null && deps.peers().includes(peer)) void exchange(peer);
        },
        prng.range(greetMs / 2, greetMs),
      ).unref();
    },
    async catchUp() {
      const peers = prng.shuffle(deps.peers()).slice(0, catchUpPeers);
      await Promise.all(peers.map(exchange));
      return peers;
    },
    async publish(topic, body, again = false) {
      if (!isGossipTopic(topic)) throw new AgentError('bad-request', `no gossip topic ${topic}`);
      decodeGossip(topic, body);
      const last = records.own().find((record) => record.topic === topic)?.body;
      const same = last !== undefined && Buffer.compare(last, body) === 0;
      await say(topic, body, again || same);
    },
    async answer(from, name, body) {
      if (name === summaryRequest) {
        const differs = differingBuckets(decodeSummary(body), records.summary());
        return encodeCbor({ differs, digest: records.digest(differs) });
      }
      const { records: offered, wants } = decodeExchange(body);
      await takeAll(offered, from);
      return encodeCbor({ records: records.pick(wants), wants: [] });
    },
    stats: () => ({ ...counts, gossip_records: records.size }),
  };
}
