/**
 * Fills in `network` and `privateNetwork` where the configuration of a managed kubo lacks them. The
 * record covers a repo that is new or lost, and the repo covers a record that is absent or stale.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { homeDirOf } from '../../daemons/daemon-context.ts';
import { ranInOtherFolder } from '../../daemons/known-home.ts';
import { type Confinement, keptConfinement } from '../../daemons/kubo/confinement.ts';
import type { DaemonOptions } from '../../daemons/options.ts';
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

/** The settings that stay in force although `options` lacks them. */
export function inheritedConfinement(
  data: string,
  options: DaemonOptions,
  last: DaemonsRecord | null,
): Confinement {
  if (options.mode !== 'managed') return {};
  const recorded = { ...last?.confinement, ...options };
  const { network, privateNetwork } = { ...recorded, ...keptInRepo(data, recorded) };
  if (network === undefined && privateNetwork === undefined && replacesKubo(data, options, last))
    return { network: 'local' };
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
