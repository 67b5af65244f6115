/**
 * Resolves `mode: by-role`. A node that may lead runs ipfs-cluster-service, because peers trust
 * only the services of such nodes. Other nodes run a follower. A witness stores no content and runs
 * neither.
 */

import type { DaemonType } from '../wire/enums.ts';
import { type Role, rightsOf } from '../wire/member.ts';
import type { DaemonMode } from './options.ts';

export function modeOfRole(
  type: DaemonType,
  mode: DaemonMode,
  node: { readonly role: Role; readonly workersMayLead: boolean },
): Exclude<DaemonMode, 'by-role'> {
  if (mode !== 'by-role') return mode;
  const { leads } = rightsOf(node.role, node.workersMayLead);
  const follows = !leads && node.role !== 'witness';
  return (type === 'ipfs_cluster_service' ? leads : follows) ? 'managed' : 'off';
}
