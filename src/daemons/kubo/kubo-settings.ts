/**
 * Records which values of kubo's configuration the operator's `settings` have replaced. Every start
 * takes them all back and applies the present ones, so a removed setting is undone.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import { writeDurably } from '#base/system/durable-file.ts';
import type { DaemonHome } from '../api.ts';
import type { DaemonOptions } from '../options.ts';
import { readJsonFile } from '../process.ts';
import { applied, isObject, type Json, type JsonObject, merge } from './json-paths.ts';

const fileName = 'config.before-settings';

const replacedSchema = z.object({
  path: z.array(z.string()).min(1),
  /** Absent if the configuration had no such key. */
  before: z.json().optional(),
  /** The setting as kubo has stored it. Absent until it has. */
  after: z.json().optional(),
  /** The setting was removed, but undoing it would open kubo. */
  isKept: z.boolean().optional(),
});
export type Replaced = z.infer<typeof replacedSchema>;

export const readReplaced = (folder: string): Replaced[] =>
  readJsonFile(join(folder, fileName), z.array(replacedSchema)) ?? [];

export async function writeReplaced(folder: string, all: readonly Replaced[]): Promise<void> {
  const text = JSON.stringify(all);
  if (text === JSON.stringify(readReplaced(folder))) return;
  if (all.length === 0) rmSync(join(folder, fileName));
  else await writeDurably(join(folder, fileName), text);
}

/** kubo reads the names in its configuration regardless of their case. */
function keyIn(object: JsonObject, name: string): string | undefined {
  if (Object.hasOwn(object, name)) return name;
  return Object.keys(object).find((key) => key.toLowerCase() === name.toLowerCase());
}

const valueIn = (config: Json | undefined, path: readonly string[]): Json | undefined =>
  path.reduce((value, name) => {
    if (!isObject(value)) return undefined;
    const key = keyIn(value, name);
    return key === undefined ? undefined : value[key];
  }, config);

/** Spells names as the configuration does, so that a setting does not end up beside its key. */
export const spelledLike = (config: Json | undefined, change: JsonObject): JsonObject =>
  Object.entries(change).reduce<JsonObject>((all, [name, value]) => {
    const key = (isObject(config) && keyIn(config, name)) || name;
    return merge(all, {
      [key]: isObject(value) ? spelledLike(valueIn(config, [key]), value) : value,
    });
  }, {});

/** `undefined` removes the key. */
function withValue(config: JsonObject, path: readonly string[], value?: Json): JsonObject {
  const [name = '', ...rest] = path;
  const key = keyIn(config, name) ?? name;
  const { [key]: there, ...others } = config;
  if (rest.length === 0) return value === undefined ? others : { ...config, [key]: value };
  return isObject(there) ? { ...config, [key]: withValue(there, rest, value) } : config;
}

/** The paths at which merging `change` into `config` replaces a value or adds one. */
const pathsOf = (change: JsonObject, config: Json | undefined): string[][] =>
  Object.entries(change).flatMap(([name, value]) => {
    const there = valueIn(config, [name]);
    const merges = isObject(there) && isObject(value) && Object.keys(value).length > 0;
    return merges ? pathsOf(value, there).map((path) => [name, ...path]) : [[name]];
  });

/** The values of this configuration that the options replace. */
export function replacedBy(
  { settings = {}, storageMax }: DaemonOptions,
  config: JsonObject,
): Replaced[] {
  const change = applied({}, [storageMax ? { 'Datastore.StorageMax': storageMax } : {}, settings]);
  return pathsOf(change, config).map((path) => ({ path, before: valueIn(config, path) }));
}

export const storedIn = (config: JsonObject, all: readonly Replaced[]): Replaced[] =>
  all.map((one) => ({ ...one, after: valueIn(config, one.path) }));

/** Puts the earlier values back. One that a user has changed in kubo since then stays. */
export const withoutSettings = (config: JsonObject, all: readonly Replaced[]): JsonObject =>
  all
    .filter(
      ({ path, after }) => after === undefined || isDeepStrictEqual(valueIn(config, path), after),
    )
    .reduce((next, { path, before }) => {
      // `ipfs config` can empty a whole section, but not remove it.
      const isSection = path.length === 1 && valueIn(config, path) !== undefined;
      return withValue(next, path, isSection ? (before ?? null) : before);
    }, config);

/** kubo leaves such values out of its file, also under a name that it knows. */
const isEmpty = (value: Json | undefined): boolean =>
  !value || (typeof value === 'object' && Object.values(value).every(isEmpty));

/** Names the settings that the agent overrides. */
export const overriddenSettings = ({ settings = {} }: DaemonOptions): string[] =>
  valueIn(applied({}, [settings]), ['Addresses', 'API']) === undefined
    ? []
    : ['the setting Addresses.API has no effect; use daemons.ipfs.ports.rpc and auth: none'];

/** `config` is what kubo has stored. It drops the names that it does not know. */
export function ignoredSettings({ options, folder }: DaemonHome, config: JsonObject): string[] {
  const change = applied({}, [options.settings ?? {}]);
  const unknown = pathsOf(change, config)
    .filter((path) => valueIn(config, path) === undefined && !isEmpty(valueIn(change, path)))
    .map((path) => `the setting ${path.join('.')} has no effect; kubo does not know it`);
  const kept = readReplaced(folder)
    .filter(({ isKept }) => isKept)
    .map(
      ({ path }) => `the removed setting ${path.join('.')} stays until daemons.ipfs.network is set`,
    );
  return [...overriddenSettings(options), ...unknown, ...kept];
}
