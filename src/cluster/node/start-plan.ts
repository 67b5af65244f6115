/**
 * Decides what kind of start this is: a member restarts, a certified node joins its cluster, or a
 * master bootstraps a new one. If the folder contradicts the configuration, the start is refused
 * with the reason. If the folder has no certificate, the error explains how to get one.
 */
import type { ClusterId, EpochId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { Role } from '#base/wire/cluster/member.ts';
import { type Config, uncertified } from '../config/config.ts';
import { type DataFolder, type MemberFile, mayBegin } from '../datadir/data-folder.ts';
import type { FoundCluster } from '../membership/membership.ts';

export type StartPlan =
  | {
      readonly type: 'restart';
      readonly member: MemberFile;
      readonly peers: readonly string[];
    }
  | { readonly type: 'bootstrap'; readonly clusterId: ClusterId; readonly epoch: EpochId }
  | { readonly type: 'join'; readonly clusterId: ClusterId; readonly peers: readonly string[] };

type Folder = Pick<DataFolder, 'path' | 'node'>;

/** Whether this start creates a new cluster, or repeats an interrupted creation. */
export function foundsCluster(config: Config, folder: Folder): boolean {
  const node = folder.node();
  const isOpen = node === null || (node.state === 'founding' && mayBegin(folder.path, node));
  return isOpen && config.startCluster && config.peers.length === 0;
}

export function planStart(config: Config, folder: Folder): StartPlan {
  const file = folder.node();
  const peersOr = (met: readonly string[] = []) => (config.peers.length > 0 ? config.peers : met);
  if (file !== null && file.name !== config.nodeId)
    throw new AgentError(
      'bad-request',
      `${folder.path} belongs to the node ${file.name}, not to ${config.nodeId}`,
    );
  switch (file?.state) {
    case 'member':
      if (file.left)
        throw new AgentError(
          'forbidden',
          `${file.name} has left its cluster; to join one again, use an empty folder, or ` +
            `keep its blocks with: bellwether repair --as-new-node --data ${folder.path}`,
        );
      return { type: 'restart', member: file, peers: peersOr(file.peers) };
    case 'founding':
      return { type: 'bootstrap', clusterId: file.clusterId, epoch: file.epoch };
    case 'enrolled':
      return { type: 'join', clusterId: file.clusterId, peers: peersOr(file.peers) };
    default:
      throw uncertified(folder.path);
  }
}

/** Throws unless the configured role is the certified one. */
export function checkRole(name: string, certified: Role, configured: Role): void {
  if (certified === configured) return;
  throw new AgentError(
    'role-not-certified',
    `${name} is certified as ${certified}, but the configuration says ${configured}; ` +
      `start it as ${certified}, or join again with a token for a ${configured} and an ` +
      'empty folder',
  );
}

/** Builds the `node.json` that is written once the log exists. */
export async function identify(
  plan: StartPlan,
  name: string,
  find: () => Promise<FoundCluster>,
): Promise<MemberFile> {
  if (plan.type === 'restart') return plan.member;
  const base = {
    version: 1,
    state: 'member',
    name,
    epochNumber: 1,
    certificate: null,
    parentEpoch: null,
    pastEpochs: [],
  } satisfies Partial<MemberFile>;
  if (plan.type === 'join')
    return { ...base, ...(await find()), bootstrap: false, peers: [...plan.peers] };
  return { ...base, clusterId: plan.clusterId, epoch: plan.epoch, bootstrap: true };
}
