/** The running cluster as the source of a backup, with a hold that lasts until the run ends. */

import { mayPass } from '#api/client/failure-rules.ts';
import { type Client, ClientError } from '#api/client/index.ts';
import type { BackupSource } from '#files/backup/make-snapshot.ts';
import { download } from './file-backup.ts';
import { withHold } from './hold.ts';

const isTransient = (thrown: unknown): boolean => thrown instanceof ClientError && mayPass(thrown);

/** Without a leader no copy is dropped, and a backup in an outage is worth the most. */
function unlessPassing(thrown: unknown): void {
  if (!isTransient(thrown)) throw thrown;
}

export const withClusterSource = <T>(
  client: Client,
  passphrase: Uint8Array,
  work: (source: BackupSource) => Promise<T>,
): Promise<T> =>
  withHold(client, (hold) =>
    work({
      hold: (snapshot) => hold(snapshot).catch(unlessPassing),
      backupFile: () => download(client, { blocks: false }, passphrase),
      async *readBlocks(blocks) {
        yield* (await client.readBackupBlocks({ body: { blocks } })).body;
      },
      isTransient,
    }),
  );
