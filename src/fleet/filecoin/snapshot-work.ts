/** Runs the downloads and verifications of a renewal in a child process, and follows them. */
import type { Ms } from '#base/brand.ts';
import { type ChildService, createChildService } from '#base/system/child-service.ts';
import { atMost } from '#base/system/deadline.ts';
import { workerFile } from '#base/worker-file.ts';
import type { Amount, SnapshotFunctions } from './snapshot-process.ts';

const pollMs: Ms = 500;
const workMsMax: Ms = 7 * 86_400_000;

export type SnapshotProcess = ChildService<SnapshotFunctions>;

/** Takes the progress. It ends the wait by throwing. */
export type OnAmount = (amount: Amount) => Promise<void> | void;

/** The process starts with the first call. Stopping it cancels its work. */
export const createSnapshotProcess = (): SnapshotProcess =>
  createChildService<SnapshotFunctions>({
    name: 'the snapshot process',
    file: workerFile('snapshot-process', import.meta.url),
    idleMs: workMsMax,
    callMsMax: workMsMax,
    megabytesMax: 512,
  });

/** `result` is that of a call to `child`. */
export async function followWork<T>(
  child: SnapshotProcess,
  result: Promise<T>,
  onAmount: OnAmount,
): Promise<T> {
  let isOver = false;
  const over = Promise.allSettled([result]).then(() => {
    isOver = true;
  });
  while (!isOver) {
    await onAmount(await child.call('amount'));
    await atMost(pollMs, over);
  }
  return result;
}
