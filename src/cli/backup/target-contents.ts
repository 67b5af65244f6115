/** Opens a target for a restore, and passes on the damage that a command has found in it. */

import type { Client, Status } from '#api/client/index.ts';
import { AgentError } from '#base/error.ts';
import { conditionTextMax } from '#base/wire/fleet/monitoring-rows.ts';
import { recordedAgentUrl } from '#cluster/datadir/agent-url.ts';
import { faultsOf, markFaults, unmarkedFaultsOf } from '#files/backup/damage.ts';
import { type History, readHistory, unreadNewer } from '#files/backup/history.ts';
import { type ClusterView, isBeyond, isDisputed } from '#files/backup/lineage.ts';
import { idOfTarget, type Repository } from '#files/backup/repository.ts';
import { rangeOfAll, rangeOfOne, type SnapshotRange } from '#files/backup/saved-states.ts';
import { isFull, liveAmong } from '#files/backup/snapshots.ts';
import { type Contents, withContents } from '#files/backup/stored-dags.ts';
import { type CommandOutcome, localFolder, withAgentClient } from '../connection.ts';
import type { Io } from '../io.ts';
import { firstOf } from '../table.ts';
import type { RestoreOptions, SharedOptions } from './options.ts';
import { type Unlocked, withRepository } from './target-options.ts';

const statusTimeoutMs = 3000;

/** null ends an incident, and an absent field leaves it as it is. */
interface Condition {
  readonly damage?: string | null;
  readonly shortage?: string | null;
}

export interface Restoring extends Unlocked {
  readonly contents: Contents;
  readonly scope: SnapshotRange;
  readonly options: RestoreOptions;
  readonly io: Io;
}

export const damageText = ({ target }: Repository, problems: readonly string[]): string =>
  `${target.shown} is damaged: ${firstOf(problems, 3)}`;

/** Resolves with false if it is not recorded. */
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
  options: SharedOptions,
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
  options: SharedOptions,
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
async function vanishedText(
  { repository, snapshots }: History,
  options: SharedOptions,
  io: Io,
): Promise<string | null> {
  const last = await withOwnCluster(repository, options, io, async (_, { backup }) => backup);
  if (!last?.snapshot || last.targetId !== idOfTarget(repository)) return null;
  const id = last.snapshot;
  // It may have been pruned after a run that could not be recorded.
  if (liveAmong(snapshots).some((one) => isFull(one) && one.manifest.id >= id)) return null;
  // A run may have ended since the target was opened.
  for await (const { path } of repository.target.list()) if (path.includes(id)) return null;
  await reportDamage(repository, [`snapshot ${id} has vanished`], options, io);
  return (
    `${repository.target.shown} lacks snapshot ${id}, the last that the cluster sent there; ` +
    'it has lost files, or is an older copy'
  );
}

interface Dispute {
  readonly text: string;
  /** Without a leader, the agent may only lag. */
  readonly isCertain: boolean;
}

/** Asks the running cluster whether the target's newest snapshot is its own. */
export function disputeOf(
  history: History,
  options: SharedOptions,
  io: Io,
): Promise<Dispute | null> {
  const { repository, snapshots } = history;
  const listings = snapshots.map((one) => ({ ...one, id: one.manifest.id, isFull: isFull(one) }));
  const newest = listings.find(({ isAbandoned }) => !isAbandoned);

  function textFor({ cluster, log, backup }: Status): string | null {
    const view: ClusterView = {
      position: { epochNumber: cluster.epoch, index: log.commitIndex },
      recorded: backup?.targetId === idOfTarget(repository) ? backup.snapshot : null,
    };
    if (newest === undefined || !isDisputed(listings, view)) return null;
    const own = view.recorded === null ? 'none' : view.recorded;
    return (
      `snapshot ${newest.id} counts as the newest in ${repository.target.shown}, but may be of ` +
      `another history than the running cluster, whose last backup there is ${own}. ` +
      'Restore one with --snapshot, or make a backup, which then is the newest'
    );
  }

  return withOwnCluster(repository, options, io, async (client, status) => {
    const first = textFor(status);
    if (first === null) return null;
    const current = await client
      .listNames({ limit: 1, consistency: 'linearizable', timeoutMs: statusTimeoutMs })
      .then(() => client.getStatus({}, { timeoutMs: statusTimeoutMs }))
      .catch(() => null);
    const text = current === null ? first : textFor(current);
    return text === null ? null : { text, isCertain: current !== null };
  });
}

