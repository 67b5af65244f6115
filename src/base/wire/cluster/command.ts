/**
 * The commands of the log and their results. Times and random values are part of the entry, so
 * applying it is deterministic. Unknown fields are kept; an unknown command type is refused before
 * it enters the log.
 */

import { z } from 'zod';
import { AgentError, type ErrorCode } from '../../error.ts';
import { firstIssues } from '../../first-issues.ts';
import { argumentEnd, matchesAt, readArgument } from '../encoding/canonical-scan.ts';
import { encode as encodeCbor } from '../encoding/cbor.ts';
import { nestingOf } from '../encoding/cbor-items.ts';
import { briefly, checked, fromCbor } from '../encoding/decode-checked.ts';
import { hot } from '../encoding/hot-schema.ts';
import { cid, fingerprintSchema, hex32, indexTypes, networkKeyHex, peerId } from '../fields.ts';
import { editCommands, leavingSchema, requestKeySchema } from '../files/edit-command.ts';
import { storedKinds } from '../files/pin-kind.ts';
import { ruleSchema } from '../files/pin-rule.ts';
import { clusterDaemonSchema } from '../fleet/federation-message.ts';
import { operationCommands } from '../fleet/operation-command.ts';
import { identityCommands } from '../trust/identity-command.ts';
import { entryBytesMax } from './entry.ts';

const key = z.string().min(1).max(512);
/** null: whatever is there; 0: must not exist; n: must be at version n. */
const expectedVersion = z.int().min(0).nullable();

const sessionOpen = z.looseObject({ type: z.literal('session.open'), node: peerId });

const pinPut = z.looseObject({
  type: z.literal('pin.put'),
  cid,
  name: z.string().max(512),
  bytes: z.int().min(0).nullable(),
  blocks: z.int().min(0).nullable(),
  min: z.int().min(1).max(100),
  max: z.int().min(1).max(100),
  labels: z.record(z.string().max(63), z.string().max(255)),
  expiresAtMs: z.number().nullable(),
  /** Fields that were left out: a pin that is there keeps its own, a new one takes these. */
  keeps: z.array(z.enum(['name', 'min', 'max', 'labels', 'expiresAtMs'])).optional(),
  /** The pin's rule; if absent, a pin that is there keeps its own. */
  on: ruleSchema.optional(),
  /** Needs state version 3. Unlike the other fields, it lasts only until the pin's next change. */
  kind: z.enum(storedKinds).optional(),
  /** As with `pin.rm`: the pin is there, and this brings its end forward to soon. */
  ofPins: z.int().min(0).optional(),
  expectedVersion,
});

const pinRemove = z.looseObject({
  type: z.literal('pin.rm'),
  cid,
  expectedVersion,
  /** The leader's own decision (it expired), not a person's. */
  automatic: z.boolean().optional(),
  /**
   * For an unconfirmed removal by a user: the pin count at the node that was asked. The leader's
   * mass-unpin guard uses it; applying ignores it.
   */
  ofPins: z.int().min(0).optional(),
});

/** The leader's decision where the copies of a pin belong; a no-op when a version has moved on. */
const allocationSet = z.looseObject({
  type: z.literal('allocation.set'),
  cid,
  peers: z.array(peerId).max(100),
  /** The version of the allocation this was computed from (0: none yet). */
  expectedVersion: z.int().min(0),
  /** For a trim: the verified copies that it relies on; empty otherwise. */
  reliesOn: z.array(peerId).max(100),
  term: z.int().min(0),
  reason: z.string().max(200),
  /** Needs state version 3. A client's write waits for it, so a pause does not refuse it. */
  isAwaited: z.boolean().optional(),
  /**
   * This and the next need state version 4. With a name, the change follows the edits that have
   * passed `cid`, and `expectedVersion` is that of the name's holders.
   */
  name: z.string().max(64).optional(),
  leaving: leavingSchema.optional(),
});

