/**
 * The settings that can be set for the whole cluster, and the configuration that follows them while
 * the agent runs. A value from the node's own file, environment or flags overrides the cluster's.
 */

import { z } from 'zod';
import { AgentError } from '#base/error.ts';
import { expecting } from '#base/expected-value.ts';
import { didYouMean } from '#base/suggest.ts';
import { defaultRules, ruleNames } from '#base/wire/fleet/alert-rules.ts';
import type { SettingValue } from '#base/wire/fleet/monitoring-rows.ts';
import { copiesDefault } from '../catalog/pins/pin-request.ts';
import { asTyped, unitHint } from './as-typed.ts';
import { type Config, configSchema } from './schema.ts';

export type ClusterValues = Readonly<Record<string, SettingValue>>;

export const clusterWideKeys: readonly string[] = [
  'replication.min',
  'replication.max',
  'replication.repairBytesPerSecond',
  'replication.rebalance',
  'content.sendBytesPerSecond',
  'timing.repairGraceMs',
  'timing.voterGraceMs',
  ...ruleNames.flatMap((rule) =>
    Object.keys(defaultRules[rule]).map((field) => `alerts.rules.${rule}.${field}`),
  ),
];

/** A shorter grace time would act on a restart, or on a plain number that was meant as seconds. */
const graceMsMin = 1000;

/** The schema of the configuration's value at `key`; undefined if there is none. */
function schemaAt(key: string): z.ZodType | undefined {
  let schema: z.ZodType | undefined = configSchema;
  for (const name of key.split('.')) {
    const shape: Record<string, z.ZodType> = schema instanceof z.ZodObject ? schema.shape : {};
    schema = Object.hasOwn(shape, name) ? shape[name] : undefined;
    if (schema instanceof z.ZodOptional) schema = schema.unwrap() as z.ZodType;
  }
  return schema;
}

/** Returns the key's schema. Throws unless the key can be set for the cluster. */
export function checkClusterWide(key: string): z.ZodType {
  const schema = schemaAt(key);
  if (schema !== undefined && clusterWideKeys.includes(key)) return schema;
  const refuse = (why: string): AgentError => new AgentError('bad-request', `${key}: ${why}`);
  const [, rule] = /^alerts\.rules\.([^.]+)/.exec(key) ?? [];
  if (rule !== undefined) {
    const known = ruleNames.find((name) => name === rule);
    if (known === undefined) throw refuse(`no such rule; there are ${ruleNames.join(', ')}`);
    throw refuse(`no such setting; this rule has ${Object.keys(defaultRules[known]).join(', ')}`);
  }
  const isLocal = schema !== undefined && !(schema instanceof z.ZodObject);
  const why = isLocal ? "it is set in each node's own configuration" : 'no such setting';
  const hint = isLocal ? '' : didYouMean(key, clusterWideKeys);
  if (hint !== '') throw refuse(`${why}${hint}`);
  const others = clusterWideKeys.filter((one) => !one.startsWith('alerts.')).join(', ');
  throw refuse(`${why}; the cluster-wide ones are ${others} and alerts.rules.RULE.FIELD`);
}

/** Validates a value as the configuration file would, so it may be text such as `5m`. */
export function parseClusterSetting(key: string, given: unknown): SettingValue {
  const schema = checkClusterWide(key);
  const name = key.slice(key.lastIndexOf('.') + 1);
  const written = z.toJSONSchema(schema, { io: 'input' });
  const typed = asTyped(written, name, { value: given, source: undefined }, (path) => path);
  const { data, error } = schema.safeParse(typed, { error: expecting('must be') });
  const isTooShort = key.startsWith('timing.') && Number(data) < graceMsMin;
  if (error === undefined && !isTooShort) return data as SettingValue;
  const wanted = error?.issues[0]?.message ?? `must be at least ${graceMsMin}`;
  const got = JSON.stringify(given)?.slice(0, 80) ?? 'nothing';
  throw new AgentError('bad-request', `${key}: ${wanted}${unitHint(name)}; got ${got}`);
}

/** Checks the rule that spans settings, after `key` has changed. */
export function checkClusterValues(values: ClusterValues, key: string): void {
  const { 'replication.min': min = copiesDefault.min } = values;
  const { 'replication.max': max = copiesDefault.max } = values;
  if (!key.startsWith('replication.m') || min <= max) return;
  const first = key === 'replication.min' ? 'raise replication.max' : 'lower replication.min';
  const why = `the minimum of ${min} copies would be above the maximum of ${max}`;
  throw new AgentError('bad-request', `${key}: ${why}; ${first} first`);
}

type Section = Record<string, unknown>;

/** The section that holds `key`, and the key's name in it. */
function placeOf(config: Config, key: string): [Section, string] {
  const path = key.split('.');
  const name = path.pop() ?? '';
  return [path.reduce((section, part) => section[part] as Section, { ...config } as Section), name];
}

export interface LiveConfig {
  /**
   * Its `timing`, `replication`, `content` and `alerts` sections change in place, so read a
   * cluster-wide setting each time that it is needed.
   */
  readonly config: Config;
  /** Ignores keys and values that this release does not know. */
  apply(values: ClusterValues): void;
}

export function createLiveConfig(own: Config): LiveConfig {
  const { timing, replication, content, alerts } = own;
  const config: Config = { ...own, ...structuredClone({ timing, replication, content, alerts }) };
  const set = (key: string, value: unknown): void => {
    const [section, name] = placeOf(config, key);
    section[name] = value;
  };
  return {
    config,
    apply: (values) => {
      for (const key of clusterWideKeys) {
        if (key in own.origins) continue;
        const [section, name] = placeOf(own, key);
        const shared = key in values ? schemaAt(key)?.safeParse(values[key]).data : undefined;
        set(key, shared ?? section[name]);
      }
      // If min exceeds max, the bound that this node sets itself wins, and the other one follows.
      const { min, max } = config.replication;
      if (min <= max) return;
      if ('replication.max' in own.origins) set('replication.min', max);
      else set('replication.max', min);
    },
  };
}
