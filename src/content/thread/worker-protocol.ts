/**
 * The messages between the main thread and the content thread. Each call gets one answer, a value
 * or an error. Byte streams use their own message port with flow control (part-stream.ts). Events
 * arrive unsolicited. Only plain data crosses: CIDs and addresses are text.
 */

import type { MessagePort } from 'node:worker_threads';
import type { CidText, Ms } from '#base/brand.ts';
import type { Reply, Request, SerializedError } from '#base/system/call-protocol.ts';
import type { Provider } from '#base/wire/provider.ts';
import type {
  BackendEvent,
  BlockPlace,
  CopyTo,
  Damage,
  PeekedFile,
  PinStatus,
  StoredItem,
} from '../api.ts';
import type { ImportProfile } from '../ipld/import-profile.ts';
import type { ByteStreams, ContentService } from '../service-api.ts';
import type { RefusedPeer } from '../transfer/transport.ts';

/** The first argument of a read of the service, which says what to read. */
export type Subject<Name extends keyof ByteStreams | 'ls'> = Parameters<ContentService[Name]>[0];

/** A read whose bytes come through `port`. A part of `ls` is a page of the listing in JSON. */
type PortReads = {
  [Name in keyof ByteStreams | 'ls']: (
    subject: Subject<Name>,
    timeoutMs: Ms | undefined,
    port: MessagePort,
  ) => Promise<void>;
};

/** The calls that differ from the service's, since streams and signals can't be cloned. */
export interface StreamOperations extends PortReads {
  add(port: MessagePort, profile?: ImportProfile, copyTo?: CopyTo): Promise<StoredItem>;
  /** Each entry is a CAR. */
  addCar(
    port: MessagePort,
    roots?: readonly string[],
    copyTo?: CopyTo,
    base?: CidText,
  ): Promise<StoredItem[]>;
  /** A block of `lentBytesMin` or more has a buffer of its own. */
  block(where: BlockPlace, timeoutMs?: Ms): Promise<Uint8Array>;
  /** Takes such a buffer back. */
  reuse(buffer: ArrayBuffer): void;
  /** Takes the replies to the thread's `questions`. */
  answers(replies: readonly Reply[]): void;
  peek(where: { cid: CidText; path: string }, timeoutMs?: Ms): Promise<PeekedFile | null>;
}

/** The calls that the content thread serves. */
export type Operations = Omit<ContentService, keyof StreamOperations> & StreamOperations;

/** What the content thread reports. The engine passes it on as it is. */
export type ThreadEvent =
  | BackendEvent
  /** The number of connections refused since the last such event, and the latest one. */
  | { readonly type: 'content-stranger'; readonly count: number; readonly last: RefusedPeer }
  | { readonly type: 'content-damage'; readonly damage: Damage }
  /** The block table was lost or outdated, and this many block files were re-indexed. */
  | { readonly type: 'content-found'; readonly blocks: number }
  /** The provider's record changed. */
  | { readonly type: 'content-moved'; readonly provider: Provider };

export type FromWorker =
  | ThreadEvent
  | { readonly type: 'ready'; readonly provider: Provider }
  | { readonly type: 'refused'; readonly error: SerializedError }
  | { readonly type: 'replies'; readonly replies: readonly Reply[] }
  /** Calls of `MemberFacts`. */
  | { readonly type: 'questions'; readonly requests: readonly Request[] }
  | { readonly type: 'pins'; readonly statuses: readonly PinStatus[] };
