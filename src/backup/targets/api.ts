/** The place where backups are kept: a store of files that are written once and never changed. */
import type { Span } from '../../content/api.ts';

export type Bytes = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

export interface TargetFile {
  /** Relative to the target, with `/`. */
  readonly path: string;
  readonly bytes: number;
}

/** Passes on the bytes that are about to be sent, no faster than the limit allows. */
export type Throttle = (source: Bytes) => AsyncIterable<Uint8Array>;

/** An error names the target and its cause. One that is out of reach has the code `unavailable`. */
export interface Target {
  /** As the user would write it. */
  readonly shown: string;
  list(): AsyncIterable<TargetFile>;
  /** Throws `not-found`, or `damaged` if the disk can't read it. A span ends with the file. */
  get(path: string, span?: Span): AsyncIterable<Uint8Array>;
  /** The file appears whole or not at all, and is durable. `open` may be called several times. */
  put(path: string, open: () => Bytes): Promise<void>;
  remove(path: string): Promise<void>;
  close(): Promise<void>;
}
