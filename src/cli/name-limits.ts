/** The options with which `name set` limits a name's size and the age of its versions. */
import { type Command, InvalidArgumentError } from 'commander';
import type { NameWritten } from '#api/client/index.ts';
import { parseSize } from '#base/units.ts';
import { sizeOf, spanOf } from '#base/words.ts';
import type { Context } from './command.ts';
import { durationMsOrNever } from './option-values.ts';

/** Commander takes null for a missing value, so infinity stands for no limit. */
function quotaBytes(text: string): number {
  const bytes = text === 'none' ? Number.POSITIVE_INFINITY : parseSize(text);
  if (bytes) return Math.ceil(bytes);
  throw new InvalidArgumentError('It takes a size such as 500MB or 2TiB, or none.');
}

const keepForMs = (text: string): number => durationMsOrNever(text === 'none' ? 'never' : text);

export const withLimitOptions = (command: Command): Command =>
  command
    .option('--quota <size>', 'the most that it may hold, such as 50GB; or none', quotaBytes)
    .option(
      '--keep-for <duration>',
      'release a version this long after it was replaced, such as 30d; or none',
      keepForMs,
    );

const limitOf = (value: number | undefined): number | null | undefined =>
  value === Number.POSITIVE_INFINITY ? null : value && Math.ceil(value);

/** A limit that is left out stays unchanged. */
export function nameLimitsOf({ options }: Context) {
  const { quota, keepFor } = options as { quota?: number; keepFor?: number };
  return { quotaBytes: limitOf(quota), keepForMs: limitOf(keepFor) };
}

/** Empty for a name without limits. */
export const limitsText = ({ quotaBytes, keepForMs }: NameWritten): string =>
  (quotaBytes ? `its quota is ${sizeOf(quotaBytes)}\n` : '') +
  (keepForMs ? `its earlier versions go after ${spanOf(keepForMs)}\n` : '');
