/**
 * Encrypts secrets for the catalog, which every member and every backup has, so that only masters
 * can read them. They are encrypted with the vault's key. The row `$bw/vault` holds that key,
 * encrypted with a key derived from the CA's secret. A rotation adds a copy for the next CA key
 * before that takes over. A restored cluster has a new CA, and begins a new vault key.
 */

import { hkdfSync, randomBytes } from 'node:crypto';
import { z } from 'zod';
import type { LogIndex } from '#base/brand.ts';
import { decrypt, encrypt } from '#base/system/sealing.ts';
import type { Command, CommandResult } from '#base/wire/cluster/command.ts';
import { reservedPrefix } from '#base/wire/reserved-keys.ts';
import { defineRow } from '#base/wire/row.ts';
import type { AuthorityPair } from '#base/wire/trust/enrolment.ts';
import { commit } from '../../replica/commit.ts';
import type { Vault } from '../api.ts';

/** Rotations that began at the same time each need their copy, so a few are kept. */
const copiesMax = 16;

const rowSchema = z.object({ copies: z.array(z.string()) }).catch({ copies: [] });
const vaultRows = defineRow(`${reservedPrefix}vault`, rowSchema);
export const vaultRow = vaultRows.at();

export interface VaultDeps {
  /** Throws where this node does not hold the current CA key. */
  readonly authority: () => AuthorityPair;
  /** Resolves once `authority` and `read` reflect every write acknowledged before the call. */
  readonly catchUp: () => Promise<void>;
  readonly read: () => Promise<{ readonly value: unknown; readonly version: LogIndex } | null>;
  readonly propose: (command: Command) => Promise<CommandResult>;
}

const keyOf = ({ d }: AuthorityPair): Buffer =>
  Buffer.from(hkdfSync('sha256', Buffer.from(d, 'base64url'), '', 'bellwether vault', 32));

/** A vault for a cluster that does not run yet: the value of its row, and its way to seal. */
export function beginVault(authority: AuthorityPair): {
  readonly value: z.infer<typeof rowSchema>;
  seal(secret: Uint8Array): string;
} {
  const key = randomBytes(32);
  const value = { copies: [encrypt(keyOf(authority), key)] };
  return { value, seal: (secret) => encrypt(key, secret) };
}

export function createVault(
  deps: VaultDeps,
): Vault & { share(next: AuthorityPair): Promise<void> } {
  async function read() {
    await deps.catchUp();
    const row = await deps.read();
    const own = keyOf(deps.authority());
    const { copies } = rowSchema.parse(row?.value);
    const copy = copies.find((one) => decrypt(own, one) !== null);
    const key = copy === undefined ? null : decrypt(own, copy);
    return { own, key, others: copies.filter((one) => one !== copy), version: row?.version ?? 0 };
  }

  /** The vault's key. It is made if this CA can read none, and is also stored for `next`. */
  const keyFor = (next: AuthorityPair | null): Promise<Buffer> =>
    commit(
      (command) => deps.propose(command),
      async () => {
        const { own, key: found, others, version } = await read();
        if (found !== null && next === null) return { commands: [], result: () => found };
        const key = found ?? randomBytes(32);
        const added = (next === null ? [own] : [own, keyOf(next)]).map((one) => encrypt(one, key));
        const value = { copies: [...others, ...added].slice(-copiesMax) };
        return { commands: [vaultRows.put('', value, version)], result: () => key };
      },
    );

  return {
    seal: async (secret) => encrypt(await keyFor(null), secret),
    open: async (sealed) => {
      const { key } = await read();
      return key && decrypt(key, sealed);
    },
    share: async (next) => void (await keyFor(next)),
  };
}
