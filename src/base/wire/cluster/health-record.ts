/**
 * The health record that a node gossips: its score with reasons and components, its machine, its
 * daemons, and the peers that it cannot reach. Its size does not grow with the cluster.
 */
import { z } from 'zod';
import { fingerprintSchema } from '../fields.ts';
import { severities } from '../fleet/alert-rules.ts';
import { chainReportSchema } from '../fleet/chain-report.ts';
import { networkKeysMax } from '../trust/network-key.ts';
import { setupSchema } from './setup.ts';

const percent = z.number().min(0).max(100);
const score = z.int().min(0).max(100);
const bytes = z.number().min(0);
const short = z.string().max(64);

export const gpuSchema = z.looseObject({
  gpu_count: z.int().min(0).max(64),
  gpu_devices: z
    .array(
      z.looseObject({
        name: z.string().max(128),
        memory_total: bytes,
        memory_free: bytes,
        memory_used: bytes,
      }),
    )
    .max(16),
});
export type Gpu = z.infer<typeof gpuSchema>;

/** How a machine is used now. */
export const resourcesSchema = z.looseObject({
  /** null before the second sample. */
  cpuPercent: percent.nullable(),
  memoryPercent: percent,
  diskPercent: percent.nullable(),
  diskFreeBytes: bytes.nullable(),
  /** Why no bytes count as free. */
  diskOutOfInodes: z.boolean().optional(),
  load: z.array(z.number()).length(3),
  /** null where no driver tells. */
  gpu: gpuSchema.nullable(),
  /** The machine's cores and memory. */
  capacity: z.object({ cores: z.int().min(0), memoryBytes: bytes }).optional(),
});
export type Resources = z.infer<typeof resourcesSchema>;

/** A voter's round trips to the other voters, by name, and the lease that they must fit into. */
const voterLinksSchema = z.object({
  leaseMs: z.number().min(0),
  roundTripsMs: z.record(short, z.number().min(0)),
});

/** Limits that keep the record within the size of a gossip message. */
export const reasonsSaidMax = 8;
export const detailCharactersMax = 256;
export const namedVotersMax = 16;

const namedVoters = z.array(z.string().min(1).max(128)).max(namedVotersMax).optional();

export const receiverNameMax = 63;

/** An alert receiver without its URL and its secrets. */
const receiverSchema = z.object({
  id: short,
  name: z.string().max(receiverNameMax),
  type: short,
  severity: z.enum(severities),
});
export type AnnouncedReceiver = z.infer<typeof receiverSchema>;

export const healthGossipSchema = z.looseObject({
  type: z.literal('health'),
  incarnation: z.int().min(0).default(0),
  /** Counts the records of this incarnation. */
  beat: z.int().min(0).default(0),
  score: score.nullable(),
  /** After hysteresis, so that every node shows the same grade. */
  grade: z.enum(['healthy', 'degraded', 'unhealthy']).nullable().default(null),
  reasons: z
    .array(
      z.looseObject({
        component: short.default(''),
        code: short,
        deduction: score.default(0),
        detail: z.string().max(256),
      }),
    )
    .max(16),
  components: z
    .array(z.looseObject({ name: short, score, weight: z.number().min(0).max(1000) }))
    .max(16)
    .default([]),
  resources: resourcesSchema.nullable().default(null),
  daemons: z
    .array(
      z.looseObject({
        type: short,
        mode: short,
        state: short,
        score: score.nullable(),
        version: short.nullable(),
      }),
    )
    .max(8)
    .default([]),
  /** Whether others can dial it, and who could not; null: not known. */
  dialable: z.boolean().nullable().optional(),
  notDialledBy: z.array(z.string().min(1).max(128)).max(8).optional(),
  /** The running voters to which this voter has long had no link. Left out if there is none. */
  unlinked: namedVoters,
  /** The voters and standbys whose link to this voter loses full-sized packets. */
  narrow: namedVoters,
  /** In the leader's record: the running voters that have long stored no entry. */
  stalledVoters: namedVoters,
  /** Left out by nodes that do not vote. */
  voterLinks: voterLinksSchema.optional(),
  /** The private network's keys in force, by fingerprint. */
  networkKeys: z
    .looseObject({
      accepts: z.array(fingerprintSchema).max(networkKeysMax),
      sends: fingerprintSchema,
      /** The configured file that the first key came from. */
      file: z.string().max(256).nullable(),
    })
    .optional(),
  /** Numbers for the alert rules and the history, by name. */
  figures: z.record(short, z.number()).optional(),
  /** The node's public gateway, if it runs one. */
  gateway: z
    .object({
      url: z.url({ protocol: /^https?$/ }).max(300),
      domain: z.string().max(253).nullable(),
    })
    .optional()
    .catch(undefined),
  setup: setupSchema.optional().catch(undefined),
  /** Those to which the leader may have it send. Left out if there is none. Since 0.8. */
  receivers: z.array(receiverSchema).max(16).optional().catch(undefined),
  /** Left out without a running Filecoin node. */
  chain: chainReportSchema.optional().catch(undefined),
  /** Set in the last record of a node that stops on purpose. */
  leaving: z.boolean().default(false),
  /** The members that it can't reach, each with the newest record that the accusation covers. */
  accused: z
    .array(
      z.looseObject({
        peer: z.string().min(1).max(128),
        incarnation: z.int().min(0),
        beat: z.int().min(0),
      }),
    )
    .max(32)
    .default([]),
});
export type HealthGossip = z.infer<typeof healthGossipSchema>;
