/**
 * The messages between the main thread and the content thread. Each call gets one answer, a value
 * or an error. Byte streams use their own message port with flow control (part-stream.ts). Events
 * arrive unsolicited. Only plain data crosses: CIDs and addresses are text.
 */

import type { MessagePort } from 'node:worker_threads';
import type { CidText, Ms } from '../../base/brand.ts';
import type { Reply, SerializedError } from '../../system/call-protocol.ts';
import type { CallContext } from '../../system/call-server.ts';
import type { NetworkKeys } from '../../wire/network-key.ts';
import type { CopySize } from '../../wire/node-message.ts';
import type {
  BackendEvent,
  BlockPlace,
  CopyTo,
  Damage,
  ListedFile,
  LooseRoots,
  PinStatus,
  Provider,
  Reclaimed,
  SmallFile,
  StoredItem,
} from '../api.ts';
import type { ImportProfile } from '../formats/import-profile.ts';
import type { FilePart } from '../reads.ts';
import type { KuboLink } from '../stores/kubo/kubo-link.ts';
import type { RefusedPeer } from '../transfer/transport.ts';

/** The operations of the content thread. On the main thread each returns a promise. */
export interface Operations {
  add(port: MessagePort, profile?: ImportProfile, copyTo?: CopyTo): StoredItem;
  addSmall(file: SmallFile, profile?: ImportProfile, copyTo?: CopyTo): StoredItem;
  /** Each entry is a CAR. */
  addCar(
    port: MessagePort,
    roots?: readonly string[],
    copyTo?: CopyTo,
    base?: CidText,
  ): StoredItem[];
  releaseAdded(cids: readonly CidText[]): null;
  /** A block of `lentBytesMin` or more has a buffer of its own. */
  block(where: BlockPlace, timeoutMs: Ms): Uint8Array;
  /** Takes such a buffer back. */
  reuse(buffer: ArrayBuffer): null;
  cat(where: FilePart, timeoutMs: Ms, port: MessagePort): null;
  /** Each part is one file. */
  catEach(files: readonly ListedFile[], timeoutMs: Ms, port: MessagePort): null;
  car(cid: CidText, timeoutMs: Ms, port: MessagePort): null;
  /** Each part is a page of the listing in JSON, so that a long one blocks no thread. */
  ls(where: { cid: CidText; path: string }, timeoutMs: Ms, port: MessagePort): null;
  exportCar(cids: readonly CidText[], timeoutMs: Ms, port: MessagePort): null;
  setProviders(providers: readonly Provider[]): null;
  setNetworkKeys(keys: NetworkKeys): null;
  setKubo(link: KuboLink): null;
  setWritesRows(writesRows: boolean): null;
  pin(cids: readonly CidText[]): null;
  unpin(cid: CidText): null;
  pins(after?: CidText | null, limit?: number): PinStatus[];
  pinsOf(cids: readonly CidText[]): PinStatus[];
  abandoned(cids: readonly CidText[]): CidText[];
  looseRoots(after: number): LooseRoots;
  sizesOf(cids: readonly CidText[]): (CopySize | null)[];
  retry(cid: CidText | null): number;
  reclaim(inUsersKubo: boolean): Reclaimed;
  prove(cid: CidText, blockIndex: number, nonce: string): string;
  verify(cid: CidText): { blocks: number; bytes: number };
  collectGarbage(spared: readonly CidText[]): { blocks: number; bytes: number };
  usage(): { bytesStored: number; bytesFree: number; blocks: number };
  stop(): null;
}

/** The handlers in the content thread. */
export type OperationHandlers = {
  [K in keyof Operations]: (
    this: CallContext,
    ...args: Parameters<Operations[K]>
  ) => ReturnType<Operations[K]> | Promise<ReturnType<Operations[K]>>;
};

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
