/**
 * The messages between the main thread and the content thread. Each call gets one answer, a value
 * or an error. Byte streams use their own message port with flow control (part-stream.ts). Events
 * arrive unsolicited. Only plain data crosses: CIDs and addresses are text.
 */

import type { MessagePort } from 'node:worker_threads';
import type { CidText, Ms } from '../../base/brand.ts';
import type { Reply, SerializedError } from '../../system/call-protocol.ts';
import type { NetworkKeys } from '../../wire/network-key.ts';
import type { BlockPlace, LooseRoots, PinStatus, Provider, StoredItem } from '../api.ts';
import type { BackendEvent } from '../backend.ts';
import type { ImportProfile } from '../formats/import-profile.ts';
import type { FilePart } from '../reads.ts';
import type { KuboLink, KuboOptions } from '../stores/kubo/kubo-link.ts';
import type { RefusedPeer } from '../transfer/transport.ts';
import type { SmallFile } from './small-file.ts';

/** The free space needed to rebuild the largest database in `dir` at any time. */
export interface DatabaseSpace {
  readonly dir: string;
  /** Fixed part, in bytes. */
  readonly leastBytes: number;
  /** Additional part, as a multiple of the database's size. */
  readonly times: number;
}

export interface EmbeddedOptions {
  /** Folder of this engine alone; made if missing. */
  readonly dir: string;
  /** Multiaddrs to listen on; port 0 takes a free one. */
  readonly listen: readonly string[];
  /** Multiaddrs to announce; empty: the listen addresses. */
  readonly announce?: readonly string[];
  /** Swarm key file's text, or its 64 hex digits; or several of them. */
  readonly networkKey: string | NetworkKeys;
  /** Bytes of the disk that content leaves free. @default 256 MiB */
  readonly reserveBytes?: number;
  /** Raises the reserve if this database needs more. */
  readonly roomFor?: DatabaseSpace;
  /** Limit on the bytes of all blocks; null: only the disk limits them. @default null */
  readonly storeBytesMax?: number | null;
  /** Set if this machine has a kubo. */
  readonly kubo?: KuboOptions | undefined;
  /** Base URLs of trustless gateways that pins may fetch from. @default none */
  readonly gateways?: readonly string[];
  /** A pin's attempt ends after this long without a block. @default 120_000 */
  readonly stallMs?: Ms;
  /** Longest pause between attempts. @default 300_000 */
  readonly backoffMsMax?: Ms;
}

/** The operations of the content thread. On the main thread each returns a promise. */
export interface Operations {
  add(port: MessagePort, profile?: ImportProfile): StoredItem;
  addSmall(file: SmallFile, profile?: ImportProfile): StoredItem;
  /** The CAR is the content of the only entry. */
  addCar(port: MessagePort): StoredItem[];
  releaseAdded(cids: readonly CidText[]): null;
  block(where: BlockPlace, timeoutMs: Ms): Uint8Array;
  cat(where: FilePart, timeoutMs: Ms, port: MessagePort): null;
  car(cid: CidText, timeoutMs: Ms, port: MessagePort): null;
  /** Each part is a page of the listing in JSON, so that a long one blocks no thread. */
  ls(where: { cid: CidText; path: string }, timeoutMs: Ms, port: MessagePort): null;
  exportCar(cids: readonly CidText[], timeoutMs: Ms, port: MessagePort): null;
  setProviders(providers: readonly Provider[]): null;
  setNetworkKeys(keys: NetworkKeys): null;
  setKubo(link: KuboLink): null;
  pin(cids: readonly CidText[]): null;
  unpin(cid: CidText): null;
  pins(after?: CidText | null, limit?: number): PinStatus[];
  pinsOf(cids: readonly CidText[]): PinStatus[];
  abandoned(cids: readonly CidText[]): CidText[];
  looseRoots(after: number): LooseRoots;
  prove(cid: CidText, blockIndex: number, nonce: string): string;
  verify(cid: CidText): { blocks: number; bytes: number };
  collectGarbage(spared: readonly CidText[]): { blocks: number; bytes: number };
  usage(): { bytesStored: number; bytesFree: number; blocks: number };
  stop(): null;
}

/** The handlers in the content thread. */
export type OperationHandlers = {
  [K in keyof Operations]: (
    ...args: Parameters<Operations[K]>
  ) => ReturnType<Operations[K]> | Promise<ReturnType<Operations[K]>>;
};

/** Stored data that was found damaged, and is fetched or made anew. */
export interface Damage {
  readonly what: 'block' | 'host-key';
  readonly detail: string;
}

export type FromWorker =
  | { readonly type: 'ready'; readonly provider: Provider }
  | { readonly type: 'refused'; readonly error: SerializedError }
  /** Its addresses changed. */
  | { readonly type: 'moved'; readonly provider: Provider }
  | { readonly type: 'replies'; readonly replies: readonly Reply[] }
  /** The number of connections refused since the last such message, and the latest one. */
  | { readonly type: 'strangers'; readonly count: number; readonly last: RefusedPeer }
  /** The block table was lost or outdated, and this many block files were re-indexed. */
  | { readonly type: 'found'; readonly blocks: number }
  | { readonly type: 'backend'; readonly event: BackendEvent }
  | { readonly type: 'damage'; readonly damage: Damage }
  | { readonly type: 'pins'; readonly statuses: readonly PinStatus[] };
