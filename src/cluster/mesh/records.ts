/**
 * Signs this node's gossip records and validates those of others. A record is accepted only if its
 * signature matches the publisher's peer id and its (incarnation, seq) is newer than the stored
 * one, so relaying is safe and a replay has no effect.
 *
 * A relayed record of an unknown publisher must be less than half an hour old, so that an empty
 * store does not accept a stale one. Because wall clocks may be wrong, it is also accepted if two
 * relays offer it: each relays only what was renewed recently by its monotonic clock.
 */

import { createPublicKey, type KeyObject, verify } from 'node:crypto';
import type { Ed25519PrivateKey } from '@libp2p/interface';
import { peerIdFromString } from '@libp2p/peer-id';
import { LRUCache } from 'lru-cache';
import type { Ms, PeerId } from '#base/brand.ts';
import { membersMax } from '#base/wire/cluster/configuration.ts';
import {
  compareAge,
  decodeSignedRecord,
  encodeSignedRecord,
  encodeStatement,
  type GossipRecord,
  type GossipTopic,
  type SignedRecord,
} from '#base/wire/cluster/gossip.ts';
import { recordAgeMsMax } from '#base/wire/cluster/gossip-pace.ts';
import { createRecordStore, type RecordStore } from './record-store.ts';

export type RecordVerdict =
  'new' | 'known' | 'stale' | 'other-cluster' | 'malformed' | 'forged' | 'refused';

export interface Records
  extends Pick<RecordStore, 'summary' | 'digest' | 'newerThan' | 'missing' | 'pick' | 'size'> {
  /** Signs and stores this node's own record. */
  say(topic: GossipTopic, body: Uint8Array): Promise<Uint8Array>;
  /** Checks a record that this peer handed on; `record` is set unless it was malformed. */
  offer(
    bytes: Uint8Array,
    by?: PeerId,
  ): Promise<{ verdict: RecordVerdict; record: GossipRecord | null }>;
  /** This node's own records, for republishing. */
  own(): GossipRecord[];
}

export interface RecordsDeps {
  readonly self: PeerId;
  readonly privateKey: Ed25519PrivateKey;
  /** This run's; it may rise. */
  readonly incarnation: () => number;
  readonly cluster: () => string | null;
  readonly wallMs: () => Ms;
  readonly monoMs: () => Ms;
  /** Whether records of this publisher are accepted at all. */
  readonly mayGossip: (from: PeerId, topic: string, body: Uint8Array) => Promise<boolean>;
}

/** libp2p would decode the id and import the key for each record, which doubles the cost. */
const publicKeys = new LRUCache<PeerId, KeyObject>({
  max: membersMax,
  memoMethod: (peer) => {
    const { publicKey } = peerIdFromString(peer);
    if (publicKey?.type !== 'Ed25519') throw new Error(`${peer} contains no Ed25519 key`);
    const x = Buffer.from(publicKey.raw).toString('base64url');
    return createPublicKey({ format: 'jwk', key: { kty: 'OKP', crv: 'Ed25519', x } });
  },
});

const isSigned = ({ record, statement, signature }: SignedRecord): boolean =>
  verify(null, statement, publicKeys.memo(record.from), signature);

/** Publishers whose record came from one relay and awaits a second. */
const vouchersMax = 4096;

export function createRecords(deps: RecordsDeps): Records {
  const store = createRecordStore(deps);
  const vouchers = new LRUCache<string, PeerId>({ max: vouchersMax });
  const { summary, digest, newerThan, missing, pick } = store;
  let seq = 0;

  /** Everything that doesn't need the signature, cheapest first. */
  function weigh(record: GossipRecord, by: PeerId | undefined): RecordVerdict {
    const mine = deps.cluster();
    if (mine !== null && record.cluster !== null && record.cluster !== mine) return 'other-cluster';
    const last = store.last(record.topic, record.from);
    if (last && compareAge(record, last) <= 0) return 'known';
    if (record.from === deps.self && record.incarnation <= deps.incarnation()) return 'known';
    // No age check for a known publisher, whose clock may be hours behind, or for one that sends
    // its record directly. Nor for this node's own key: a higher incarnation must be exceeded,
    // however old it is.
    const known = last !== null || [by, deps.self].includes(record.from);
    if (!known && record.atMs < deps.wallMs() - recordAgeMsMax) return 'stale';
    return 'new';
  }

  /** Whether another relay has handed on something of this publisher before. */
  function isVouched({ topic, from }: GossipRecord, by: PeerId): boolean {
    const key = `${topic}|${from}`;
    const first = vouchers.get(key) ?? by;
    vouchers.delete(key);
    if (first !== by) return true;
    vouchers.set(key, by);
    return false;
  }

  return {
    summary,
    digest,
    newerThan,
    missing,
    pick,
    async say(topic, body) {
      seq += 1;
      const record: GossipRecord = {
        topic,
        from: deps.self,
        cluster: deps.cluster(),
        incarnation: deps.incarnation(),
        seq,
        atMs: deps.wallMs(),
        body,
      };
      const statement = encodeStatement(record);
      const signed = { record, statement, signature: await deps.privateKey.sign(statement) };
      store.hold(signed);
      return encodeSignedRecord(signed);
    },
    async offer(bytes, by) {
      let signed: SignedRecord;
      try {
        signed = decodeSignedRecord(bytes);
      } catch {
        return { verdict: 'malformed', record: null };
      }
      const { record } = signed;
      const verdict = weigh(record, by);
      const relay = verdict === 'stale' ? by : undefined;
      if (verdict !== 'new' && relay === undefined) return { verdict, record };
      try {
        if (!isSigned(signed)) return { verdict: 'forged', record };
      } catch {
        // Not a peer id, or one without a key inside.
        return { verdict: 'forged', record };
      }
      if (relay !== undefined && !isVouched(record, relay)) return { verdict, record };
      if (!(await deps.mayGossip(record.from, record.topic, record.body)))
        return { verdict: 'refused', record };
      // Another copy may have been taken while this one was verified.
      if (weigh(record, by) !== verdict) return { verdict: 'known', record };
      store.hold(signed);
      return { verdict: 'new', record };
    },
    own: () =>
      store
        .all()
        .filter((record) => record.from === deps.self && record.incarnation === deps.incarnation()),
    get size() {
      return store.size;
    },
  };
}
