/** Gives a lock back after its job, and with `--hold` has the cluster keep it for a while. */
import { setTimeout as wait } from 'node:timers/promises';
import type { Ms } from '../../base/brand.ts';
import { errorText } from '../../base/error.ts';
import type { Client } from '../../client/index.ts';
import { explained } from '../client/failure.ts';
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
  /** What is left of `--hold`; 0 or less once it is over. */
  holdLeftMs(): Ms;
  /** For how long the lock is certain to last without another renewal. */
  leaseLeftMs(): Ms;
}

export const lostHoldText = (name: string, why: string): string =>
  `bellwether: the hold on the lock ${name} is lost, so the job may run again: ${why}\n`;

/** Never throws: the job has ended, and its exit code counts. */
export async function release(order: Release): Promise<void> {
  const { client, io, name, fence, holdLeftMs, leaseLeftMs } = order;
  const endMs = performance.now() + attemptMs;
  for (let attempt = 1; ; attempt++) {
    const holdMs = Math.max(0, Math.round(holdLeftMs()));
    try {
      const how = { timeoutMs: attemptMs };
      const { released } = await client.releaseLock({ name, fence, holdMs }, how);
      if (!released && holdLeftMs() > 0)
        io.err(lostHoldText(name, 'the lock had run out, or another had released it'));
      return;
    } catch (thrown) {
      const why = clean(errorText(explained(thrown)));
      const wantsHold = holdLeftMs() > 0;
      // Without a hold, a lock that runs out is as good as released.
      const isInTime = performance.now() < endMs || (wantsHold && leaseLeftMs() > 0);
      if (!(passes(thrown) && isInTime)) {
        io.err(
          wantsHold
            ? lostHoldText(name, why)
            : `bellwether: the lock ${name} may stay for its time to live: ${why}\n`,
        );
        return;
      }
      if (wantsHold && attempt === 1)
        io.err(
          `bellwether: the hold on the lock ${name} is not stored yet: ${why}; trying again\n`,
        );
    }
    await wait(retryMs);
  }
}
