/** Parses durations and sizes. Flags, routes and the configuration all use these rules. */
import type { Ms } from './brand.ts';

const unitMs: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1000,
  sec: 1000,
  m: 60_000,
  min: 60_000,
  h: 3_600_000,
  d: 86_400_000,
};
const durationPart = /(\d{1,12}(?:\.\d{1,6})?) ?(ms|sec|min|[smhd]) ?/g;

/** `500ms`, `90s`, `1.5h`, `1h30m` or `2d`; null for any other text. `M` could mean months. */
export function parseDuration(given: string): Ms | null {
  const text = given.trim();
  if (text === '' || text.replace(durationPart, '') !== '') return null;
  let ms = 0;
  for (const [, count, unit = ''] of text.matchAll(durationPart))
    ms += Number(count) * (unitMs[unit] ?? 0);
  return Math.round(ms);
}

/** `10GB` or `10G` in powers of 1000, `10GiB` or `10Gi` in powers of 1024; otherwise null. */
export function parseSize(text: string): number | null {
  const [, count, prefix, binary] =
    /^(\d+(?:\.\d+)?) ?(?:([kmgtp])(i)?b?|b)$/i.exec(text.trim()) ?? [];
  if (count === undefined) return null;
  const power = prefix === undefined ? 0 : 'kmgtp'.indexOf(prefix.toLowerCase()) + 1;
  return Math.round(Number(count) * (binary === undefined ? 1000 : 1024) ** power);
}
