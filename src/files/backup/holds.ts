/**
 * Begins, renews and ends backup holds. A hold keeps the cluster from deleting content that a
 * running backup still has to read. The leader ends the expired ones.
 */
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import {
  type BackupHold,
  backupHoldMs,
  backupHoldRows,
  backupHoldsMax,
} from '#base/wire/files/backup-hold.ts';
import type { Row } from '#base/wire/row.ts';
import { commit } from '#cluster/replica/commit.ts';
import { latestRead, localRead, plainWrite, type Reading } from '../pins/api.ts';
import { proposerOf } from '../pins/changes.ts';
import { createTryCommit, deletionWallMs } from '../pins/release-rounds.ts';
import { rowPages } from '../pins/requests/rows.ts';
import type { BackupDeps } from './api.ts';

const allHolds = async (deps: BackupDeps, how: Reading): Promise<Row<BackupHold>[]> =>
  (await Array.fromAsync(rowPages(deps, backupHoldRows, how))).flat();

/** Resolves with the time at which the hold ends. */
export async function putHold(
  deps: BackupDeps,
  id: string,
  snapshot: BackupHold['snapshot'],
): Promise<Ms> {
  return commit(proposerOf(deps, plainWrite), async () => {
    const others = (await allHolds(deps, latestRead())).filter((row) => row.id !== id);
    const untilMs = Math.round(deps.clusterWallMs() + backupHoldMs);
    // Runs that were killed must not keep the next one from starting.
    const byExpiry = others.sort((a, b) => b.value.untilMs - a.value.untilMs);
    const evicted = byExpiry.slice(backupHoldsMax - 1).map((row) => backupHoldRows.remove(row.id));
    const commands = [...evicted, backupHoldRows.put(id, { untilMs, snapshot })];
    return { commands, result: () => untilMs };
  });
}

export async function endHold(deps: BackupDeps, id: string): Promise<void> {
  const result = await proposerOf(deps, plainWrite)(backupHoldRows.remove(id), 1);
  if (!result.ok && result.code !== 'not-found') throw new AgentError(result.code, result.detail);
}

export async function endExpiredHolds(deps: BackupDeps): Promise<void> {
  if (!deps.leader().acting) return;
  const nowMs = deletionWallMs(deps);
  const tryCommit = createTryCommit(deps);
  for (const { id, value, version } of await allHolds(deps, localRead))
    if (value.untilMs <= nowMs) await tryCommit([backupHoldRows.remove(id, version)]);
}
