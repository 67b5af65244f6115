/**
 * The cluster configuration: members and voters. It is the data of a `config` entry and part of
 * every snapshot. While `outgoing` is set, a joint change is under way and every decision needs a
 * majority of both halves.
 */
import { z } from 'zod';
import type { PeerId } from '../../brand.ts';
import { AgentError } from '../../error.ts';
import { encode as encodeCbor } from '../encoding/cbor.ts';
import { checked, fromCbor } from '../encoding/decode-checked.ts';
import { type Declared, peerId } from '../fields.ts';
import { certificateSchema, roles } from './member.ts';

/** The newest state that this program understands. `features.ts` maps releases to states. */
export const stateVersionKnown = 6;

/**
 * What a node must understand to apply entries under this configuration. Raised by an entry, once
 * every member can, before the first command that older programs would refuse is proposed.
 */
export function stateVersionOf({ stateVersion }: Configuration): number {
  return stateVersion ?? 1;
}

const departureSchema = z.looseObject({
  peerId: z.string().min(1).max(128),
  name: z.string().min(1).max(63),
  role: z.enum(roles),
  /** `left` by itself, or `forgotten` by a person while it was away. */
  how: z.enum(['left', 'forgotten']),
  /** Wall time of the requester. */
  atMs: z.number(),
  by: z.string().max(128),
});
export type Departure = Readonly<z.infer<typeof departureSchema>>;

/** The most departures that are remembered in full. */
export const departedMax = 256;
/**
 * For older departures only the last 13 bytes of the key are kept. A member that left before those
 * has no join token in the catalog, which keeps fewer, and its certificate expires within 90 days.
 */
export const departedKeysMax = 8192;
export const endOfKey = (peer: PeerId): string => peer.slice(-12);

/** Largest cluster, members. */
export const membersMax = 1000;
/**
 * Largest record of one, unknown fields included: a full cluster's configuration, with all that
 * departed, still fits into one log entry.
 */
export const memberBytesMax = 480;
/** Most voters that a configuration may name in one half. */
export const votersMax = 15;

const peer: z.ZodType<PeerId> = peerId;

export const configurationSchema = z.looseObject({
  members: z.array(certificateSchema).max(membersMax),
  voters: z.array(peer).max(votersMax),
  /** The old half while a joint change is under way. */
  outgoing: z.array(peer).max(votersMax).nullable(),
  /** Members that stop being members when the joint change ends. */
  leaving: z.array(peer).max(votersMax).optional(),
  /** Former members, oldest first. Each must join again to be admitted. */
  departed: z.array(departureSchema).max(departedMax).optional(),
  /** Ends of the keys that departed before those, oldest first; see `departedKeysMax`. */
  departedKeys: z.array(z.string().max(12)).max(departedKeysMax).optional(),
  /** Version of the state that the entries from here on make; see `stateVersionOf`. */
  stateVersion: z.int().min(1).optional(),
});
export type Configuration = Declared<z.infer<typeof configurationSchema>>;

export const emptyConfiguration: Configuration = { members: [], voters: [], outgoing: null };

export function encodeConfiguration(configuration: Configuration): Uint8Array {
  const { leaving = [], departed = [] } = configuration;
  return encodeCbor({ ...configuration, leaving, departed });
}

/** A follower decodes an entry to check it, and again to append it. */
const decoded = new WeakMap<Uint8Array, Configuration>();

/** The configuration, checked; throws `bad-request` naming the field. */
export function decodeConfiguration(bytes: Uint8Array): Configuration {
  const configuration =
    decoded.get(bytes) ??
    checked('configuration', configurationSchema, fromCbor('configuration', bytes));
  decoded.set(bytes, configuration);
  return configuration;
}

const changeSchema = z.discriminatedUnion('type', [
  z.looseObject({
    type: z.literal('admit'),
    member: certificateSchema,
    /** The node joins anew: that it left or was forgotten before does not count. */
    anew: z.boolean().optional(),
  }),
  z.looseObject({
    type: z.literal('forget'),
    peerId: peer,
    how: z.enum(['left', 'forgotten']).optional(),
    atMs: z.number().optional(),
    by: z.string().max(128).optional(),
  }),
  /** Voters by hand; the automatic rule makes its own. */
  z.looseObject({ type: z.literal('voters'), voters: z.array(peer).min(1).max(votersMax) }),
  /** Changes a member's role. A member that may no longer vote stops being a voter. */
  z.looseObject({ type: z.literal('role'), member: certificateSchema }),
  /** Raises the state version. */
  z.looseObject({ type: z.literal('state'), version: z.int().min(2) }),
]);

/** A requested change of the configuration. */
export type ConfigurationChange = Declared<z.infer<typeof changeSchema>>;

export function encodeChange(change: ConfigurationChange): Uint8Array {
  return encodeCbor(change);
}

/** The change, checked; throws `bad-request` naming the field, or `too-large`. */
export function decodeChange(bytes: Uint8Array): ConfigurationChange {
  const what = 'configuration change';
  const change = checked(what, changeSchema, fromCbor(what, bytes));
  if (change.type !== 'admit' && change.type !== 'role') return change;
  const { length } = encodeCbor(change.member);
  if (length <= memberBytesMax) return change;
  throw new AgentError(
    'too-large',
    `${what}: member has ${length} bytes; at most ${memberBytesMax} are taken`,
  );
}
