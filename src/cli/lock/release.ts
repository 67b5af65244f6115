/** Gives a lock back after its job. If that fails, the lock runs out, and its hold is kept too. */
import { setTimeout as wait } from 'node:timers/promises';
import type { Client } from '#api/client/index.ts';
import type { Ms } from '#base/brand.ts';
import { errorText } from '#base/error.ts';
import { explainFailure } from '../client/failure.ts';
import { passes } from '../client/poll.ts';
import type { Io } from '../io.ts';
import { clean } from '../table.ts';

const retryMs: Ms = 100;
/** The limit of one attempt, and the least time for which attempts are made. */
const attemptMs: Ms = 5000;

export interface Release {
  readonly client: Pick<Client, 'releaseLock'>;
  readonly io: Pick<Io, 'err'>;
  readonly name: string;
  readonly fence: number;
  readonly holdMs: Ms;
  /** A job that has never started leaves no hold. */
  readonly hasStarted: boolean;
}

/** Never throws: the job has ended, and its exit code counts. */
export async function release({
  client,
  io,
  name,
  fence,
  holdMs,
  hasStarted,
}: Release): Promise<void> {
  const endMs = performance.now() + attemptMs;
  for (;;) {
    try {
      await client.releaseLock({ name, fence, endHold: !hasStarted }, { timeoutMs: attemptMs });
      return;
    } catch (thrown) {
      if (!passes(thrown) || performance.now() >= endMs) {
        const span = holdMs > 0 ? 'its time to live or its hold' : 'its time to live';
        const why = clean(errorText(explainFailure(thrown)));
        io.err(`bellwether: the lock ${name} may stay for ${span}: ${why}\n`);
        return;
      }
    }
    await wait(retryMs);
  }
}