const indexPut = z.looseObject({
  type: z.literal('index.put'),
  index: z.enum(indexTypes),
  key,
  value: z.record(z.string(), z.unknown()),
  expectedVersion,
});

const indexRemove = z.looseObject({
  type: z.literal('index.rm'),
  index: z.enum(indexTypes),
  key,
  expectedVersion,
});

const ballotPut = z.looseObject({
  type: z.literal('ballot.put'),
  ballot: z.record(z.string(), z.unknown()),
});

/** The result of a take-over by rank. Its cool-down survives a change of leader. */
const takeoverPut = z.looseObject({
  type: z.literal('takeover.put'),
  from: peerId,
  to: peerId,
  term: z.int().min(0),
  result: z.string().max(64),
  cooldownMs: z.number().min(0).max(3_600_000),
});

/** Makes the federation; a second one is a conflict. */
const federationFound = z.looseObject({
  type: z.literal('federation.found'),
  secret: z.string().regex(/^[0-9a-f]{64}$/),
});

/** This member's ipfs-cluster daemon; replaces what was known of it. */
const federationPeerPut = z.looseObject({
  type: z.literal('federation-peer.put'),
  node: peerId,
  ...clusterDaemonSchema.shape,
});

/**
 * Log commands for the federation, the ipfs-cluster that the agents run: its secret, created once,
 * and each node's daemon with its addresses.
 */
const federationCommands = [federationFound, federationPeerPut] as const;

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

/**
 * Log commands that rotate the network key without downtime: a key is added and accepted, then used
 * for dialling, and finally the older keys are dropped. The entry contains the key, since every
 * member needs it; no API returns it.
 */
const networkKeyCommands = [networkKeyAdd, networkKeySend, networkKeyRetire] as const;

export const simpleCommandSchema = z.discriminatedUnion('type', [
  sessionOpen,
  pinPut,
  pinRemove,
  allocationSet,
  indexPut,
  indexRemove,
  ballotPut,
  takeoverPut,
  ...operationCommands,
  ...identityCommands,
  ...networkKeyCommands,
  ...federationCommands,
  ...editCommands,
]);
export type SimpleCommand = z.infer<typeof simpleCommandSchema>;

/** All or nothing: when one member of a batch is refused, none is applied. */
const batch = z.looseObject({
  type: z.literal('batch'),
  commands: z.array(simpleCommandSchema).min(1).max(1000),
});

const idempotency = requestKeySchema.nullable();

export const addsMax = 256;

/** See adds-command.ts. */
const adds = z.looseObject({
  type: z.literal('adds'),
  adds: z
    .array(
      z.looseObject({
        idempotency,
        commands: z
          .array(z.discriminatedUnion('type', [pinPut, allocationSet, indexPut]))
          .min(1)
          .max(1000),
      }),
    )
    .min(1)
    .max(addsMax),
});

export const commandSchema = z.discriminatedUnion('type', [
  ...simpleCommandSchema.options,
  batch,
  adds,
]);
export type Command = z.infer<typeof commandSchema>;
export type CommandOf<Type extends Command['type']> = Extract<Command, { type: Type }>;

export const envelopeSchema = z.looseObject({
  v: z.literal(1),
  session: hex32,
  /** Per session, from 1; 0 opens the session. */
  seq: z.int().min(0),
  /** Wall time of the proposer, ms since the Unix epoch. */
  atMs: z.number(),
  /** HTTP `Idempotency-Key` and the SHA-256 of the request it came with. */
  idempotency,
  command: commandSchema,
});
export type Envelope = z.infer<typeof envelopeSchema>;

/** The result of applying a command; kept with the session and under the idempotency key. */
export type CommandResult =
  | { ok: true; index: number; version: number | null; value: unknown }
  | {
      ok: false;
      index: number;
      code: ErrorCode;
      detail: string;
      /** With `conflict`: the version that is there now; 0 when there is none. */
      version?: number;
    };

