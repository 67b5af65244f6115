/**
 * Stores the newest record of each publisher and topic, and finds those that a peer lacks. A record
 * that was not renewed for half an hour is not offered to a peer that knows nothing of its
 * publisher. The peer would refuse it each time, and it would crowd out current records.
 */
import type { Ms, PeerId } from '#base/brand.ts';
import {
  compareAge,
  type Digest,
  encodeSignedRecord,
  type GossipRecord,
  type SignedRecord,
} from '#base/wire/cluster/gossip.ts';
import { recordAgeMsMax } from '#base/wire/cluster/gossip-pace.ts';
import { type Mark, markOf, summarize } from './record-buckets.ts';

/** The most records held; beyond it the oldest is evicted. */
const recordsMax = 4096;

export interface RecordStore {
  /** Replaces the publisher's record on this topic. */
  hold(signed: SignedRecord): void;
  last(topic: string, from: PeerId): GossipRecord | null;
  all(): GossipRecord[];
  /** Bucket hashes of the current records. */
  summary(): Uint8Array;
  /** The current records, in these buckets or in all. */
  digest(buckets?: readonly number[]): Digest;
  /** Records that a holder of `digest` lacks, as they travel, at most `max`; of these buckets. */
  newerThan(digest: Digest, max: number, buckets?: readonly number[]): Uint8Array[];
  /** Keys in `digest` that are newer than what is held, at most `max`. */
  missing(digest: Digest, max: number): [string, PeerId][];
  /** The records of these keys, as they travel. */
  pick(keys: readonly (readonly [string, PeerId])[]): Uint8Array[];
  readonly size: number;
}

interface Held {
  readonly signed: SignedRecord;
  readonly mark: Mark;
  /** Monotonic, since either wall clock may be wrong. */
  readonly renewedMs: Ms;
}

const keyOf = (topic: string, from: PeerId): string => `${topic}|${from}`;

const lineOf = ({ topic, from, incarnation, seq }: GossipRecord): Digest[number] => [
  topic,
  from,
  incarnation,
  seq,
];

export function createRecordStore(deps: {
  readonly self: PeerId;
  readonly monoMs: () => Ms;
}): RecordStore {
  const held = new Map<string, Held>();
  const isCurrent = ({ renewedMs }: Held): boolean => deps.monoMs() - renewedMs <= recordAgeMsMax;
  /** In these buckets or in all. */
  function heldIn(buckets?: readonly number[]): Held[] {
    const wanted = new Set(buckets);
    const all = [...held.values()];
    return buckets === undefined ? all : all.filter(({ mark }) => wanted.has(mark.bucket));
  }

  return {
    hold(signed) {
      const key = keyOf(signed.record.topic, signed.record.from);
      held.delete(key);
      held.set(key, { signed, mark: markOf(lineOf(signed.record)), renewedMs: deps.monoMs() });
      if (held.size <= recordsMax) return;
      // Insertion order is the order of renewal: the first is the one not heard of for longest.
      for (const [oldest, one] of held) {
        if (one.signed.record.from === deps.self) continue;
        held.delete(oldest);
        return;
      }
    },
    last: (topic, from) => held.get(keyOf(topic, from))?.signed.record ?? null,
    all: () => heldIn().map(({ signed }) => signed.record),
    summary: () =>
      summarize(
        heldIn()
          .filter(isCurrent)
          .map(({ mark }) => mark),
      ),
    digest: (buckets) =>
      heldIn(buckets)
        .filter(isCurrent)
        .map(({ signed }) => lineOf(signed.record)),
    newerThan(digest, max, buckets) {
      const theirs = new Map(
        digest.map(([topic, from, incarnation, at]) => [
          keyOf(topic, from),
          { incarnation, seq: at },
        ]),
      );
      const newer: Uint8Array[] = [];
      for (const one of heldIn(buckets)) {
        if (newer.length >= max) break;
        const { record } = one.signed;
        const other = theirs.get(keyOf(record.topic, record.from));
        // A peer that knows the publisher takes any newer record, which may be from its own last
        // run.
        const lacks = other ? compareAge(record, other) > 0 : isCurrent(one);
        if (lacks) newer.push(encodeSignedRecord(one.signed));
      }
      return newer;
    },
    missing: (digest, max) =>
      digest
        .filter(([topic, from, incarnation, at]) => {
          const mine = held.get(keyOf(topic, from))?.signed.record;
          return from !== deps.self && (!mine || compareAge({ incarnation, seq: at }, mine) > 0);
        })
        .slice(0, max)
        .map(([topic, from]) => [topic, from]),
    pick: (keys) =>
      keys.flatMap(([topic, from]) => {
        const one = held.get(keyOf(topic, from));
        return one ? [encodeSignedRecord(one.signed)] : [];
      }),
    get size() {
      return held.size;
    },
  };
}
