/**
 * Log commands that rotate the network key without downtime: a key is added and accepted, then used
 * for dialling, and finally the older keys are dropped. The entry contains the key, since every
 * member needs it; no API returns it.
 */
import { z } from 'zod';
import { fingerprintSchema, networkKeyHex } from './fields.ts';

const owner = z.string().min(1).max(128);

const networkKeyAdd = z.looseObject({
  type: z.literal('network-key.add'),
  /** Keys of another cluster, as after a restore, are discarded. */
  cluster: z.string().min(1).max(64),
  /** The key that is sent now: the log may not know it yet. */
  current: networkKeyHex,
  key: networkKeyHex,
  owner,
});

const networkKeySend = z.looseObject({
  type: z.literal('network-key.send'),
  fingerprint: fingerprintSchema,
  owner,
  /** The leader's own decision, not a person's. */
  automatic: z.boolean(),
});

/** Drops every key but the one that is sent. */
const networkKeyRetire = z.looseObject({
  type: z.literal('network-key.retire'),
  /** The key that stays. */
  keep: fingerprintSchema,
  owner,
});

export const networkKeyCommands = [networkKeyAdd, networkKeySend, networkKeyRetire] as const;
