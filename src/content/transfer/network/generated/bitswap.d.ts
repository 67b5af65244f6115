/** Generated from bitswap.proto by scripts/generate/protobuf.ts. */
import type { Codec, DecodeOptions } from 'protons-runtime';
import type { Uint8ArrayList } from 'uint8arraylist';
export interface WantlistEntry {
  cid?: Uint8Array;
  priority?: number;
  cancel?: boolean;
  sendDontHave?: boolean;
}
export declare namespace WantlistEntry {
  const codec: () => Codec<WantlistEntry>;
  interface WantlistEntryCidFieldEvent {
    field: '$.cid';
    value: Uint8Array;
  }
  interface WantlistEntryPriorityFieldEvent {
    field: '$.priority';
    value: number;
  }
  interface WantlistEntryCancelFieldEvent {
    field: '$.cancel';
    value: boolean;
  }
  interface WantlistEntrySendDontHaveFieldEvent {
    field: '$.sendDontHave';
    value: boolean;
  }
  function encode(obj: Partial<WantlistEntry>): Uint8Array;
  function decode(
    buf: Uint8Array | Uint8ArrayList,
    opts?: DecodeOptions<WantlistEntry>,
  ): WantlistEntry;
  function stream(
    buf: Uint8Array | Uint8ArrayList,
    opts?: DecodeOptions<WantlistEntry>,
  ): Generator<
    | WantlistEntryCidFieldEvent
    | WantlistEntryPriorityFieldEvent
    | WantlistEntryCancelFieldEvent
    | WantlistEntrySendDontHaveFieldEvent
  >;
}
export interface Wantlist {
  entries: WantlistEntry[];
}
export declare namespace Wantlist {
  const codec: () => Codec<Wantlist>;
  interface WantlistEntriesCidFieldEvent {
    field: '$.entries[].cid';
    value: Uint8Array;
    index: number;
  }
  interface WantlistEntriesPriorityFieldEvent {
    field: '$.entries[].priority';
    value: number;
    index: number;
  }
  interface WantlistEntriesCancelFieldEvent {
    field: '$.entries[].cancel';
    value: boolean;
    index: number;
  }
  interface WantlistEntriesSendDontHaveFieldEvent {
    field: '$.entries[].sendDontHave';
    value: boolean;
    index: number;
  }
  function encode(obj: Partial<Wantlist>): Uint8Array;
  function decode(buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<Wantlist>): Wantlist;
  function stream(
    buf: Uint8Array | Uint8ArrayList,
    opts?: DecodeOptions<Wantlist>,
  ): Generator<
    | WantlistEntriesCidFieldEvent
    | WantlistEntriesPriorityFieldEvent
    | WantlistEntriesCancelFieldEvent
    | WantlistEntriesSendDontHaveFieldEvent
  >;
}
export interface Block {
  prefix?: Uint8Array;
  data?: Uint8Array;
}
export declare namespace Block {
  const codec: () => Codec<Block>;
  interface BlockPrefixFieldEvent {
    field: '$.prefix';
    value: Uint8Array;
  }
  interface BlockDataFieldEvent {
    field: '$.data';
    value: Uint8Array;
  }
  function encode(obj: Partial<Block>): Uint8Array;
  function decode(buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<Block>): Block;
  function stream(
    buf: Uint8Array | Uint8ArrayList,
    opts?: DecodeOptions<Block>,
  ): Generator<BlockPrefixFieldEvent | BlockDataFieldEvent>;
}
export interface BlockPresence {
  cid?: Uint8Array;
  type: number;
}
export declare namespace BlockPresence {
  const codec: () => Codec<BlockPresence>;
  interface BlockPresenceCidFieldEvent {
    field: '$.cid';
    value: Uint8Array;
  }
  interface BlockPresenceTypeFieldEvent {
    field: '$.type';
    value: number;
  }
  function encode(obj: Partial<BlockPresence>): Uint8Array;
  function decode(
    buf: Uint8Array | Uint8ArrayList,
    opts?: DecodeOptions<BlockPresence>,
  ): BlockPresence;
  function stream(
    buf: Uint8Array | Uint8ArrayList,
    opts?: DecodeOptions<BlockPresence>,
  ): Generator<BlockPresenceCidFieldEvent | BlockPresenceTypeFieldEvent>;
}
export interface Message {
  wantlist?: Uint8Array;
  blocks: Block[];
  presences: BlockPresence[];
}
export declare namespace Message {
  const codec: () => Codec<Message>;
  interface MessageWantlistFieldEvent {
    field: '$.wantlist';
    value: Uint8Array;
  }
  interface MessageBlocksPrefixFieldEvent {
    field: '$.blocks[].prefix';
    value: Uint8Array;
    index: number;
  }
  interface MessageBlocksDataFieldEvent {
    field: '$.blocks[].data';
    value: Uint8Array;
    index: number;
  }
  interface MessagePresencesCidFieldEvent {
    field: '$.presences[].cid';
    value: Uint8Array;
    index: number;
  }
  interface MessagePresencesTypeFieldEvent {
    field: '$.presences[].type';
    value: number;
    index: number;
  }
  function encode(obj: Partial<Message>): Uint8Array;
  function decode(buf: Uint8Array | Uint8ArrayList, opts?: DecodeOptions<Message>): Message;
  function stream(
    buf: Uint8Array | Uint8ArrayList,
    opts?: DecodeOptions<Message>,
  ): Generator<
    | MessageWantlistFieldEvent
    | MessageBlocksPrefixFieldEvent
    | MessageBlocksDataFieldEvent
    | MessagePresencesCidFieldEvent
    | MessagePresencesTypeFieldEvent
  >;
}
