/**
 * The records that many nodes of one process hold: each is read once for all of them, and its
 * signature is a number in one list, taken for good. What a node holds, offers and lacks is decided
 * by the store that agents have. Bytes are as many as with real signatures.
 */
import type { Ms, PeerId } from '#base/brand.ts';
import {
  compareAge,
  encodeSignedRecord,
  encodeStatement,
  type GossipRecord,
  type GossipTopic,
  type SignedRecord,
} from '#base/wire/cluster/gossip.ts';
import { createRecordStore } from '#cluster/mesh/record-store.ts';
import type { Records } from '#cluster/mesh/records.ts';

const signatureBytes = 64;
const cluster = '0123456789abcdef0123456789abcdef';

export interface SharedRecords {
  /** The records as `self` holds them; `know` adds one that came long ago. */
  of(self: PeerId): Records & { know(signed: SignedRecord): void };
  sign(record: Pick<GossipRecord, 'topic' | 'from' | 'seq' | 'body'>): SignedRecord;
}

export function createSharedRecords(options: {
  readonly monoMs: () => Ms;
  readonly incarnation: number;
}): SharedRecords {
  const { monoMs, incarnation } = options;
  const said: SignedRecord[] = [];

  function sign(given: Pick<GossipRecord, 'topic' | 'from' | 'seq' | 'body'>): SignedRecord {
    const record = { ...given, cluster, incarnation, atMs: incarnation + Math.round(monoMs()) };
    const signature = Buffer.alloc(signatureBytes);
    signature.writeUInt32LE(said.length);
    const signed = { record, statement: encodeStatement(record), signature };
    said.push(signed);
    return signed;
  }

  /** The signature comes last. */
  function read(bytes: Uint8Array): SignedRecord {
    const number = Buffer.from(bytes.slice(-signatureBytes)).readUInt32LE();
    const signed = said[number];
    if (signed === undefined) throw new Error(`nobody said record ${number}`);
    return signed;
  }

  return {
    sign,
    of(self) {
      const store = createRecordStore({ self, monoMs });
      const { summary, digest, newerThan, missing, pick } = store;
      const lastSeq = (topic: GossipTopic): number => store.last(topic, self)?.seq ?? 0;
      return {
        summary,
        digest,
        newerThan,
        missing,
        pick,
        know: store.hold,
        say: async (topic, body) => {
          const signed = sign({ topic, from: self, seq: lastSeq(topic) + 1, body });
          store.hold(signed);
          return encodeSignedRecord(signed);
        },
        offer: async (bytes) => {
          const signed = read(bytes);
          const { record } = signed;
          const last = store.last(record.topic, record.from);
          if (last !== null && compareAge(record, last) <= 0) return { verdict: 'known', record };
          store.hold(signed);
          return { verdict: 'new', record };
        },
        own: () => store.all().filter(({ from }) => from === self),
        get size() {
          return store.size;
        },
      };
    },
  };
}
