/**
 * Carries the IPNS keys and the seed of the S3 keys through a backup. The catalog has them
 * encrypted for the CA, and a restored cluster has a new one. So a backup holds them a second time,
 * sealed with the operator's passphrase, and a restore encrypts them for the new CA.
 */
import { randomBytes, scrypt } from 'node:crypto';
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { decrypt, encrypt } from '#base/system/sealing.ts';
import type { AuthorityPair } from '#base/wire/trust/enrolment.ts';
import { s3SeedRow, seedIdOf, seedInBackup } from '#base/wire/trust/s3-key.ts';
import { afterLoss } from '#cluster/catalog/names/ipns-schedule.ts';
import { type Ipns, type NameRecord, writeName } from '#cluster/catalog/names/names.ts';
import type { RowRewrite } from '#cluster/catalog/restore-fixup.ts';
import { type SealedKeys, withKeys } from '#cluster/log/backup-file.ts';
import { beginVault, vaultRow } from '#cluster/trust/ca/vault.ts';

/** Secret keys by their IPNS names, and the seed under `seedInBackup`. */
export type Secrets = ReadonlyMap<string, Uint8Array>;

const scheme = 'scrypt-17-8-1/aes-256-gcm';
/** The costs of scrypt. Deriving a key takes 128 MiB of memory. */
const costs = { N: 2 ** 17, r: 8, p: 1, maxmem: 256 * 1024 * 1024 };

const keyOf = (passphrase: Uint8Array, salt: Uint8Array): Promise<Buffer> =>
  new Promise((resolve, reject) =>
    scrypt(passphrase, salt, 32, costs, (error, key) => (error ? reject(error) : resolve(key))),
  );

/** The same backup with these keys in it. */
export async function* withSealedKeys(
  backup: AsyncIterable<Uint8Array>,
  secrets: Secrets,
  passphrase: Uint8Array,
): AsyncGenerator<Uint8Array> {
  const salt = randomBytes(16);
  const key = await keyOf(passphrase, salt);
  const sealed = Object.fromEntries([...secrets].map(([id, secret]) => [id, encrypt(key, secret)]));
  yield* withKeys(backup, { scheme, salt: salt.toString('base64'), sealed });
}

/** Throws `forbidden` for a wrong passphrase. The file's hash has ruled out damage. */
export async function openKeys(keys: SealedKeys, passphrase: Uint8Array): Promise<Secrets> {
  if (keys.scheme !== scheme)
    throw new AgentError('not-built', `the keys are sealed by ${keys.scheme}; use a later release`);
  const key = await keyOf(passphrase, Buffer.from(keys.salt, 'base64'));
  const secrets = new Map<string, Uint8Array>();
  for (const [id, sealed] of Object.entries(keys.sealed)) {
    const secret = decrypt(key, sealed);
    if (secret === null)
      throw new AgentError(
        'forbidden',
        "this passphrase or key file does not open the backup's IPNS keys; nothing was changed",
      );
    secrets.set(id, secret);
  }
  return secrets;
}

/** The names that have an IPNS key. */
export interface KeyReport {
  readonly included: readonly string[];
  readonly leftOut: readonly string[];
}

export function keyReportOf(names: readonly NameRecord[], ids: Iterable<string>): KeyReport {
  const known = new Set(ids);
  const included: string[] = [];
  const leftOut: string[] = [];
  for (const { name, settings } of names)
    if (settings.ipns !== null) (known.has(settings.ipns.id) ? included : leftOut).push(name);
  return { included, leftOut };
}

/** The IPNS key of a name. The seed has no name, and the id of its row. */
export interface NeededSecret {
  readonly id: string;
  readonly name: string | null;
}

/** The entry of `secrets` that is the needed one, or null. */
export function entryFor(
  secrets: Secrets,
  { id, name }: NeededSecret,
): [string, Uint8Array] | null {
  const key = name === null ? seedInBackup : id;
  const secret = secrets.get(key);
  return secret && (name !== null || seedIdOf(secret) === id) ? [key, secret] : null;
}

/** The rows that make a restored cluster or a forced epoch sign all its IPNS records anew. */
export function ipnsRewrites(
  names: readonly NameRecord[],
  wallMs: Ms,
  withKey = (ipns: Ipns): Ipns => ipns,
): RowRewrite[] {
  return names.flatMap((old) => {
    if (old.settings.ipns === null) return [];
    const settings = { ...old.settings, ipns: afterLoss(withKey(old.settings.ipns), wallMs) };
    const commands = writeName(old.name, old, { versions: old.versions, settings });
    return commands.filter((command) => command.type === 'index.put');
  });
}

/** The rows that give the new CA these secrets, and mark the other keys as missing. */
export function keyRewrites(
  names: readonly NameRecord[],
  secrets: Secrets,
  authority: AuthorityPair,
  wallMs: Ms,
): RowRewrite[] {
  const vault = beginVault(authority);
  function restored({ isKeyMissing: _, ...ipns }: Ipns): Ipns {
    const secret = secrets.get(ipns.id);
    return secret ? { ...ipns, sealedKey: vault.seal(secret) } : { ...ipns, isKeyMissing: true };
  }
  const rows = ipnsRewrites(names, wallMs, restored);
  const seed = secrets.get(seedInBackup);
  const value = seed && { id: seedIdOf(seed), sealed: vault.seal(seed) };
  const all = value ? [...rows, { ...s3SeedRow.at(), value }] : rows;
  return all.length === 0 ? [] : [...all, { ...vaultRow, value: vault.value }];
}