/** Why the snapshot that a restore would take may not be the cluster's last, or null. */
export const doubtText = async (
  history: History,
  options: SharedOptions,
  io: Io,
): Promise<string | null> =>
  (await disputeOf(history, options, io))?.text ?? vanishedText(history, options, io);

/** Names the abandoned snapshots that the cluster has not passed yet. They may have lost writes. */
export function passedOverText({ snapshots }: History): string | null {
  const position = liveAmong(snapshots)[0]?.position;
  const ids = snapshots
    .filter((one) => one.isAbandoned && (!position || isBeyond(one.position, position)))
    .map(({ manifest }) => manifest.id);
  if (ids.length === 0) return null;
  return `snapshot ${firstOf(ids, 3)} is of an abandoned history, so only --snapshot takes it`;
}

/** The snapshot of `--snapshot`, or else all that are not abandoned. */
export function snapshotRangeOf(history: History, { snapshot: id }: RestoreOptions): SnapshotRange {
  const { repository, snapshots, unread } = history;
  const given = snapshots.find(({ manifest }) => manifest.id === id);
  const scope = id === undefined ? rangeOfAll(history) : given && rangeOfOne(given);
  if (scope) return scope;
  if (unread.some(({ manifest }) => id === undefined || manifest.id === id)) {
    const why = faultsOf(repository).join('; ') || 'it is archived, and must be thawed';
    throw new AgentError('damaged', `the snapshot can't be read: ${why}`);
  }
  const passedOver = id === undefined ? passedOverText(history) : null;
  if (passedOver !== null) throw new AgentError('conflict', `${passedOver}; there is no other`);
  const which = id === undefined ? 'yet' : `${id}; 'bellwether backup ls' lists them`;
  throw new AgentError('not-found', `${repository.target.shown} has no snapshot ${which}`);
}

/** The marks make the next run heal it. A target that is full or read-only takes none. */
export async function passOnDamage(
  repository: Repository,
  options: SharedOptions,
  io: Io,
): Promise<void> {
  const found = unmarkedFaultsOf(repository);
  if (found.length === 0) return;
  io.err(`bellwether: ${damageText(repository, found)}\n`);
  await Promise.allSettled([markFaults(repository), reportDamage(repository, found, options, io)]);
}

export function withRestoring(
  options: RestoreOptions,
  io: Io,
  work: (restoring: Restoring) => Promise<CommandOutcome>,
): Promise<CommandOutcome> {
  return withRepository(options, io, async (unlocked) => {
    const { repository, workspace } = unlocked;
    const history = await readHistory(repository, workspace.folder);
    const scope = snapshotRangeOf(history, options);
    const dispute = scope.isExact ? null : await disputeOf(history, options, io);
    if (dispute?.isCertain)
      throw new AgentError('conflict', `${dispute.text}. Nothing was restored`);
    const passedOver = scope.isExact ? null : passedOverText(history);
    if (passedOver !== null) io.err(`bellwether: ${passedOver}\n`);
    const outcome = await withContents(history, workspace, (contents) =>
      work({ ...unlocked, contents, scope, options, io }),
    ).finally(() => passOnDamage(repository, options, io));
    if (scope.isExact) return outcome;
    const newer = unreadNewer(history);
    const doubt =
      newer.length === 0
        ? (dispute?.text ?? (await vanishedText(history, options, io)))
        : `snapshot ${firstOf(newer, 3)} may be newer, but is lost or archived`;
    if (doubt === null) return outcome;
    return { ...outcome, lacks: [outcome.lacks, doubt].filter(Boolean).join('; ') };
  });
}
