/** Keeps the cluster from deleting the copies that a running backup has yet to read. */
import { randomBytes } from 'node:crypto';
import type { Client } from '#api/client/index.ts';
import { createMutex } from '#base/system/mutex.ts';
import { type BackupHold, backupHoldMs } from '#base/wire/files/backup-hold.ts';

const renewalsPerHold = 5;

/** `work` calls `hold` to begin or narrow the hold, which then lasts until `work` ends. */
export async function withHold<T>(
  client: Client,
  work: (hold: (snapshot: BackupHold['snapshot']) => Promise<void>) => Promise<T>,
): Promise<T> {
  const id = randomBytes(8).toString('hex');
  const inTurn = createMutex();
  let held: BackupHold['snapshot'] | undefined;

  const renew = (): Promise<void> =>
    inTurn(async () => {
      if (held !== undefined) await client.putBackupHold({ id, body: { snapshot: held } });
    });

  // A hold that has lapsed shows as missing blocks, if it matters.
  const timer = setInterval(() => Promise.allSettled([renew()]), backupHoldMs / renewalsPerHold);
  try {
    return await work((snapshot) => {
      held = snapshot;
      return renew();
    });
  } finally {
    clearInterval(timer);
    // The hold expires by itself if this fails.
    if (held !== undefined)
      await Promise.allSettled([inTurn(() => client.deleteBackupHold({ id }))]);
  }
}
