/** What the block exchange and the transport between members (`tls/`) have in common. */
import type { PrivateKey } from '@libp2p/interface';
import type { CID } from 'multiformats/cid';
import type { Ms } from '#base/brand.ts';
import type { NetworkKeys } from '#base/wire/trust/network-key.ts';
import type { SilenceWatch } from '#cluster/mesh/pnet/silence-watch.ts';
import type { BlockKey } from '../ipld/cid-text.ts';
import type { BlockStore } from '../stores/block-store.ts';
import type { Admission } from './admission.ts';
import type { SendLimit } from './send-limit.ts';

export type ServedBlocks = Pick<BlockStore, 'bytesOf' | 'get'>;

export interface Want {
  readonly cid: CID;
  readonly kind: 'have' | 'block' | 'cancel';
}

/** A block that a member sends unasked while it adds content. */
export interface PushedBlock {
  /** The sender's number for the add. */
  readonly add: number;
  readonly key: BlockKey;
  readonly bytes: Uint8Array;
}

/** The number of every add that is one small file. */
export const smallFileAdd = 0;

/** The bytes match the key. Resolves when more blocks can be taken. */
export type PushHandler = (from: string, block: PushedBlock) => Promise<void>;

export interface HostHandlers {
  /** Part of a block arrived. On a slow link, complete blocks arrive far apart. */
  onBytes(from: string): void;
  /** The bytes match `cid`. */
  onBlock(from: string, cid: CID, bytes: Uint8Array): void;
  onPresence(from: string, cid: CID, has: boolean): void;
  /** `connected` is reported for every new connection, and its opposite when the last one ends. */
  onLink(peer: string, connected: boolean): void;
  /** One of several connections has ended, and the wants that it carried are lost. */
  onWantsLost(peer: string): void;
  /** The peer's connections were cut because they had gone silent, and none has replaced them. */
  onSilent(peer: string): void;
}

/** A peer whose connection was refused. */
export interface RefusedPeer {
  readonly code: 'handshake-failed' | 'not-a-member';
  readonly address: string;
  readonly peer: string | null;
}

export type RequestHandler = (request: Uint8Array, gone: AbortSignal) => Promise<Uint8Array>;

/** A request and its answer must end within this time. */
export const requestMsMax: Ms = 120_000;
export const requestBytesMax = 256;
/** The first byte of a request for a part of a snapshot (snapshot-stream.ts). */
export const snapshotMark = 0x80;
/** The limit on one peer's open requests. */
export const requestsMax = 1024;

/** Single requests beside the wants. Only nodes with a kubo answer (sources/member-kubos.ts). */
export interface BlockRequests {
  /** The connected members that answer requests. */
  peers(): string[];
  ask(peer: string, request: Uint8Array, signal: AbortSignal): Promise<Uint8Array>;
}

export interface TransportDeps {
  readonly privateKey: PrivateKey;
  /** Called for every connection, because the keys may change while the host runs. */
  readonly networkKeys: () => NetworkKeys;
  readonly admission: Admission;
  readonly watch: Pick<SilenceWatch, 'add'>;
  readonly limit: SendLimit;
  readonly store: ServedBlocks;
  readonly handlers: HostHandlers;
  /** null if this node answers no requests. */
  readonly onRequest: RequestHandler | null;
  /** Answers the requests that begin with `snapshotMark`. */
  readonly onSnapshot?: RequestHandler;
  /** null if this node takes no pushed blocks. */
  readonly onPush: PushHandler | null;
  readonly onRefused: (refused: RefusedPeer) => void;
}
