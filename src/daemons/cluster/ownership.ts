/**
 * Decides whether the agent may manage an existing ipfs-cluster folder. A managed service gets the
 * federation's secret and peers, which would take a user's peer out of its own cluster.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { DaemonContext } from '../api.ts';
import { CauseError } from '../cause.ts';
import { madeByAgent } from '../repo-init.ts';
import type { Federation } from './federation.ts';
import { identityIn, isNewHome, readServiceFile } from './home.ts';

const at = 'daemons.ipfs_cluster_service';

/** Whether the agent created this folder, will create it, or was told to take it over. */
export const isAgentsHome = (home: string, context: DaemonContext): boolean =>
  context.options.takeOver === true ||
  context.inDataFolder === true ||
  isNewHome(home) ||
  existsSync(join(home, madeByAgent));

/** Throws `bad-config` unless the service can join the federation. It changes no file. */
export async function checkServiceHome(
  context: DaemonContext,
  federation: Pick<Federation, 'isEnrolled'>,
  signal: AbortSignal,
): Promise<void> {
  const { folder, options } = context;
  const file = readServiceFile(folder);
  const watch = `To monitor it, start it yourself and set ${at}.mode: external`;
  if (file?.isRaft)
    throw new CauseError(
      'bad-config',
      `${folder} uses Raft consensus, and the agents' ipfs-cluster uses CRDT. ${watch}`,
    );
  // Release 0.1.0 marked no folder, but the catalog lists the peers that it ran.
  const peerId = identityIn(folder);
  const isOurs =
    isAgentsHome(folder, context) ||
    (peerId !== null && (await federation.isEnrolled(peerId, signal)));
  if (!isOurs)
    throw new CauseError(
      'bad-config',
      `${folder} belongs to another ipfs-cluster, so the agent leaves it alone. ${watch}. ` +
        `With ${at}.takeOver: true it leaves that cluster and brings its pins into the agents'`,
    );
  if (file?.needsPassword && typeof options.auth !== 'object')
    throw new CauseError(
      'bad-config',
      `${folder} has basic_auth_credentials: set ${at}.auth to a file with user:password`,
    );
}
