/** The place where backups are kept: a store of files that are written once and never changed. */
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { Span } from '#content/api.ts';

export type Bytes = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

export interface TargetFile {
  /** Relative to the target, with `/`. */
  readonly path: string;
  readonly bytes: number;
  /** By the target's clock, if it tells. */
  readonly writtenAtMs?: Ms;
  /**
   * It is in an archive class, so a read will probably throw `ArchivedError`. Only the read is
   * certain: a thawed file keeps its class, and some tiers archive files without changing it.
   */
  readonly isArchived?: true;
}

/** The file is neither lost nor damaged, but can't be read until the bucket's owner thaws it. */
export class ArchivedError extends AgentError {
  constructor(message: string) {
    super('unavailable', message);
  }
}

export interface Removal {
  /** The bucket keeps versions, so the file still takes room until a lifecycle rule expires it. */
  readonly isOnlyHidden: boolean;
}

/** Passes on the bytes that are about to be sent, no faster than the limit allows. */
export type Throttle = (source: Bytes) => AsyncIterable<Uint8Array>;

/** An error names the target and its cause. One that is out of reach has the code `unavailable`. */
export interface Target {
  /** As the user would write it. */
  readonly shown: string;
  list(): AsyncIterable<TargetFile>;
  /**
   * Throws `not-found`, `ArchivedError`, or `damaged` if the disk can't read it. A span ends with
   * the file.
   */
  get(path: string, span?: Span): AsyncIterable<Uint8Array>;
  /** The file appears whole or not at all, and is durable. `open` may be called several times. */
  put(path: string, open: () => Bytes): Promise<void>;
  remove(path: string): Promise<Removal>;
  /**
   * The room for new files, or null if it is unknown, as for a bucket. `folder` matters if it is a
   * link to another disk, and need not exist.
   */
  freeBytes(folder?: string): Promise<number | null>;
  close(): Promise<void>;
}
