/** Sends DAGs from a snapshot to the running cluster as one CAR, with a progress bar. */

import type { CID } from 'multiformats/cid';
import type { Upload } from '#api/client/index.ts';
import { AgentError } from '#base/error.ts';
import { type Block, carHeader, sectionHead } from '#content/ipld/car-file.ts';
import { faultsOf } from '#files/backup/damage.ts';
import type { Contents, RewrittenBlocks } from '#files/backup/stored-dags.ts';
import type { Io } from '../io.ts';
import { createProgressBar } from '../progress.ts';
import { firstOf } from '../table.ts';

/** Small blocks are joined up to this size. */
const partBytesMin = 256 * 1024;

export interface Dags {
  readonly roots: readonly CID[];
  readonly rewrittenBlocks?: RewrittenBlocks;
  /** For the bar and for errors. */
  readonly shown: string;
}

export type SendCar<T> = (car: { readonly body: Upload; readonly bytes: number }) => Promise<T>;

async function* partsOf(blocks: AsyncIterable<Block>): AsyncGenerator<Uint8Array> {
  let part: Uint8Array[] = [];
  let partBytes = 0;
  for await (const { cid, bytes } of blocks) {
    part.push(sectionHead(cid.bytes, bytes.length), bytes);
    partBytes += bytes.length;
    if (partBytes < partBytesMin) continue;
    yield* bytes.length < partBytesMin
      ? [Buffer.concat(part)]
      : [Buffer.concat(part.slice(0, -1)), bytes];
    part = [];
    partBytes = 0;
  }
  if (part.length > 0) yield Buffer.concat(part);
}

/** Throws `damaged` if the target lacks a block. The agent then keeps nothing of the CAR. */
export async function uploadDags<T>(
  { dags, repository }: Contents,
  { roots, rewrittenBlocks, shown }: Dags,
  io: Io,
  send: SendCar<T>,
): Promise<T> {
  const { bytes, blocks, isWhole } = await dags.select(roots, rewrittenBlocks);
  const loss = (): AgentError => {
    const why = firstOf(faultsOf(repository), 3) || 'no backup has saved them';
    return new AgentError('damaged', `the backup lacks blocks of ${shown}: ${why}`);
  };
  if (!isWhole()) throw loss();
  const progress = createProgressBar(io, shown, bytes);
  // The client would report a failure of the target as one of its own request.
  let failure: unknown;
  async function* body(): AsyncGenerator<Uint8Array> {
    try {
      yield carHeader(roots);
      yield* partsOf(blocks(progress.add));
    } catch (thrown) {
      if (thrown instanceof AgentError) failure = thrown;
      throw thrown;
    }
  }
  try {
    return await send({ body, bytes });
  } catch (thrown) {
    throw failure ?? (isWhole() ? thrown : loss());
  } finally {
    progress.end();
  }
}
