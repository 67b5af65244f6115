/** The settings of a node's content: its store, its port, and the timing of its pins. */
import type { Ms } from '#base/brand.ts';
import type { NetworkKeys } from '#base/wire/trust/network-key.ts';
import type { KuboOptions } from './kubo/kubo-link.ts';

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
  /** See `Provider.onDemand`. @default false */
  readonly onDemand?: boolean;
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
  /** The settings of `ipfsNetwork`, and a folder for the process that fetches. @default none */
  readonly ipfsNetwork?: {
    readonly fetch: boolean;
    readonly dir: string;
    readonly bootstrap: readonly string[];
    readonly routers?: readonly string[];
    readonly allowPrivateAddresses: boolean;
  };
  /** A pin's attempt ends after this long without a block. @default 120_000 */
  readonly stallMs?: Ms;
  /** Longest pause between attempts. @default 300_000 */
  readonly backoffMsMax?: Ms;
}
