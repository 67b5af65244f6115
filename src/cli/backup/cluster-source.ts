/** The running cluster as the source of a backup, with a hold that lasts until the run ends. */
import { randomBytes } from 'node:crypto';
import type { BackupSource } from '../../backup/make-snapshot.ts';
import { mayPass } from '../../client/failure-rules.ts';
import { type Client, ClientError } from '../../client/index.ts';
import { createMutex } from '../../system/mutex.ts';
import { type BackupHold, backupHoldMs } from '../../wire/backup-hold.ts';
import { ExitError } from '../exit-code.ts';
import { download } from './file-backup.ts';

const renewalsPerHold = 5;

const isTransient = (thrown: unknown): boolean => thrown instanceof ClientError && mayPass(thrown);

/** Without a leader no copy is dropped, and a backup in an outage is worth the most. */
function unlessPassing(thrown: unknown): void {
  if (isTransient(thrown)) return;
  if (!(thrown instanceof ClientError) || thrown.code !== 'not-found') throw thrown;
  throw new ExitError('not built', 'a backup to a target needs agents of release 0.5 or later');
}

export async function withClusterSource<T>(
  client: Client,
  passphrase: Uint8Array,
  work: (source: BackupSource) => Promise<T>,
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
    return await work({
      hold: (snapshot) => {
        held = snapshot;
        return renew().catch(unlessPassing);
      },
      backupFile: () => download(client, {}, passphrase),
      async *readBlocks(blocks) {
        yield* (await client.readBackupBlocks({ body: { blocks } })).body;
      },
      isTransient,
    });
  } finally {
    clearInterval(timer);
    // The hold expires by itself if this fails.
    if (held !== undefined)
      await Promise.allSettled([inTurn(() => client.deleteBackupHold({ id }))]);
  }
}
