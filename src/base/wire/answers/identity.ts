/** Join tokens, roles, the CA's keys and the network keys. */
import { z } from 'zod';
import { MemberState, Role } from './cluster.ts';
import { KeyRotation } from './operations.ts';
import { flag, int, rank, text, texts, time } from './parts.ts';

const joinToken = {
  id: text,
  role: Role,
  name: text.nullable(),
  expiresAt: time,
  uses: int.optional().describe('How many machines it admits'),
  rank: int.nullable().optional().describe('Within the role; null: the machine chooses'),
};
export const NewJoinToken = z.object({ token: text, ...joinToken });
export const JoinToken = z.object({
  ...joinToken,
  zone: text.nullable(),
  state: z.enum(['open', 'used', 'expired', 'revoked']),
  usedBy: text.nullable().describe('The last machine that has used it'),
  used: int.optional().describe('How many machines have'),
  users: z.array(text).optional().describe('Their names; the peer id of one that is no member'),
});
export const JoinTokenList = z.object({ tokens: z.array(JoinToken) });

export const RoleChange = z.object({
  name: text,
  peerId: text,
  role: Role,
  rank,
  was: Role,
  zone: text,
  /** False if the member record and the certificate already matched. */
  changed: flag,
  /** The member was the leader and transferred leadership first. */
  handedOver: flag,
});
export const Revocation = z.object({
  revoked: text,
  peerId: text,
  keyRotation: KeyRotation.optional(),
});

export const Authorities = z.object({
  authorities: z.array(
    z.object({ fingerprint: text, state: z.enum(['signing', 'accepted', 'retired']) }),
  ),
  members: z.array(
    z.object({ name: text, peerId: text, role: Role, authority: text.nullable(), followed: flag }),
  ),
  statementsIgnored: int,
});
export const AuthorityRotation = z.object({
  fingerprint: text,
  was: text,
  /** Masters that have the new secret. */
  heldBy: texts,
  /** Masters that this node could not reach. They fetch the secret when they are back. */
  waiting: texts,
  /** The number of open join tokens that became invalid. */
  tokensEnded: int,
});
export const AuthorityRetirement = z.object({ fingerprint: text, retired: texts, behind: texts });

/** The fingerprints of the network keys, and each member's progress. Never the keys themselves. */
export const NetworkKeys = z.object({
  keys: z.array(
    z.object({
      fingerprint: text,
      /** `added`: accepted, to be sent once everybody accepts it; `accepted`: was sent before. */
      state: z.enum(['added', 'sending', 'accepted']),
      since: time.nullable(),
      by: text.nullable(),
    }),
  ),
  sending: text,
  /** The key that was added and is not sent yet. */
  next: text.nullable(),
  members: z.array(
    z.object({
      name: text,
      peerId: text,
      state: MemberState,
      /** Whether it accepts the added key or, if there is none, sends the current one. */
      follows: flag,
      /** Why it does not; null when it does. */
      detail: text.nullable(),
      /** The fingerprints that it last reported; null if it has not reported. */
      accepts: texts.nullable(),
      sends: text.nullable(),
      /** The configured file that its first key came from. */
      file: text.nullable(),
    }),
  ),
});
