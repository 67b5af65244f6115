/** Runs a download or a verification in a child process, and follows its progress. */
import type { Ms } from '../../base/brand.ts';
import { workerFile } from '../../base/worker-file.ts';
import { type ChildService, createChildService } from '../../system/child-service.ts';
import { atMost } from '../../system/deadline.ts';
import type { Amount, SnapshotFunctions } from './snapshot-process.ts';

const pollMs: Ms = 500;
const workMsMax: Ms = 7 * 86_400_000;

/** Takes the progress. It ends the work by throwing. */
export type OnAmount = (amount: Amount) => Promise<void> | void;

export async function inSnapshotProcess<T>(
  work: (child: ChildService<SnapshotFunctions>) => Promise<T>,
  onAmount: OnAmount,
): Promise<T> {
  const child = createChildService<SnapshotFunctions>({
    name: 'the snapshot process',
    file: workerFile('snapshot-process', import.meta.url),
    idleMs: workMsMax,
    callMsMax: workMsMax,
    megabytesMax: 512,
  });
  const result = work(child);
  let isOver = false;
  const over = Promise.allSettled([result]).then(() => {
    isOver = true;
  });
  try {
    while (!isOver) {
      await onAmount(await child.call('amount'));
      await atMost(pollMs, over);
    }
    return await result;
  } finally {
    await child.stop();
  }
}
