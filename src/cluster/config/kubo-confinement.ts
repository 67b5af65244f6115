/**
 * Fills in `network` and `privateNetwork` where the configuration of a managed kubo lacks them. The
 * record covers a repo that is new or lost, and the repo covers a record that is absent or stale.
 * A kubo of the agent's that gets the cluster's content is private by default.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { homeDirOf } from '#daemons/daemon-context.ts';
import { hasRun, ranInOtherFolder } from '#daemons/known-home.ts';
import { type Confinement, keptConfinement } from '#daemons/kubo/confinement.ts';
import type { DaemonOptions } from '#daemons/options.ts';
import { madeByAgent } from '#daemons/repo-init.ts';
import type { DaemonsRecord } from './daemons-record.ts';
import { hasCopiesInKubo, putsContentInKubo } from './engine.ts';
import type { Config } from './schema.ts';

const runFolderIn = (data: string): string => join(data, 'daemons', 'ipfs');

/** Whether the default repo replaces another kubo, which its operator may have confined. */
function replacesKubo(data: string, options: DaemonOptions, last: DaemonsRecord | null): boolean {
  if (options.folder !== undefined) return false;
  const runFolder = runFolderIn(data);
  const wasManaged = last?.managesKubo ?? existsSync(homeDirOf(options, runFolder));
  return (hasCopiesInKubo(data) && !wasManaged) || ranInOtherFolder(runFolder);
}

/** An unreadable repo must not stop the agent. The adapter reads it again before kubo starts. */
function keptInRepo(data: string, options: DaemonOptions): Confinement {
  try {
    return keptConfinement(homeDirOf(options, runFolderIn(data)), options);
  } catch {
    return {};
  }
}

type Node = Pick<Config, 'data' | 'content' | 'daemons'>;

/** Whether the agent has made the repo or will make it, and no key of a user's is in it. */
function repoOf(data: string, options: DaemonOptions): 'new' | 'agents' | 'users' {
  const runFolder = runFolderIn(data);
  const has = (name: string): boolean => existsSync(join(homeDirOf(options, runFolder), name));
  if (has('swarm.key')) return 'users';
  // An operator's repo looks new while its disk is not mounted.
  if (!has('config') && (options.folder === undefined || !hasRun(runFolder, options))) return 'new';
  return has(madeByAgent) ? 'agents' : 'users';
}

/** `wasLocal`: the kubo has been confined to this machine, although it may no longer be. */
function isPrivateByDefault(node: Node, wasLocal: boolean): boolean {
  const { ipfs: options = {}, ipfs_cluster_follow: follower } = node.daemons;
  const repo = repoOf(node.data, options);
  if (repo === 'users' || !putsContentInKubo(node)) return false;
  // With the key, it could not reach the cluster that it has followed so far.
  if (repo === 'agents' && follower?.follow !== undefined && follower.mode === 'managed')
    return false;
  return options.network !== 'public' || wasLocal;
}

/** The settings that are in force although the configuration lacks them. */
export function inheritedConfinement(node: Node, last: DaemonsRecord | null): Confinement {
  const { data, daemons } = node;
  const options = daemons.ipfs ?? {};
  if (options.mode !== 'managed') return {};
  const recorded = { ...last?.confinement, ...options };
  const known = { ...recorded, ...keptInRepo(data, recorded) };
  const isUndecided = known.network === undefined && known.privateNetwork === undefined;
  const network = isUndecided && replacesKubo(data, options, last) ? 'local' : known.network;
  const before = { ...last?.confinement, ...keptInRepo(data, { folder: options.folder }) };
  const privateNetwork =
    known.privateNetwork ?? (isPrivateByDefault(node, before.network === 'local') || undefined);
  return {
    ...(network !== options.network && { network }),
    ...(privateNetwork !== options.privateNetwork && { privateNetwork }),
  };
}

/** Whether these inherited settings take a kubo off the public network, or did so earlier. */
export function leavesPublicNetwork(
  node: Node,
  kept: Confinement,
  last: DaemonsRecord | null,
): boolean {
  const options = node.daemons.ipfs ?? {};
  if (kept.privateNetwork !== true || (kept.network ?? options.network) === 'local') return false;
  if (last?.confinement.privateNetwork) return last.wasPublic === true;
  return options.network === undefined && repoOf(node.data, options) === 'agents';
}

/** Drops the values that open a kubo. */
export const confiningOnly = (settings: Confinement): DaemonsRecord['confinement'] => ({
  ...(settings.network === 'local' && { network: 'local' }),
  ...(settings.privateNetwork === true && { privateNetwork: true }),
});
