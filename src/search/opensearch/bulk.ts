/** Sends writes in bulk requests of a size that OpenSearch has been seen to take. */
import type { LogIndex } from '#base/brand.ts';
import type { Problem } from '../api.ts';
import { type Cause, type Client, Oversize, reasonOf } from './client.ts';

/** A document to store, or null to delete it. */
export type BulkWrite = readonly [id: string, document: { readonly path?: string } | null];

export interface BulkAnswer {
  readonly items: readonly Record<string, { readonly status: number; readonly error?: Cause }>[];
}

export interface BulkDeps extends Pick<Client, 'failure'> {
  send(body: string): Promise<BulkAnswer>;
  /** Throws unless OpenSearch answers a small request. */
  probe(): Promise<unknown>;
}

export interface Bulk {
  /** A write is ignored if its document was written or deleted with a higher version. */
  write(writes: readonly BulkWrite[], version: LogIndex): Promise<void>;
  /** The first of the documents that were left out, because they are refused on their own. */
  readonly refused: readonly Problem[];
}

export const refusedMax = 100;

function linesOf([_id, document]: BulkWrite, version: LogIndex): string {
  const target = { _id, version, version_type: 'external_gte' };
  const lines = document === null ? [{ delete: target }] : [{ index: target }, document];
  return lines.map((line) => `${JSON.stringify(line)}\n`).join('');
}

export function createBulk({ send, probe, failure }: BulkDeps): Bulk {
  const refused: Problem[] = [];
  let bytesMax = Infinity;

  /** Only a document of a pin can be left out. */
  function setAside(write: BulkWrite | undefined, error: Error): void {
    const [id = '', document] = write ?? [];
    if (document?.path === undefined) throw error;
    const problem = { cid: id.split('/', 1).join(), path: document.path, error: error.message };
    if (refused.length < refusedMax) refused.push(problem);
  }

  function check({ items }: BulkAnswer, writes: readonly BulkWrite[]): void {
    for (const [at, { status, error }] of items.flatMap(Object.values).entries()) {
      if (!error || status === 409) continue;
      const refusal = failure(`a write was refused: ${reasonOf(error)}`);
      if (status === 400) setAside(writes[at], refusal);
      else throw status === 429 ? new Oversize(refusal, false) : refusal;
    }
  }

  async function write(writes: readonly BulkWrite[], version: LogIndex): Promise<void> {
    const texts = writes.map((one) => linesOf(one, version));
    const sizes = texts.map((text) => Buffer.byteLength(text));
    for (let start = 0; start < writes.length;) {
      let end = start + 1;
      let bytes = sizes[start] ?? 0;
      while (bytes + (sizes[end] ?? Infinity) < bytesMax) bytes += sizes[end++] ?? 0;
      try {
        check(await send(texts.slice(start, end).join('')), writes.slice(start, end));
        start = end;
      } catch (thrown) {
        if (!(thrown instanceof Oversize)) throw thrown;
        if (end - start > 1) {
          if (!thrown.isCertain) await probe();
          bytesMax = bytes / 2;
        } else if (thrown.isCertain) setAside(writes[start++], thrown);
        else throw thrown;
      }
    }
  }

  return { write, refused };
}
