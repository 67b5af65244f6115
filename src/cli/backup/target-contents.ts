/** Opens a target for a restore, and passes on the damage that a command has found in it. */
import { faultsOf, markFaults, unmarkedFaultsOf } from '../../backup/damage.ts';
import { type History, readHistory, unreadNewer } from '../../backup/history.ts';
import { idOfTarget, type Repository } from '../../backup/repository.ts';
import { exactly, type Scope, scopeOfAll } from '../../backup/saved-states.ts';
import { isFull } from '../../backup/snapshots.ts';
import { type Contents, withContents } from '../../backup/stored-dags.ts';
import { AgentError } from '../../base/error.ts';
import type { Client, Status } from '../../client/index.ts';
import { recordedAgentUrl } from '../../node/datadir/agent-url.ts';
import { conditionTextMax } from '../../wire/monitoring-rows.ts';
import { localFolder, type Outcome, withAgentClient } from '../connection.ts';
import type { Io } from '../io.ts';
import { firstOf } from '../table.ts';
import type { Options } from './file-backup.ts';
import { type Unlocked, withRepository } from './target-options.ts';

const statusTimeoutMs = 3000;

/** null ends an incident, and an absent field leaves it as it is. */
interface Condition {
  readonly damage?: string | null;
  readonly shortage?: string | null;
}

export interface Restoring extends Unlocked {
  readonly contents: Contents;
  readonly scope: Scope;
  readonly options: Options;
  readonly io: Io;
}

export const damageText = ({ target }: Repository, problems: readonly string[]): string =>
  `${target.shown} is damaged: ${firstOf(problems, 3)}`;

/** Resolves with false if it is not recorded, as by an agent of release 0.5. */
export function recordCondition(
  client: Client,
  repository: Repository,
  { damage, shortage }: Condition,
): Promise<boolean> {
  const cut = (text: string | null): string | null => text?.slice(0, conditionTextMax) ?? null;
  const body = {
    ...(damage !== undefined && { damage: cut(damage) }),
    ...(shortage !== undefined && { shortage: cut(shortage) }),
  };
  return client.putBackupCondition({ id: idOfTarget(repository), body }).then(Boolean, () => false);
}

/** For commands that need no agent. Resolves with null unless the target's own cluster answers. */
async function withOwnCluster<T>(
  { clusterId }: Repository,
  options: Options,
  io: Io,
  work: (client: Client, status: Status) => Promise<T>,
): Promise<T | null> {
  const folder = localFolder(options, io.env);
  const isGiven = options.url !== undefined || Boolean(io.env.BELLWETHER_URL);
  const url = isGiven || folder === null ? undefined : recordedAgentUrl(folder);
  if (!isGiven && !url) return null;
  const connection = isGiven ? options : { ...options, data: String(folder) };
  return withAgentClient(connection, io, async (client) => {
    const status = await client.getStatus({}, { timeoutMs: statusTimeoutMs });
    return status.cluster.id === clusterId ? work(client, status) : null;
  }).catch(() => null);
}

/** Resolves with whether the cluster was told. */
export function reportDamage(
  repository: Repository,
  problems: readonly string[],
  options: Options,
  io: Io,
): Promise<boolean> {
  const damage = damageText(repository, problems);
  return withOwnCluster(repository, options, io, (client) =>
    recordCondition(client, repository, { damage }),
  ).then(Boolean);
}

/**
 * A target that has lost all files of its last snapshot looks sound. Only the cluster can tell, and
 * it then gets an incident.
 */
export async function vanishedText(
  { repository, snapshots }: History,
  options: Options,
  io: Io,
): Promise<string | null> {
  const last = await withOwnCluster(repository, options, io, async (_, { backup }) => backup);
  if (!last?.snapshot || last.targetId !== idOfTarget(repository)) return null;
  const id = last.snapshot;
  // It may have been pruned after a run that could not be recorded.
  if (snapshots.some((one) => isFull(one) && one.manifest.id >= id)) return null;
  // A run may have ended since the target was opened.
  for await (const { path } of repository.target.list()) if (path.includes(id)) return null;
  await reportDamage(repository, [`snapshot ${id} has vanished`], options, io);
  return (
    `${repository.target.shown} lacks snapshot ${id}, the last that the cluster sent there; ` +
    'it has lost files, or is an older copy'
  );
}

/** The snapshot of `--snapshot`, or else all. */
function scopeOf(history: History, { snapshot: id }: Options): Scope {
  const { repository, snapshots, unread } = history;
  const given = snapshots.find(({ manifest }) => manifest.id === id);
  const scope = id === undefined ? scopeOfAll(history) : given && exactly(given);
  if (scope) return scope;
  if (unread.some(({ manifest }) => id === undefined || manifest.id === id)) {
    const why = faultsOf(repository).join('; ') || 'it is archived, and must be thawed';
    throw new AgentError('damaged', `the snapshot can't be read: ${why}`);
  }
  const which = id === undefined ? 'yet' : `${id}; 'bellwether backup ls' lists them`;
  throw new AgentError('not-found', `${repository.target.shown} has no snapshot ${which}`);
}

/** The marks make the next run heal it. A target that is full or read-only takes none. */
export async function passOnDamage(
  repository: Repository,
  options: Options,
  io: Io,
): Promise<void> {
  const found = unmarkedFaultsOf(repository);
  if (found.length === 0) return;
  io.err(`bellwether: ${damageText(repository, found)}\n`);
  await Promise.allSettled([markFaults(repository), reportDamage(repository, found, options, io)]);
}

export function withRestoring(
  options: Options,
  io: Io,
  work: (restoring: Restoring) => Promise<Outcome>,
): Promise<Outcome> {
  return withRepository(options, io, async (unlocked) => {
    const { repository, workspace } = unlocked;
    const history = await readHistory(repository, workspace.folder);
    const scope = scopeOf(history, options);
    const outcome = await withContents(history, workspace, (contents) =>
      work({ ...unlocked, contents, scope, options, io }),
    ).finally(() => passOnDamage(repository, options, io));
    if (scope.isExact) return outcome;
    const newer = unreadNewer(history);
    const doubt =
      newer.length === 0
        ? await vanishedText(history, options, io)
        : `snapshot ${firstOf(newer, 3)} may be newer, but is lost or archived`;
    if (doubt === null) return outcome;
    return { ...outcome, lacks: [outcome.lacks, doubt].filter(Boolean).join('; ') };
  });
}
