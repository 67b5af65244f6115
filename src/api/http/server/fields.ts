/**
 * Request fields that several routes share: versions for compare-and-set, timeouts, cursors
 * and consistency. An invalid value is refused with the field's name.
 */

import type { FastifyRequest } from 'fastify';
import { z } from 'zod';
import { AgentError } from '#base/error.ts';
import { wrongField } from '#base/problem-error.ts';
import { parseDuration } from '#base/units.ts';
import { namePattern, takesName } from '#content/ipld/name-reference.ts';
import { timeoutMsDefault, type WriteOptions } from '#files/pins/api.ts';

export const timeoutMsMax = 60_000;

/** The error text for a value that is no whole number at all; sizes have their own. */
export const noNumber = ({ code }: { readonly code?: string | undefined }): string | undefined =>
  code === 'invalid_type' ? 'It takes a whole number' : undefined;

/**
 * A whole number in a path or query: digits only. An empty value is not 0, since 0 has a meaning
 * for `expectedVersion`.
 */
export const wholeNumber = (min: number, max: number = Number.MAX_SAFE_INTEGER) =>
  z.preprocess(
    (given) => (typeof given === 'string' && /^-?\d{1,15}$/.test(given) ? Number(given) : given),
    z.int({ error: noNumber }).min(min).max(max),
  );

/** Lets a number of milliseconds, or of another unit, be written as a duration such as `30s`. */
export const orDuration = <Count extends z.ZodType>(count: Count, unitMs = 1) =>
  z.preprocess((given) => {
    const ms = typeof given === 'string' ? parseDuration(given) : null;
    return ms === null ? given : ms / unitMs;
  }, count);

const givenTimeoutMs = orDuration(wholeNumber(1, timeoutMsMax));
export const timeoutMs = givenTimeoutMs.default(timeoutMsDefault);
export const timeoutMsIfGiven = givenTimeoutMs.optional();
export const consistency = z
  .enum(['local', 'linearizable'])
  .optional()
  .describe("`local` reads this node's copy without asking the leader, so it may be old");
/** The parameters of a route that `confirms`. */
export const readFields = { consistency, timeoutMs: timeoutMsIfGiven };
export const limit = wholeNumber(1, 1000).default(100);
export const after = z.string().max(1024).optional();
export const confirmMany = z.stringbool().default(false);
export const expectedVersion = wholeNumber(0).optional();

export const keepsKey = 'Postpones the rotation of the network key that follows a removal';

const glob = z.string().min(1).max(1024);
export const allowSecret = z
  .preprocess((given) => [given].flat(), z.array(glob).max(100))
  .optional()
  .describe('Globs of paths that may be public, although they look secret; repeat it for each');

export const askedNode = z
  .string()
  .min(1)
  .max(63)
  .optional()
  .describe('The member to ask; by default this one');

/** The further answers of a route that takes `node`. */
export const relayRefusals = {
  403: { description: "This node's role does not allow that on another `node`" },
  404: { description: 'No such `node`' },
  503: { description: '`node` does not answer' },
};

/** The expected version from `If-Match`, `If-None-Match: *` or the query; null: whatever it is. */
export function expectedVersionOf(
  request: FastifyRequest,
  fromQuery: number | undefined,
): number | null {
  const match = request.headers['if-match'];
  const noneMatch = request.headers['if-none-match'];
  const given = [match, noneMatch, fromQuery].filter((value) => value !== undefined);
  if (given.length === 0) return null;
  if (given.length > 1)
    throw new AgentError(
      'bad-request',
      'give one of If-Match, If-None-Match and expectedVersion, not several',
    );
  if (fromQuery !== undefined) return fromQuery;
  if (noneMatch !== undefined) {
    if (noneMatch === '*') return 0;
    throw wrongField('If-None-Match', noneMatch, 'A write takes only * (it must not exist yet)');
  }
  const version = /^"(\d{1,15})"$/.exec(match ?? '')?.[1];
  if (version === undefined)
    throw wrongField('If-Match', match, 'It takes one version in quotes, such as "3"');
  return Number(version);
}

/** The caller's `Idempotency-Key`, or null. */
export function idempotencyKeyOf(request: FastifyRequest): string | null {
  const key = request.headers['idempotency-key'];
  if (key === undefined) return null;
  if (typeof key !== 'string' || key.length < 1 || key.length > 255)
    throw wrongField('Idempotency-Key', key, 'It takes 1 to 255 characters, once');
  return key;
}

export const writeOptionsOf = (
  request: FastifyRequest,
  query: Partial<Pick<WriteOptions, 'timeoutMs' | 'confirmMany'>> = {},
): WriteOptions => ({
  timeoutMs: query.timeoutMs ?? timeoutMsDefault,
  confirmMany: query.confirmMany ?? false,
  idempotencyKey: idempotencyKeyOf(request),
});

export const nameField = z.string().regex(namePattern, takesName);
