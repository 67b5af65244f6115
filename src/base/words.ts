/** Puts counts, sizes, lists and times into words, for commands, alerts and the dashboard. */
import type { Ms } from './brand.ts';

/** `1 pin`, `1,200 pins`. */
export const plural = (count: number, noun: string, nouns = `${noun}s`): string =>
  `${String(count).replace(/\B(?=(\d{3})+$)/g, ',')} ${count === 1 ? noun : nouns}`;

const namedMax = 3;

/** `a`, `a and b`, `a, b and c`, or `a, b, c and 2 more`. */
export function listOf(names: readonly string[]): string {
  const rest = names.length - namedMax;
  const parts = rest > 0 ? [...names.slice(0, namedMax), `${rest} more`] : names;
  return parts.length < 2 ? parts.join('') : `${parts.slice(0, -1).join(', ')} and ${parts.at(-1)}`;
}

/** A span of time in whole minutes or more, so that a sentence with it changes rarely. */
export function spanOf(ms: Ms, round: (value: number) => number = Math.floor): string {
  const minutes = round(ms / 60_000);
  if (minutes < 1) return 'less than a minute';
  if (minutes < 120) return `${minutes} min`;
  return minutes < 2880 ? `${round(minutes / 60)} h` : `${round(minutes / 1440)} days`;
}

/** Shortens a message to `max` characters. It ends after a whole word, with an ellipsis. */
export function clipped(text: string, max: number): string {
  if (text.length <= max) return text;
  const wordsEnd = text.lastIndexOf(' ', max - 2);
  // Dropping a very long word, such as a URL, would leave too little.
  if (wordsEnd < max / 2) return `${text.slice(0, max - 1).toWellFormed()}…`;
  return `${text.slice(0, wordsEnd)} …`;
}

export const shortCid = (cid: string): string =>
  cid.length > 20 ? `${cid.slice(0, 9)}…${cid.slice(-7)}` : cid;

const units = ['B', 'kB', 'MB', 'GB', 'TB', 'PB'];

/** Decimal units, as disks and networks are sold. */
export function sizeOf(bytes: number | null): string {
  if (bytes === null) return '-';
  const power = bytes < 1 ? 0 : Math.min(units.length - 1, Math.floor(Math.log10(bytes) / 3));
  const value = bytes / 1000 ** power;
  return `${power === 0 ? value : value.toFixed(value < 10 ? 2 : 1)} ${units[power]}`;
}
