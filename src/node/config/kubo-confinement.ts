/**
 * Fills in `network` and `privateNetwork` where the configuration of a managed kubo lacks them. The
 * record covers a repo that is new or lost, and the repo covers a record that is absent or stale.
 * A kubo of the agent's that begins to store copies, or ceases to be local, is private by default.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { homeDirOf } from '../../daemons/daemon-context.ts';
import { hasRun, ranInOtherFolder } from '../../daemons/known-home.ts';
import { type Confinement, keptConfinement } from '../../daemons/kubo/confinement.ts';
import type { DaemonOptions } from '../../daemons/options.ts';
import { madeByAgent } from '../../daemons/repo-init.ts';
import type { EngineName } from '../../wire/enums.ts';
import type { DaemonsRecord } from './daemons-record.ts';
import { hasCopiesInKubo } from './engine.ts';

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

/** Whether a kubo that is to store copies would otherwise put the first of them on the network. */
function isPrivateByDefault(
  data: string,
  options: DaemonOptions,
  last: DaemonsRecord | null,
): boolean {
  const runFolder = runFolderIn(data);
  const has = (name: string): boolean => existsSync(join(homeDirOf(options, runFolder), name));
  // An operator's repo looks new while its disk is not mounted.
  const isNew = !has('config') && (options.folder === undefined || !hasRun(runFolder, options));
  if (has('swarm.key') || (!isNew && !has(madeByAgent))) return false;
  if (options.network === undefined)
    return isNew || (last?.engine === 'embedded' && !hasCopiesInKubo(data));
  const before = { ...last?.confinement, ...keptInRepo(data, { folder: options.folder }) };
  return options.network === 'public' && before.network === 'local';
}

/** The settings that are in force although `options` lacks them. */
export function inheritedConfinement(
  { data, engine }: { readonly data: string; readonly engine: EngineName },
  options: DaemonOptions,
  last: DaemonsRecord | null,
): Confinement {
  if (options.mode !== 'managed') return {};
  const recorded = { ...last?.confinement, ...options };
  const { network, privateNetwork } = { ...recorded, ...keptInRepo(data, recorded) };
  if (network === undefined && privateNetwork === undefined && replacesKubo(data, options, last))
    return { network: 'local' };
  const isOpen = engine !== 'embedded' && privateNetwork === undefined;
  if (isOpen && isPrivateByDefault(data, { ...options, network }, last))
    return { privateNetwork: true };
  return {
    ...(network !== options.network && { network }),
    ...(privateNetwork !== options.privateNetwork && { privateNetwork }),
  };
}

/** Drops the values that open a kubo. */
export const confiningOnly = (settings: Confinement): DaemonsRecord['confinement'] => ({
  ...(settings.network === 'local' && { network: 'local' }),
  ...(settings.privateNetwork === true && { privateNetwork: true }),
});
