/**
 * Opens the parts of a node that exist before its log: credentials, verifier, mesh, peer directory
 * and membership. The folder must hold a certificate with the configured role.
 */
import { randomInt } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { PeerId } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { AgentError, errorText } from '#base/error.ts';
import { createPrng } from '#base/prng.ts';
import { type Config, uncertified } from '../config/config.ts';
import type { DataFolder, NodeFile } from '../datadir/data-folder.ts';
import { authorityFile, certificateFile } from '../datadir/file-names.ts';
import {
  createMembership,
  listenOf,
  type Membership,
  type MembershipDeps,
} from '../membership/membership.ts';
import type { Mesh, MeshHandlers } from '../mesh/api.ts';
import { createMesh } from '../mesh/mesh.ts';
import { createLeadership, type Leadership } from '../replica/leadership.ts';
import { createDirectory, type Directory } from '../replica/peer-directory.ts';
import { type Credentials, readCredentials } from '../trust/credentials.ts';
import { type KeyRing, openKeyRing } from '../trust/network-key-ring.ts';
import { openVerifier, type Verifier, type VerifierDeps } from '../trust/verifier.ts';
import { checkRole } from './start-plan.ts';

export interface CertifiedIdentity {
  readonly trust: Verifier;
  readonly credentials: Credentials;
  readonly mesh: Mesh;
  readonly networkKeys: KeyRing;
  readonly directory: Directory;
  readonly leadership: Leadership;
  readonly membership: Membership;
}

export type IdentityDeps = Pick<
  MembershipDeps,
  | 'cluster'
  | 'statusUrl'
  | 'fallback'
  | 'strayed'
  | 'returned'
  | 'learnEpoch'
  | 'reconfigure'
  | 'pace'
  | 'onFailure'
> &
  Pick<VerifierDeps, 'onRefused'> & {
    readonly config: Config;
    readonly folder: DataFolder;
    readonly clock: Clock;
    readonly handlers: MeshHandlers;
  };

/**
 * Whether a former CA key may vouch for this peer. A node that has rejoined has no log yet, and may
 * have to get it from a peer that missed the CA rotation. Until then it treats every peer as a
 * member.
 */
export function countsAsMember(
  peer: PeerId,
  members: readonly { readonly peerId: PeerId }[],
  file: NodeFile | null,
): boolean {
  const hasRejoined = file?.state === 'member' && file.pastEpochs.length > 0;
  if (members.length === 0 && hasRejoined) return true;
  return members.some(({ peerId }) => peerId === peer);
}

/** A member was certified once, so it has lost the file. */
function lackOfCredentials({ path, node }: DataFolder): AgentError {
  if (node()?.state !== 'member') return uncertified(path);
  const name = existsSync(join(path, certificateFile)) ? authorityFile : certificateFile;
  return new AgentError('damaged', `${join(path, name)} is missing`);
}

/** Creates the mesh but does not start it. */
export async function openIdentity(deps: IdentityDeps): Promise<CertifiedIdentity> {
  const { config, folder, clock, handlers, cluster } = deps;
  const credentials = await readCredentials(folder.path);
  if (credentials === null) throw lackOfCredentials(folder);
  const networkKeys = await openKeyRing({ dir: folder.path, file: config.networkKeyFile });
  const mesh = await createMesh(
    { handlers, clock, prng: createPrng(randomInt(2 ** 48 - 1)) },
    {
      dir: folder.path,
      listen: listenOf(config, config.meshPort),
      announce: config.announce,
      networkKey: networkKeys.keys,
      clusterId: () => cluster().clusterId,
      leaseMs: config.timing.leaseMs,
    },
  );
  const { onRefused } = deps;
  const trust = await openVerifier({
    self: mesh.peerId,
    clock,
    credentials,
    onRefused,
    refusedVersionOf: (peer) => directory.refusedVersionOf(peer),
    isMember: (peer) => countsAsMember(peer, directory.configuration().members, folder.node()),
  }).catch((cause: unknown) => {
    const why = `is not signed by a key in ${authorityFile}: ${errorText(cause)}`;
    throw new AgentError('damaged', `${join(folder.path, certificateFile)} ${why}`, { cause });
  });
  checkRole(config.nodeId, trust.own().member.role, config.role);
  const directory = createDirectory(mesh.peerId, () => trust.own().member);
  const leadership = createLeadership(mesh.peerId, clock);
  const membership = createMembership({
    ...deps,
    mesh,
    directory,
    trust,
    leader: () => leadership.view().leader,
    leads: () => leadership.view().state === 'leader',
  });
  return { trust, credentials, mesh, networkKeys, directory, leadership, membership };
}
