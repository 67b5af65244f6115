/** Parsers for option values. When one throws, commander names the option and the value. */
import { InvalidArgumentError } from 'commander';
import { parseDuration, parseSize } from '#base/units.ts';

export function parseWholeNumber(text: string): number {
  if (/^\d{1,15}$/.test(text)) return Number(text);
  throw new InvalidArgumentError('It takes a whole number.');
}

const takesDuration = 'It takes a duration such as 90s or 2h.';

/** A duration as milliseconds, which may be 0. A number without a unit is seconds. */
export function waitMs(text: string): number {
  const ms = parseDuration(/^\s*[\d.]+\s*$/.test(text) ? `${text.trim()}s` : text);
  if (ms !== null) return ms;
  throw new InvalidArgumentError(takesDuration);
}

/** A duration that is longer than 0. */
export function durationMs(text: string): number {
  const ms = waitMs(text);
  if (ms > 0) return ms;
  throw new InvalidArgumentError(takesDuration);
}

/** An expiry, or `never` for infinity. It needs a unit: 30 seconds for 30 days would lose data. */
export function durationMsOrNever(text: string): number {
  const ms = text === 'never' ? Number.POSITIVE_INFINITY : parseDuration(text);
  if (ms) return ms;
  throw new InvalidArgumentError(
    'It takes a duration with its unit, such as 90s or 30d, or never.',
  );
}

/** A rate as bytes a second. It needs a unit. */
export function bytesPerSecond(text: string): number {
  const bytes = parseSize(text.replace(/\/s$/, ''));
  if (bytes !== null && bytes >= 1000) return bytes;
  throw new InvalidArgumentError('It takes a size for each second, from 1kB on, such as 20MB.');
}

/** The values of an option that may be repeated. */
export const repeated = (text: string, before: readonly string[] = []): string[] => [
  ...before,
  text,
];

/** `KEY=VALUE`, added to those that were given before. */
export function keyValue(
  text: string,
  before: Readonly<Record<string, string>> = {},
): Readonly<Record<string, string>> {
  const at = text.indexOf('=');
  if (at > 0) return { ...before, [text.slice(0, at)]: text.slice(at + 1) };
  throw new InvalidArgumentError('It takes KEY=VALUE.');
}

export const nodeFlags = ['--node <name>', 'the member to ask, through this agent'] as const;

/** The flags and the description of `--rank`. */
export const rankFlags = (otherwise: string) =>
  [
    '--rank <number>',
    `0 to 999 within the role; the highest leads (default: ${otherwise})`,
  ] as const;
