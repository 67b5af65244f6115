/** The access key id of an API token, and the row with the seed of all secret access keys. */
import { createHmac, hash, type KeyObject } from 'node:crypto';
import { z } from 'zod';
import { reservedPrefix } from '../reserved-keys.ts';
import { defineRow } from '../row.ts';

export const accessKeyIdOf = (tokenId: string): string => `BWAK${tokenId.toUpperCase()}`;

/** null if the text is no access key id. */
export const idInAccessKey = (text: string): string | null =>
  /^BWAK([0-9A-F]{12})$/.exec(text)?.[1]?.toLowerCase() ?? null;

/** The hash of the token is private, so the seed alone gives no secret of a later key. */
export const secretAccessKeyOf = (seed: KeyObject, tokenId: string, sha256: string): string =>
  createHmac('sha256', seed).update(`${tokenId} ${sha256}`).digest('hex').slice(0, 40);

export const seedIdOf = (seed: Uint8Array): string => hash('sha256', seed, 'hex').slice(0, 16);

/** The seed's name among the secrets that a backup seals. */
export const seedInBackup = 's3-seed';

/** `sealed` is encrypted by the vault. */
export const s3SeedRow = defineRow(
  `${reservedPrefix}s3-seed`,
  z.object({ id: z.string(), sealed: z.string() }),
);
