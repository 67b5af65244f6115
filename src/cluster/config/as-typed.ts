/**
 * Converts settings as people type them to the values that the schema validates: units, quoted
 * numbers, `0` and `1`, comma-separated lists, `~` and empty sections. The schema gives each key's
 * type, and its name gives the unit. A value that does not convert stays, for the schema to report.
 */
import type { z } from 'zod';
import { parseDuration, parseSize } from '#base/units.ts';

type Schema = z.core.JSONSchema.BaseSchema;

const isDuration = (key: string): boolean => /Ms(Min|Max)?$/.test(key);
const isSize = (key: string): boolean => /Bytes(Max|PerSecond)?$|^storageMax$/.test(key);
const isPath = (key: string): boolean =>
  /^(data|folder|binary|snapshot|file)$|(File|Dir)$/.test(key);

/** How a key's unit is written, for an error message; empty if it has none. */
export function unitHint(key: string): string {
  if (isDuration(key)) return ' (milliseconds, or a duration such as 30s or 5m)';
  return isSize(key) ? ' (bytes, or a size such as 10GB or 512MiB)' : '';
}

export function unitOf(key: string): string | null {
  if (isDuration(key)) return 'ms';
  if (!isSize(key)) return null;
  return key.endsWith('PerSecond') ? 'bytes/s' : 'bytes';
}

export const isSection = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** The values of a section and its subsections under dotted keys. A list is one value. */
export const leavesOf = (section: object, prefix = ''): [string, unknown][] =>
  Object.entries(section).flatMap(([name, value]) =>
    isSection(value) ? leavesOf(value, `${prefix}${name}.`) : [[`${prefix}${name}`, value]],
  );

export const listOf = (text: string): string[] =>
  text
    .split(',')
    .map((part) => part.trim())
    .filter((part) => part !== '');

/** `10.000` is ten or ten thousand, depending on the writer's country. */
const isAmbiguous = (text: string): boolean => /^[1-9]\d{0,2}\.\d{3}$/.test(text);

function numberOf(key: string, text: string): number | null {
  if (/^[+-]?\d+(_\d+)*(\.\d+)?$/.test(text)) return Number(text.replaceAll('_', ''));
  if (isDuration(key)) return parseDuration(text);
  return isSize(key) ? parseSize(text) : null;
}

function flagOf(text: string): boolean | null {
  if (/^(true|yes|on|1)$/i.test(text)) return true;
  return /^(false|no|off|0)$/i.test(text) ? false : null;
}

/** A value, and the same with YAML's numbers and booleans as written: `zone: 01` is not `1`. */
export interface Given {
  readonly value: unknown;
  readonly source: unknown;
}

const below = ({ value, source }: Given, key: string | number): Given => ({
  value: (value as Record<string, unknown>)[key],
  source: (source as Record<string, unknown> | undefined)?.[key],
});

type ExpandPath = (path: string) => string;

function sectionOf(schema: Schema, given: Given, expand: ExpandPath): unknown {
  const { properties = {}, additionalProperties: other } = schema;
  const entries = Object.keys(given.value as object).flatMap((key) => {
    const inner = Object.hasOwn(properties, key) ? properties[key] : other;
    const child = below(given, key);
    if (typeof inner !== 'object') return [[key, child.value]];
    // The section's lines are all comments. An empty scalar may be a failed template, so it is
    // reported.
    if (child.value === null && (inner.type === 'object' || inner.type === 'array')) return [];
    return [[key, asTyped(inner, key, child, expand)]];
  });
  return Object.fromEntries(entries);
}

export function asTyped(schema: Schema, key: string, given: Given, expand: ExpandPath): unknown {
  const { value, source } = given;
  const types = [schema, ...(schema.anyOf ?? [])].flatMap(({ type }) => type ?? []);
  const [type, ...others] = types.filter((each) => each !== 'null');
  // A section may have a word in its place, such as `auth: none`.
  if (type === 'object' && isSection(value) && others.every((other) => other === 'string'))
    return sectionOf(schema.anyOf?.[0] ?? schema, given, expand);
  if (others.length > 0) return value;
  if (type === 'array' && isSection(schema.items)) {
    const items = schema.items as Schema;
    const list = typeof value === 'string' ? { value: listOf(value), source: undefined } : given;
    if (!Array.isArray(list.value)) return value;
    return list.value.map((_, i) => asTyped(items, key, below(list, i), expand));
  }
  if (typeof value === 'object' || value === undefined) return value;
  const written = typeof value === 'string' ? value : String(source ?? value);
  const text = written.trim();
  if (type === 'boolean') return flagOf(text) ?? value;
  if (type === 'integer' && isAmbiguous(text)) return text;
  if (type === 'integer' || type === 'number') return numberOf(key, text) ?? value;
  if (type !== 'string') return value;
  if (isPath(key)) return expand(written);
  return schema.enum?.find((name) => name === text.toLowerCase()) ?? text;
}

export const encodePassword = 'write /, ? and # in a password as %2F, %3F and %23';

/** Names the likely cause if a refused value is an invalid URL with a login. */
export const passwordHint = (value: unknown): string =>
  typeof value === 'string' && /:\/\/.*[/?#].*@/.test(value) && !URL.canParse(value)
    ? ` (${encodePassword})`
    : '';

/**
 * Kubernetes sets `NAME_PORT=tcp://IP:PORT` in a pod for every service. The variable of a service
 * called bellwether-http is not this agent's port.
 */
export const isServiceLink = (text: string): boolean => /^(tcp|udp|sctp):\/\//.test(text);
