/** What the log records of join tokens that admit several machines, and of revoked ones. */
import { z } from 'zod';
import { membersMax } from '../cluster/configuration.ts';
import type { Role } from '../cluster/member.ts';
import { peerId } from '../fields.ts';
import { reservedPrefix } from '../reserved-keys.ts';
import { defineRow } from '../row.ts';

export const tokenUsesMax = membersMax;

/** A master gets the CA key, and a witness may decide a vote, so each needs a token of its own. */
export const sharingRoles: readonly Role[] = ['worker', 'leecher'];

/** A revocation spends the token in this name, so that every release refuses it from then on. */
export const revokedMark = 'revoked';

const sharedTokenSchema = z.object({ usedBy: z.array(peerId), isRevoked: z.boolean() });
export type SharedToken = z.infer<typeof sharedTokenSchema>;

/** By the token's id. The row is made at the first use. */
export const sharedTokenRows = defineRow(`${reservedPrefix}join-token/`, sharedTokenSchema);
