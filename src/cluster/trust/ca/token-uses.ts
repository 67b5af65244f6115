/**
 * Counts the uses of join tokens that admit several machines, and revokes tokens. Each use is a
 * compare-and-set on the token's row, so masters that admit machines at once keep to the count.
 */
import type { PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { createMutex } from '#base/system/mutex.ts';
import type { SimpleCommand } from '#base/wire/cluster/command.ts';
import type { Row } from '#base/wire/row.ts';
import type { Grant } from '#base/wire/trust/certificate.ts';
import { revokedMark, type SharedToken, sharedTokenRows } from '#base/wire/trust/shared-token.ts';
import { commit, type Propose } from '../../replica/commit.ts';

const unused: SharedToken = { usedBy: [], isRevoked: false };
const another = 'make another with: token create --role ROLE';

export interface TokenUsesDeps {
  /** Returns when everything that was acknowledged before is applied here. */
  readonly catchUp: () => Promise<void>;
  readonly sharedToken: (id: string) => Promise<Row<SharedToken> | null>;
}

export interface TokenUses {
  /** The key that has used the token may present it again. */
  spend(grant: Grant, peer: PeerId, propose: Propose): Promise<void>;
  revoke(grant: Grant, propose: Propose): Promise<void>;
}

export function createTokenUses({ catchUp, sharedToken }: TokenUsesDeps): TokenUses {
  // The machines of a scaling group join at once, and would otherwise keep conflicting.
  const exclusive = createMutex();

  const change = (
    { id }: Grant,
    propose: Propose,
    plan: (before: SharedToken, version: number) => SimpleCommand[],
  ): Promise<void> =>
    exclusive(() =>
      commit(propose, async () => {
        await catchUp();
        const row = await sharedToken(id);
        return { commands: plan(row?.value ?? unused, row?.version ?? 0), result: () => undefined };
      }),
    );

  return {
    spend: (grant, peer, propose) =>
      change(grant, propose, ({ usedBy, isRevoked }, version) => {
        const { id, uses = 1 } = grant;
        if (isRevoked) throw new AgentError('token-used', `the join token was revoked; ${another}`);
        if (usedBy.includes(peer)) return [];
        if (usedBy.length < uses)
          return [sharedTokenRows.put(id, { usedBy: [...usedBy, peer], isRevoked }, version)];
        throw new AgentError('token-used', `all ${uses} uses of the token are spent; ${another}`);
      }),
    revoke: (grant, propose) =>
      change(grant, propose, (before, version) => {
        const { id, hash, uses } = grant;
        const spent = { type: 'token.use', id, hash, peer: revokedMark } as const;
        // The row makes a use that is under way conflict.
        const row = sharedTokenRows.put(id, { ...before, isRevoked: true }, version);
        return uses === undefined ? [spent] : [spent, row];
      }),
  };
}
