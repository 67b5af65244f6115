/**
 * What the content thread implements. The thread's protocol (thread/worker-protocol.ts) is derived
 * from it.
 */

import type { CidText } from '#base/brand.ts';
import type { Provider } from '#base/wire/provider.ts';
import type { NetworkKeys } from '#base/wire/trust/network-key.ts';
import type { Adds } from './adds.ts';
import type {
  BlockPlace,
  ListedFile,
  PeekedFile,
  PlainOperations,
  SendSettings,
  WantedBlock,
} from './api.ts';
import type { OnPage } from './ipld/list-tree.ts';
import type { FilePart, ReadOptions } from './reads.ts';
import type { KuboLink } from './stores/kubo/kubo-link.ts';

/** The reads that yield bytes. Each crosses to the main thread through a message port. */
export interface ByteStreams {
  cat(where: FilePart, options: ReadOptions): AsyncGenerator<Uint8Array>;
  catEach(files: readonly ListedFile[], options: ReadOptions): AsyncGenerator<Uint8Array>;
  blockBatch(wanted: readonly WantedBlock[], options: ReadOptions): AsyncGenerator<Uint8Array>;
  car(cid: CidText, options: ReadOptions): AsyncGenerator<Uint8Array>;
  exportCar(cids: readonly CidText[], options: ReadOptions): AsyncGenerator<Uint8Array>;
}

export interface ContentService extends PlainOperations, ByteStreams, Adds {
  provider(): Provider;
  setProviders(providers: readonly Provider[]): void;
  setOnDemand(is: boolean): void;
  setSendLimit(settings: SendSettings): void;
  /** Applies to new connections. */
  setNetworkKeys(keys: NetworkKeys): void;
  setKubo(link: KuboLink): void;
  unclaimAdded(cids: readonly CidText[]): void;
  block(where: BlockPlace, options: ReadOptions): Promise<Uint8Array>;
  peek(where: { cid: CidText; path: string }, options: ReadOptions): Promise<PeekedFile | null>;
  ls(where: { cid: CidText; path: string }, options: ReadOptions, onPage: OnPage): Promise<void>;
  pin(cids: readonly CidText[]): void;
  unpin(cid: CidText): Promise<void>;
  stop(): Promise<void>;
}
