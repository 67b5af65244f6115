/**
 * The agent's side of the child process that talks to the IPFS network. That process has its own
 * key, and neither the network key nor the store. It runs only while it is needed.
 */
import type { CidText, Ms } from '#base/brand.ts';
import { type ChildService, createChildService } from '#base/system/child-service.ts';
import { workerFile } from '#base/worker-file.ts';

export interface NetworkSettings {
  /** For the process's key and the peers that it saves. No other process may use it. */
  readonly dir: string;
  readonly bootstrap: readonly string[];
  readonly routers?: readonly string[];
  readonly allowPrivateAddresses: boolean;
}

/** One attempt to fetch a pin. Its blocks share the providers that were found. */
export interface Attempt {
  readonly id: number;
  readonly root: CidText;
  /** Multiaddrs that are asked before the DHT. */
  readonly origins: readonly string[];
}

/** Each function rejects with the reason for its failure. */
export interface NetworkFunctions {
  /** Resolves once a peer of the DHT has answered. */
  reach(): Promise<void>;
  /** Resolves once most of the closest peers return this provider record. */
  provide(cid: CidText, address: string): Promise<void>;
  /** Resolves once most of the closest peers return this IPNS record. */
  publish(id: string, record: Uint8Array): Promise<void>;
  /** The newest IPNS record that other peers have. */
  resolve(id: string): Promise<Uint8Array>;
  /** Resolves if the gateway serves the block as kubo needs it, by HTTPS and HTTP/2. */
  checkGateway(url: string, cid: CidText): Promise<void>;
  /** The providers of the block's nearest `ancestors` are tried too. */
  block(
    attempt: Attempt,
    cid: CidText,
    ancestors?: readonly CidText[],
  ): Promise<{ bytes: Uint8Array; provider: string }>;
}

export type NetworkService = ChildService<NetworkFunctions>;

/** Longer than the pause between two checks of the DHT, so that an announcer keeps its peers. */
const idleMs: Ms = 120_000;
/** The calls have shorter deadlines of their own. This one ends a process that hangs. */
const callMsMax: Ms = 900_000;
const megabytesMax = 512;
/** As in the content thread, the buffers of blocks would cause a full collection every few MB. */
const heapFlags = [
  '--expose-gc',
  '--max-semi-space-size=8',
  '--initial-old-space-size=40',
  '--external-memory-accounted-in-global-limit',
];

export const createNetworkService = (settings: NetworkSettings): NetworkService =>
  createChildService({
    name: 'the process for the IPFS network',
    file: workerFile('network-process', import.meta.url),
    input: settings,
    // Each block is copied several times. With the agent's settings, each copy maps new pages.
    env: { MALLOC_MMAP_THRESHOLD_: `${8 * 2 ** 20}`, MALLOC_TRIM_THRESHOLD_: `${32 * 2 ** 20}` },
    nodeFlags: heapFlags,
    idleMs,
    callMsMax,
    megabytesMax,
    // A connected peer can send at any time.
    worksUnasked: true,
  });
