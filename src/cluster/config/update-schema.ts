/** The settings of `bellwether update`. They are local: the cluster can't choose a node's code. */
import { z } from 'zod';

const text = z
  .string()
  .max(2048)
  .regex(/^[^\p{Cc}-]\P{Cc}*$/u, 'must be one line that does not start with a hyphen');

const sourceFields = z.strictObject({
  /** URL of a git repository, or its absolute path. */
  git: text.regex(/^\/|:/, 'must be a git URL or an absolute path').optional(),
  /** A branch, a tag or a full commit id. */
  ref: text.regex(/^[^\s~^:?*[\\]+$/, 'must be a branch, a tag or a full commit id').optional(),
  /** URL or absolute path of a tarball from `npm pack`. */
  file: text
    .regex(/^(\/|(https?|file):\/\/)/i, 'must be an http or https URL, or an absolute path')
    .optional(),
  sha256: z
    .string()
    .regex(/^[0-9a-f]{64}$/i, 'must be 64 hex digits, as sha256sum prints them')
    .optional(),
});

export const updateSchema = z.strictObject({
  /** @default none */
  source: sourceFields
    .refine(
      (source) => ['git,ref', 'file,sha256'].includes(Object.keys(source).sort().join()),
      'must have either git and ref, or file and sha256',
    )
    .optional(),
  /** How long a new release may take to become ready. */
  readyMs: z.int().min(1000).max(3_600_000).default(120_000),
  /** How long it must then stay ready. */
  settleMs: z.int().min(0).max(3_600_000).default(10_000),
  /** Update although writes fail meanwhile: with two voters, or too few nodes for their copies. */
  allowDowntime: z.boolean().default(false),
});
export type UpdateConfig = z.infer<typeof updateSchema>;
export type UpdateSource = NonNullable<UpdateConfig['source']>;

/** The source in the environment. A repository or a file there replaces the configured source. */
export function sourceInEnv(
  env: Readonly<Record<string, string | undefined>>,
  configured: unknown,
): object | undefined {
  const given = Object.keys(sourceFields.shape).flatMap((key) => {
    const value = env[`BELLWETHER_UPDATE_SOURCE_${key.toUpperCase()}`]?.trim();
    return value ? [[key, value]] : [];
  });
  if (given.length === 0) return undefined;
  const source: UpdateSource = Object.fromEntries(given);
  const replaces = source.git !== undefined || source.file !== undefined;
  return replaces ? source : { ...(configured as object), ...source };
}
