/** Pure rules for changing a member's role. Consensus checks the effect on the voters. */
import type { PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { type Certificate, type Role, rankOf, rightsOf } from '#base/wire/cluster/member.ts';

/** Throws if a rank within the role is given, and that role never leads. */
export function checkRank(role: Role, rank: number | null): void {
  if (rank && !rightsOf(role, true).leads)
    throw new AgentError('bad-request', `rank ${rank}: a ${role} never leads, so it has no rank`);
}

/** The member record in another role. By default it keeps its rank within a role that may lead. */
export function inRole(
  member: Certificate,
  role: Role,
  workersMayLead: boolean,
  rank: number | null = null,
): Certificate {
  const rights = rightsOf(role, workersMayLead);
  const within = rank ?? (rights.leads ? member.rank - rankOf(member.role) : 0);
  return { ...member, role, rank: rankOf(role, within), ...rights };
}

/** Why `peer` cannot take this role in the current cluster, as a message; null if it can. */
export function whyNotRole(
  members: readonly Certificate[],
  peer: PeerId,
  next: Certificate,
): string | null {
  const others = members.filter(({ peerId }) => peerId !== peer);
  const { name, role } = next;
  if (role !== 'master' && !others.some((one) => one.role === 'master'))
    return (
      `${name} is the only master: as a ${role} it would take the authority key with it, and ` +
      'no node could admit new members; make another master first'
    );
  if (!next.leads && !others.some((one) => one.leads))
    return `${name} is the only member that may lead: as a ${role} it would leave no leader`;
  return null;
}
