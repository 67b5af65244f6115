/** Generated from dht.proto by scripts/generate/protobuf.ts. */
import type { Codec, DecodeOptions } from 'protons-runtime';
import type { Uint8ArrayList } from 'uint8arraylist';
export interface DhtRecord {
  key?: Uint8Array;
  value?: Uint8Array;
}
export declare namespace DhtRecord {
  const codec: () => Codec<DhtRecord>;
  interface DhtRecordKeyFieldEvent {
    field: '$.key';
    value: Uint8Array;
  }
  interface DhtRecordValueFieldEvent {
    field: '$.value';
    value: Uint8Array;
  }
  function encode(obj: Partial<DhtRecord>): Uint8Array;
  function decode(buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<DhtRecord>): DhtRecord;
  function stream(
    buf: Uint8Array | Uint8ArrayList,
    opts?: DecodeOptions<DhtRecord>,
  ): Generator<DhtRecordKeyFieldEvent | DhtRecordValueFieldEvent>;
}
export interface Peer {
  id?: Uint8Array;
  addresses: Uint8Array[];
}
export declare namespace Peer {
  const codec: () => Codec<Peer>;
  interface PeerIdFieldEvent {
    field: '$.id';
    value: Uint8Array;
  }
  interface PeerAddressesFieldEvent {
    field: '$.addresses[]';
    index: number;
    value: Uint8Array;
  }
  function encode(obj: Partial<Peer>): Uint8Array;
  function decode(buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<Peer>): Peer;
  function stream(
    buf: Uint8Array | Uint8ArrayList,
    opts?: DecodeOptions<Peer>,
  ): Generator<PeerIdFieldEvent | PeerAddressesFieldEvent>;
}
export interface Message {
  type?: number;
  key?: Uint8Array;
  record?: DhtRecord;
  closer: Uint8Array[];
  providers: Uint8Array[];
}
export declare namespace Message {
  const codec: () => Codec<Message>;
  interface MessageTypeFieldEvent {
    field: '$.type';
    value: number;
  }
  interface MessageKeyFieldEvent {
    field: '$.key';
    value: Uint8Array;
  }
  interface MessageRecordKeyFieldEvent {
    field: '$.record.key';
    value: Uint8Array;
  }
  interface MessageRecordValueFieldEvent {
    field: '$.record.value';
    value: Uint8Array;
  }
  interface MessageCloserFieldEvent {
    field: '$.closer[]';
    index: number;
    value: Uint8Array;
  }
  interface MessageProvidersFieldEvent {
    field: '$.providers[]';
    index: number;
    value: Uint8Array;
  }
  function encode(obj: Partial<Message>): Uint8Array;
  function decode(buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<Message>): Message;
  function stream(
    buf: Uint8Array | Uint8ArrayList,
    opts?: DecodeOptions<Message>,
  ): Generator<
    | MessageTypeFieldEvent
    | MessageKeyFieldEvent
    | MessageRecordKeyFieldEvent
    | MessageRecordValueFieldEvent
    | MessageCloserFieldEvent
    | MessageProvidersFieldEvent
  >;
}
