/**
 * Signs this node's records and judges those of others. A record counts only when its signature
 * verifies with the key inside the speaker's own peer id and it is newer, by (incarnation, seq),
 * than what is held: it doesn't matter who relayed it, and a replay changes nothing. Where nothing
 * is held of the speaker, what others relay of it counts only within half an hour by its clock, so
 * that an empty store isn't fooled by an old record; speakers say theirs again well before that. A
 * clock may be wrong, the speaker's or ours: what two relays have counts, too, since each hands on
 * only what was renewed lately by a clock that nobody sets.
 */
import type { Ed25519PrivateKey } from '@libp2p/interface';
import { peerIdFromString } from '@libp2p/peer-id';
import type { Ms, PeerId } from '../base/brand.ts';
import {
  compareAge,
  decodeSignedRecord,
  encodeSignedRecord,
  encodeStatement,
  type GossipRecord,
  type GossipTopic,
  type SignedRecord,
} from '../wire/gossip.ts';
import { recordAgeMsMax } from '../wire/gossip-pace.ts';
import { createRecordStore, type RecordStore } from './record-store.ts';

export type Verdict =
  | 'new'
  | 'known'
  | 'stale'
  | 'other-cluster'
  | 'malformed'
  | 'forged'
  | 'refused';

export interface Records
  extends Pick<RecordStore, 'summary' | 'digest' | 'newerThan' | 'missing' | 'pick' | 'size'> {
  /** Signs and holds this node's own word. */
  say(topic: GossipTopic, body: Uint8Array): Promise<Uint8Array>;
  /** Checks a record that this peer handed on; `record` is set unless it was malformed. */
  offer(bytes: Uint8Array, by?: PeerId): Promise<{ verdict: Verdict; record: GossipRecord | null }>;
  /** This node's own records, to be said again. */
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
  /** Whether the speaker's word counts at all. */
  readonly mayGossip: (from: PeerId, topic: string, body: Uint8Array) => Promise<boolean>;
}

async function verify(signed: SignedRecord): Promise<boolean> {
  const { publicKey } = peerIdFromString(signed.record.from);
  return (await publicKey?.verify(signed.statement, signed.signature)) ?? false;
}

/** Speakers whose word one relay has handed on and a second one has not yet. */
const vouchersMax = 4096;

export function createRecords(deps: RecordsDeps): Records {
  const store = createRecordStore(deps);
  const vouchers = new Map<string, PeerId>();
  const { summary, digest, newerThan, missing, pick } = store;
  let seq = 0;

  /** Everything that doesn't need the signature, cheapest first. */
  function weigh(record: GossipRecord, by: PeerId | undefined): Verdict {
    const mine = deps.cluster();
    if (mine !== null && record.cluster !== null && record.cluster !== mine) return 'other-cluster';
    const last = store.last(record.topic, record.from);
    if (last && compareAge(record, last) <= 0) return 'known';
    if (record.from === deps.self && record.incarnation <= deps.incarnation()) return 'known';
    // What is newer than the last word needs no clock: the speaker's may be hours behind.
    // Nor does what the speaker itself brings, over its own link.
    // Nor does a later run of this node's own key, however long ago it spoke: it is to be outbid.
    const known = last !== null || [by, deps.self].includes(record.from);
    if (!known && record.atMs < deps.wallMs() - recordAgeMsMax) return 'stale';
    return 'new';
  }

  /** Whether another relay has handed on something of this speaker before. */
  function isVouched({ topic, from }: GossipRecord, by: PeerId): boolean {
    const key = `${topic}|${from}`;
    const first = vouchers.get(key) ?? by;
    vouchers.delete(key);
    if (first !== by) return true;
    vouchers.set(key, by);
    const [oldest] = vouchers.keys();
    if (vouchers.size > vouchersMax && oldest !== undefined) vouchers.delete(oldest);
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
        if (!(await verify(signed))) return { verdict: 'forged', record };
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
