/**
 * The cluster remembers the paths that have had a target. If such a path is empty, its disk is
 * probably not mounted, and a new target there would only look like a backup.
 */
import { hash } from 'node:crypto';
import { realpath } from 'node:fs/promises';
import { basename, dirname, isAbsolute, join } from 'node:path';
import { type Client, ClientError } from '#api/client/index.ts';
import { AgentError } from '#base/error.ts';
import {
  idOfTarget,
  isEmptyTarget,
  type Owner,
  openOrInitRepository,
  type Repository,
  reopenRepository,
} from '#files/backup/repository.ts';
import type { Io } from '../io.ts';
import { isConfirmed } from '../prompt.ts';
import type { BackupOptions } from './options.ts';
import type { Opened } from './target-options.ts';

/** One spelling for all ways to a folder, which need not exist. */
async function withoutLinks(path: string): Promise<string> {
  if (!isAbsolute(path) || dirname(path) === path) return path;
  return realpath(path).catch(async () => join(await withoutLinks(dirname(path)), basename(path)));
}

const idOfPath = (path: string): string => hash('sha256', path).slice(0, 16);

/** Resolves with the function that opens the target, and begins it if that is allowed. */
export async function openerOf(
  client: Client,
  { target, passphrase }: Opened,
  options: BackupOptions,
  io: Io,
): Promise<() => Promise<Repository>> {
  const { cluster, election, backupPaths = [] } = await client.getStatus();
  const owner: Owner = { passphrase, clusterId: cluster.id };
  // A link into a disk that is gone leads nowhere, so the path as it was given counts too.
  const pathIds = [...new Set([target.shown, await withoutLinks(target.shown)])].map(idOfPath);
  const newIds = pathIds.filter((pathId) => !backupPaths.includes(pathId));
  const isKnown = newIds.length < pathIds.length;
  const isGone = isKnown && !options.existing && (await isEmptyTarget(target));
  const problem = `${target.shown} had a target of this cluster, and is now empty or not there`;
  if (isGone && !options.yes && !(await isConfirmed(io, `${problem}. This begins a new one`)))
    throw new AgentError(
      'needs-confirmation',
      `${problem}. Nothing was written; mount its disk, or begin a new target there with --yes`,
    );
  const mayBegin = isGone || !(isKnown || options.existing);
  return async () => {
    const repository = await (mayBegin ? openOrInitRepository : reopenRepository)(target, owner);
    if (election.leader === null) return repository;
    const id = idOfTarget(repository);
    // An agent of release 0.7 refuses the field. After any refusal, the next run tries again.
    for (const pathId of newIds)
      await client.putBackupCondition({ id, body: { pathId } }).catch((thrown: unknown) => {
        if (!(thrown instanceof ClientError)) throw thrown;
      });
    return repository;
  };
}
