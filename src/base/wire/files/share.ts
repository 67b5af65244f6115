/** Shares: the text of a secret link, and the reserved row that stands for it. */
import { z } from 'zod';
import { reservedPrefix } from '../reserved-keys.ts';
import { defineRow } from '../row.ts';

/** A link's path is `/share/bwsh_HEX/...`. The prefix lets logs recognise the secret anywhere. */
export const sharePathPrefix = '/share/';
export const shareSecretPrefix = 'bwsh_';
export const shareSecretBytes = 20;
export const shareSecret = /bwsh_[0-9a-f]{40}/;
export const shareId = /^[0-9a-f]{12}$/;

/** A share's id is the beginning of its secret's hash, so a link leads to its row. */
export const shareIdOf = (sha256: string): string => sha256.slice(0, 12);

/** Also hides a secret that is mistyped, truncated or percent-encoded. */
export const withoutShareSecrets = (text: string): string =>
  text.replace(/bwsh(_|%5f)[\w%]*/gi, `${shareSecretPrefix}***`);

/** Unix milliseconds, within the range of a date. */
const wallMs = z.number().min(0).max(8.64e15);

const shareRow = z.looseObject({
  /** The hash of the secret. The secret has 160 random bits, so a fast hash is enough. */
  sha256: z.string().regex(/^[0-9a-f]{64}$/),
  cid: z.string(),
  /** The pin that `cid` was taken from. It is held too, until `cid` has copies of its own. */
  sourceCid: z.string().nullable(),
  /** What the user has asked to share, such as `@family/2019`. */
  path: z.string(),
  /** The name of the file or folder. It may be empty. */
  name: z.string(),
  isFolder: z.boolean(),
  createdAtMs: wallMs,
  createdBy: z.string(),
  expiresAtMs: wallMs,
  /** The row stays until the leader has released its holds. */
  isRemoved: z.boolean(),
  /** Set by a restore, until an operator resumes the share. */
  isSuspended: z.boolean().optional(),
});
export type ShareRow = z.infer<typeof shareRow>;

export const shareRows = defineRow(`${reservedPrefix}share/`, shareRow);