/** A command type that this program doesn't know (yet); such a command is never applied in part. */
const commandTypes: ReadonlySet<string> = new Set([
  ...simpleCommandSchema.options.map((option) => option.shape.type.value),
  'batch',
  'adds',
]);

/** Deepest nesting of a command's CBOR; decoding recurses, and every replica must agree. */
export const nestingMax = 64;

/** Bytes for the log; throws `too-large` above the entry limit. */
export function encodeEnvelope(envelope: Envelope): Uint8Array {
  const bytes = encodeCbor(envelope);
  if (bytes.length > entryBytesMax)
    throw new AgentError(
      'too-large',
      `command is ${bytes.length} bytes; at most ${entryBytesMax} fit into one log entry`,
    );
  return bytes;
}

const typedSchema = z.object({
  command: z.object({ type: z.string(), commands: z.unknown() }).partial(),
});

/** The first type in a command (or in its batch) that this program doesn't know, or null. */
function unknownType(value: unknown): string | null {
  const { type, commands } = typedSchema.safeParse(value).data?.command ?? {};
  if (type === undefined) return null;
  if (!commandTypes.has(type)) return type;
  if (type !== 'batch' || !Array.isArray(commands)) return null;
  for (const member of commands) {
    const inner: unknown = member?.type;
    if (typeof inner === 'string' && !commandTypes.has(inner)) return inner;
  }
  return null;
}

/**
 * The envelope, checked; throws `bad-request` naming the field, or `not-built` for a command type
 * that a newer program may know.
 */
export function decodeEnvelope(bytes: Uint8Array): Envelope {
  if (nestingOf(bytes) > nestingMax)
    throw new AgentError('bad-request', `command is nested deeper than ${nestingMax} levels`);
  const value = fromCbor('command', bytes);
  const parsed = hot(envelopeSchema).safeParse(value, briefly);
  if (parsed.success) return parsed.data;
  const type = unknownType(value);
  if (type !== null)
    throw new AgentError('not-built', `command type ${type.slice(0, 64)} is not known here`);
  throw new AgentError('bad-request', `command: ${firstIssues(parsed.error)}`);
}

export function encodeResult(result: CommandResult): Uint8Array {
  return encodeCbor(result);
}

const text = (value: string): Buffer => Buffer.from(value, 'latin1');
const opening = text('\xa4\x62ok\xf5\x65index');
const valueAndVersion = text('\x65value\xf6\x67version');

/** An unsigned integer at `at`, or -1; `argumentEnd` tells where it ends. */
const readInteger = (bytes: Buffer, at: number): number =>
  (bytes[at] ?? 255) >> 5 === 0 ? readArgument(bytes, at) : -1;

/**
 * Reads the catalog's most common result, a success with a version and no value, directly from its
 * bytes. Any other result goes to the decoder.
 */
function readPlainResult(result: Uint8Array): CommandResult | null {
  const bytes = Buffer.from(result.buffer, result.byteOffset, result.byteLength);
  if (!matchesAt(bytes, 0, opening)) return null;
  const index = readInteger(bytes, opening.length);
  const afterIndex = argumentEnd();
  if (index < 0 || !matchesAt(bytes, afterIndex, valueAndVersion)) return null;
  const version = readInteger(bytes, afterIndex + valueAndVersion.length);
  if (version < 0 || argumentEnd() !== bytes.length) return null;
  return { ok: true, index, version, value: null };
}

/** The fields of every result. Its other fields depend on the release that applied the entry. */
const resultSchema = z.looseObject({ ok: z.boolean(), index: z.int().min(0) });

/** Decodes a result, also another node's. Throws `bad-request` if it is invalid. */
export function decodeResult(bytes: Uint8Array): CommandResult {
  const plain = readPlainResult(bytes);
  if (plain !== null) return plain;
  return checked('result', resultSchema, fromCbor('result', bytes)) as unknown as CommandResult;
}
