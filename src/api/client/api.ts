/** The public types of the client. They name no type of Node, so that users need no @types/node. */
import type { ClientError } from './error.ts';
import type { AgentEvent, Operations } from './generated/types.ts';

type Pem = string | Uint8Array;

/** Passed to `tls.connect`. */
export interface TlsOptions {
  /** Trusted instead of the system's certificate authorities. */
  readonly ca?: Pem | readonly Pem[] | undefined;
  /** Accepts a certificate in `ca` that is not a root. */
  readonly allowPartialTrustChain?: boolean | undefined;
  readonly servername?: string | undefined;
  checkServerIdentity?(host: string, certificate: { readonly raw: Uint8Array }): Error | undefined;
}

export interface AddressOptions {
  readonly url: string;
  /** Replaces the client's `token` for this address; null sends none. */
  readonly token?: string | null | undefined;
  readonly tls?: TlsOptions | undefined;
}

/** While a request is pending, the client probes the agent to tell a slow one from a hung one. */
export interface Liveness {
  readonly probeEveryMs: number;
  /** How long a probe may take. */
  readonly probeMs: number;
}

export interface ClientOptions {
  /** The agents of one cluster. The client stays with one for as long as that works. */
  readonly urls: string | readonly (string | AddressOptions)[];
  readonly token?: string | null | undefined;
  /** PEM certificates that are trusted instead of the system's authorities. */
  readonly ca?: TlsOptions['ca'];
  /** For how long after its start a call is tried again. 0: once per address. Default: 30 s. */
  readonly retryMs?: number | undefined;
  /** Decides instead of `retryMs` whether to go round the addresses again after a failure. */
  readonly shouldRetry?: ((failure: ClientError, rounds: number) => boolean) | undefined;
  /** The default of `CallOptions.timeoutMs`, except for uploads and downloads. */
  readonly timeoutMs?: number | undefined;
  readonly liveness?: Liveness | undefined;
  /** A node that can't confirm a read with the leader answers from its copy, which may be old. */
  readonly stale?: boolean | undefined;
  /**
   * Lets an operation that acts on one node, such as `restartDaemon`, go to the first address that
   * answers. Otherwise a client with several addresses refuses it: use `at`.
   */
  readonly anyNode?: boolean | undefined;
}

export interface CallOptions {
  readonly signal?: AbortSignal | undefined;
  /** Ends the call after this time, with all its attempts and the reading of a download. */
  readonly timeoutMs?: number | undefined;
  /** Replaces the client's `retryMs` and `shouldRetry`. */
  readonly retryMs?: number | undefined;
  /** For a write that takes one. Default: a random key for each call. */
  readonly idempotencyKey?: string | undefined;
  readonly headers?: Readonly<Record<string, string>> | undefined;
}

export type Bytes = Uint8Array | string | AsyncIterable<Uint8Array | string>;

/** A stream can be sent only once. Give a function that opens it, and it can be sent again. */
export type Upload = Bytes | (() => Bytes);

/** JSON that is sent as it is written; see `jsonText`. */
export interface JsonText {
  readonly kind: 'JsonText';
  readonly text: string;
}

/** An answer whose body has not been read yet. It can be read once, in one of these ways. */
export interface Download<Json = unknown> {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly body: AsyncIterable<Uint8Array>;
  bytes(): Promise<Uint8Array>;
  text(): Promise<string>;
  json(): Promise<Json>;
  /** Drops what is unread, and frees the connection. */
  cancel(): void;
}

type DeepReadonly<T> = T extends object ? { readonly [K in keyof T]: DeepReadonly<T[K]> } : T;

/** The user's own JSON object may have an interface type, which no index signature accepts. */
type Body<T> = T extends object ? (string extends keyof T ? object : DeepReadonly<T>) : T;

type Input<Operation> = Operation extends { input: infer Fields }
  ? Operation extends { upload: true }
    ? DeepReadonly<Fields> & { readonly body: Upload }
    : {
        readonly [K in keyof Fields]: K extends 'body'
          ? Body<Fields[K]> | JsonText
          : DeepReadonly<Fields[K]> | (undefined extends Fields[K] ? undefined : never);
      }
  : never;

type Answer<Operation> = Operation extends { download: infer Json }
  ? Download<Json>
  : Operation extends { answer: infer Value }
    ? Value
    : undefined;

/** The input of the method with this name. */
export type InputOf<Id extends keyof Operations> = Input<Operations[Id]>;

export type IndexType = Operations['getIndexEntry']['input']['type'];

type Method<Operation> =
  Record<never, never> extends Input<Operation>
    ? (input?: Input<Operation>, options?: CallOptions) => Promise<Answer<Operation>>
    : (input: Input<Operation>, options?: CallOptions) => Promise<Answer<Operation>>;

/** One method for each `operationId`. Its input holds the path and query parameters, and `body`. */
type Methods = { readonly [Id in keyof Operations]: Method<Operations[Id]> };

export interface Client extends Methods {
  /** The address that answered last; at first, the first one. */
  readonly url: string;
  /** A client of one of the addresses. It shares this client's connections. */
  at(url: string): Client;
  /**
   * Yields one agent's events as they happen, or from `after` on. Each agent numbers its own
   * events, so a broken stream is resumed at the same address only.
   */
  followEvents(
    input?: { readonly after?: number | undefined },
    options?: CallOptions,
  ): AsyncIterable<AgentEvent>;
  /** Reads any path, with its query, as a stream. */
  download(path: string, options?: CallOptions): Promise<Download>;
  /** Ends all pending calls and closes the connections. */
  close(): Promise<void>;
}
