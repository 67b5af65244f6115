/** The members' roles, kept in memory because every allocation checks them. */
import type { PeerId } from '../base/brand.ts';
import { decode as decodeCbor } from '../wire/cbor.ts';
import type { Certificate, Role } from '../wire/member.ts';
import type { MemberRow } from './schema.ts';
import type { Table } from './table.ts';

export interface MemberRoles {
  /** null if the peer is not a member. */
  of(peer: PeerId): Role | null;
  /** Must be called whenever the members may have changed. */
  reset(): void;
}

export function createMemberRoles(members: Table<MemberRow>): MemberRoles {
  const roles = new Map<PeerId, Role>();
  return {
    of: (peer) => {
      const row = roles.has(peer) ? null : members.get(peer);
      if (row !== null) roles.set(peer, (decodeCbor(row.certificate) as Certificate).role);
      return roles.get(peer) ?? null;
    },
    reset: () => roles.clear(),
  };
}
