/**
 * Encrypts secrets for the catalog, which every member and every backup has, so that only masters
 * can read them. They are encrypted with the vault's key. The row `$bw/vault` holds that key,
 * encrypted with a key derived from the CA's secret. A rotation adds a copy for the next CA key
 * before that takes over. A restored cluster has a new CA, and begins a new vault key.
 */
import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from 'node:crypto';
import { z } from 'zod';
import type { LogIndex } from '../../../base/brand.ts';
import { AgentError } from '../../../base/error.ts';
import type { Command, CommandResult } from '../../../wire/command.ts';
import type { AuthorityPair } from '../../../wire/enrolment.ts';
import { reservedPrefix } from '../../../wire/reserved-keys.ts';
import type { Vault } from '../api.ts';

export const vaultRow = { index: 'content_metadata', key: `${reservedPrefix}vault` } as const;

/** Rotations that began at the same time each need their copy, so a few are kept. */
const copiesMax = 16;
const attemptsMax = 5;
const nonceBytes = 12;
const tagBytes = 16;

const rowSchema = z.object({ copies: z.array(z.string()) }).catch({ copies: [] });

export interface VaultDeps {
  /** Throws where this node does not hold the current CA key. */
  readonly authority: () => AuthorityPair;
  /** Resolves once `authority` and `read` reflect every write acknowledged before the call. */
  readonly catchUp: () => Promise<void>;
  readonly read: () => Promise<{ readonly value: unknown; readonly version: LogIndex } | null>;
  readonly propose: (command: Command) => Promise<CommandResult>;
}

function encrypt(key: Uint8Array, plain: Uint8Array): string {
  const nonce = randomBytes(nonceBytes);
  const cipher = createCipheriv('aes-256-gcm', key, nonce);
  const body = Buffer.concat([cipher.update(plain), cipher.final()]);
  return Buffer.concat([nonce, cipher.getAuthTag(), body]).toString('base64');
}

/** null if another key encrypted it, or it was changed. */
function decrypt(key: Uint8Array, sealed: string): Buffer | null {
  const bytes = Buffer.from(sealed, 'base64');
  try {
    const nonce = bytes.subarray(0, nonceBytes);
    const cipher = createDecipheriv('aes-256-gcm', key, nonce, { authTagLength: tagBytes });
    cipher.setAuthTag(bytes.subarray(nonceBytes, nonceBytes + tagBytes));
    return Buffer.concat([cipher.update(bytes.subarray(nonceBytes + tagBytes)), cipher.final()]);
  } catch {
    return null;
  }
}

const keyOf = ({ d }: AuthorityPair): Buffer =>
  Buffer.from(hkdfSync('sha256', Buffer.from(d, 'base64url'), '', 'bellwether vault', 32));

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
  async function keyFor(next: AuthorityPair | null): Promise<Buffer> {
    for (let attempt = 1; ; attempt++) {
      const { own, key: found, others, version } = await read();
      if (found !== null && next === null) return found;
      const key = found ?? randomBytes(32);
      const added = (next === null ? [own] : [own, keyOf(next)]).map((one) => encrypt(one, key));
      const value = { copies: [...others, ...added].slice(-copiesMax) };
      const result = await deps.propose({
        type: 'index.put',
        ...vaultRow,
        value,
        expectedVersion: version,
      });
      if (result.ok) return key;
      if (result.code !== 'conflict' || attempt === attemptsMax)
        throw new AgentError(result.code, result.detail);
    }
  }

  return {
    seal: async (secret) => encrypt(await keyFor(null), secret),
    open: async (sealed) => {
      const { key } = await read();
      return key && decrypt(key, sealed);
    },
    share: async (next) => void (await keyFor(next)),
  };
}
