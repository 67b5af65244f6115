/** Reads and changes kubo's JSON configuration by dotted paths. */
import { isDeepStrictEqual } from 'node:util';
import type { z } from 'zod';

export type Json = z.infer<ReturnType<typeof z.json>>;
export type JsonObject = { [name: string]: Json };

export const isObject = (value: Json | undefined): value is JsonObject =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

const child = (value: Json | undefined, name: string): Json | undefined =>
  isObject(value) && Object.hasOwn(value, name) ? value[name] : undefined;

export const valueAt = (config: JsonObject, path: string): Json | undefined =>
  path.split('.').reduce<Json | undefined>(child, config);

/** Merges objects recursively. An empty object replaces the existing value. */
export function merge(config: JsonObject, change: JsonObject): JsonObject {
  const changed = Object.entries(change).map(([name, value]): [string, Json] => {
    const there = child(config, name);
    const adds = isObject(there) && isObject(value) && Object.keys(value).length > 0;
    return [name, adds ? merge(there, value) : value];
  });
  return { ...config, ...Object.fromEntries(changed) };
}

/** `{Swarm: {ConnMgr: {LowWater: 5}}}` for `Swarm.ConnMgr.LowWater`. */
function nested(path: string, value: Json): JsonObject {
  const dot = path.lastIndexOf('.');
  if (dot < 0) return { [path]: value };
  return nested(path.slice(0, dot), { [path.slice(dot + 1)]: value });
}

/** Applies groups of settings. Later ones override earlier ones. */
export const applied = (config: JsonObject, groups: readonly JsonObject[]): JsonObject =>
  groups
    .flatMap((settings) => Object.entries(settings))
    .reduce((next, [path, value]) => merge(next, nested(path, value)), config);

/**
 * Returns the changes from `before` to `wanted` that `actual` lacks because it still holds an old
 * value. `ipfs config replace` merges into the file, so it removes and resets nothing.
 */
export function leftoverPaths(
  before: Json | undefined,
  wanted: Json,
  actual: Json | undefined,
  path: readonly string[] = [],
): [path: string, value: Json][] {
  if (actual === undefined || [before, actual].some((one) => isDeepStrictEqual(one, wanted)))
    return [];
  const whole: [string, Json][] = [[path.join('.'), wanted]];
  if (!isObject(wanted) || !isObject(before)) return isDeepStrictEqual(actual, before) ? whole : [];
  if (Object.keys(before).some((name) => !Object.hasOwn(wanted, name))) return whole;
  const found = Object.entries(wanted).map(([name, value]) => ({
    name,
    changes: leftoverPaths(child(before, name), value, child(actual, name), [...path, name]),
  }));
  // A name with a dot, such as a DNS zone, has no path of its own.
  if (found.some(({ name, changes }) => name.includes('.') && changes.length > 0)) return whole;
  return found.flatMap(({ changes }) => changes);
}
