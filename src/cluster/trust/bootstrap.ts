/**
 * Creates certified data folders locally: the first master of a new cluster and, where one user
 * owns all folders (a demo, a test bed), further members under the same CA without join tokens.
 * Nothing here uses the network.
 */

import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import type { ClusterId, PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { writeDurably } from '#base/system/durable-file.ts';
import type { Role } from '#base/wire/cluster/member.ts';
import type { AuthorityPair } from '#base/wire/trust/enrolment.ts';
import {
  type DataFolder,
  mayBegin,
  type NodeFile,
  openDataFolder,
} from '../datadir/data-folder.ts';
import { loadIdentity } from '../mesh/identity.ts';
import { loadNetworkKey } from '../mesh/network-key.ts';
import {
  claimsFor,
  type PublicAuthority,
  type Subject,
  signCertificate,
  writeCredentials,
} from './credentials.ts';
import { networkKeyFile } from './network-key-ring.ts';
import { generateAuthority } from './signatures.ts';

export type NewMember = Omit<Subject, 'peerId'>;

export interface Bootstrapped {
  readonly clusterId: ClusterId;
  readonly peerId: PeerId;
  readonly networkKey: string;
  readonly authority: PublicAuthority;
  readonly pair: AuthorityPair;
}

/** The remedy for a user who wants a new node in a folder that already holds one. */
function wayOut({ path }: DataFolder, file: NodeFile): string {
  const isMember = file.state === 'member';
  const left = isMember && file.left === true;
  const repair = `bellwether repair --as-new-node ${left ? '' : '--force '}--data ${path}`;
  const elsewhere =
    'use an empty folder: --data FOLDER' +
    (isMember ? `, or keep its blocks: first ${repair}` : '');
  if (left) return `it has left its cluster. To join one, ${elsewhere}`;
  if (file.state === 'founding' || (isMember && file.bootstrap))
    return (
      'it created its own cluster here (`init`, which only the first machine of a ' +
      `cluster runs). To join another cluster, ${elsewhere}`
    );
  return `start it with: bellwether agent. To join another cluster, ${elsewhere}`;
}

/**
 * Writes `first` as `node.json` and creates the identity key. Refuses a folder that holds a node.
 */
export async function makeIdentity(folder: DataFolder, first: NodeFile): Promise<PeerId> {
  const file = folder.node();
  if (file !== null && !mayBegin(folder.path, file))
    throw new AgentError(
      'conflict',
      `${folder.path} holds the node ${file.name} already; ${wayOut(folder, file)}`,
    );
  await folder.writeNode(first);
  return (await loadIdentity(folder.path, { create: true })).peerId;
}

/** Creates a CA in the folder and issues the first master's certificate. */
export async function makeAuthority(
  dir: string,
  clusterId: ClusterId,
  first: Omit<NewMember, 'role'> & { readonly peerId: PeerId },
  wallMs: number,
  /** Entries up to this index come from another cluster. Its revocations stay in force. */
  unsignedUntil = 0,
): Promise<Pick<Bootstrapped, 'authority' | 'pair'>> {
  const pair = await generateAuthority();
  const { x } = pair;
  const authority: PublicAuthority = {
    version: 1,
    clusterId,
    trusted: [x],
    root: x,
    unsignedUntil,
  };
  const claims = claimsFor(clusterId, { ...first, role: 'master' }, wallMs);
  const certificate = await signCertificate(pair, claims);
  await writeCredentials(dir, { authority, certificate, secret: pair });
  return { authority, pair };
}

/** Makes a cluster whose first master has this folder. */
export async function bootstrapCluster(
  folder: DataFolder,
  first: Omit<NewMember, 'role'>,
  wallMs: number,
): Promise<Bootstrapped> {
  const { name } = first;
  const clusterId = randomBytes(16).toString('hex');
  const epoch = randomBytes(16).toString('hex');
  const file: NodeFile = { version: 1, state: 'founding', name, clusterId, epoch };
  const peerId = await makeIdentity(folder, file);
  const networkKey = await loadNetworkKey(join(folder.path, networkKeyFile), { create: true });
  const credentials = await makeAuthority(folder.path, clusterId, { ...first, peerId }, wallMs);
  return { clusterId, peerId, networkKey, ...credentials };
}

/** Makes a certified member of the same cluster in another folder of this machine. */
async function addMember(
  path: string,
  founded: Bootstrapped,
  member: NewMember & { readonly peers: readonly string[] },
  wallMs: number,
): Promise<void> {
  const folder = openDataFolder(path);
  try {
    const { clusterId, authority, pair, networkKey } = founded;
    const { name, peers } = member;
    const file: NodeFile = { version: 1, state: 'enrolled', name, clusterId, peers: [...peers] };
    const peerId = await makeIdentity(folder, file);
    await writeDurably(join(path, networkKeyFile), networkKey);
    const certificate = await signCertificate(
      pair,
      claimsFor(clusterId, { ...member, peerId }, wallMs),
    );
    const secret = member.role === 'master' ? pair : null;
    await writeCredentials(path, { authority, certificate, secret });
  } finally {
    folder.release();
  }
}

export interface MemberFolder {
  readonly name: string;
  readonly role: Role;
  readonly data: string;
  /** Where its mesh listens: a multiaddr. */
  readonly mesh: string;
  /** @default default */
  readonly zone?: string | undefined;
}

/**
 * Creates the folders of a whole cluster on this machine. The first is its first master, and the
 * others get that node's address. Does nothing if the first folder already holds a node.
 */
export async function bootstrapMembers(
  plans: readonly MemberFolder[],
  wallMs: number,
): Promise<void> {
  const [first, ...others] = plans;
  if (first === undefined || first.role !== 'master')
    throw new AgentError('bad-request', 'the first node of a cluster must be a master');
  const termsOf = ({ name, zone = 'default' }: MemberFolder) => ({
    name,
    zone,
    rank: 0,
    workersMayLead: true,
  });
  const folder = openDataFolder(first.data);
  try {
    if (!mayBegin(folder.path, folder.node())) return;
    const founded = await bootstrapCluster(folder, termsOf(first), wallMs);
    const peers = [first.mesh];
    for (const other of others)
      await addMember(other.data, founded, { ...termsOf(other), role: other.role, peers }, wallMs);
  } finally {
    folder.release();
  }
}
