/** Sends DAGs from a snapshot to the running cluster as one CAR, with a progress bar. */
import type { CID } from 'multiformats/cid';
import { AgentError } from '../../base/error.ts';
import type { Upload } from '../../client/index.ts';
import type { StoredDags } from '../../operations/backups/stored-dags.ts';
import type { Io } from '../io.ts';
import { createProgress } from '../progress.ts';

export interface Dags {
  readonly roots: readonly CID[];
  /** For the bar and for errors. */
  readonly shown: string;
}

export type SendCar<T> = (car: { readonly body: Upload; readonly bytes: number }) => Promise<T>;

/** Throws `damaged` if the target lacks a block. The agent then keeps nothing of the CAR. */
export async function uploadDags<T>(
  dags: StoredDags,
  { roots, shown }: Dags,
  io: Io,
  send: SendCar<T>,
): Promise<T> {
  const { bytes, car, isWhole } = await dags.select(roots);
  const loss = (): AgentError => {
    const why = dags.problems().join('; ') || 'some were missing when the snapshot was made';
    return new AgentError('damaged', `the backup lacks blocks of ${shown}: ${why}`);
  };
  if (!isWhole()) throw loss();
  const progress = createProgress(io, shown, bytes);
  // The client would report a failure of the target as one of its own request.
  let failure: unknown;
  async function* body(): AsyncGenerator<Uint8Array> {
    try {
      yield* car(progress.add);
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
