/**
 * The gossip format: a table of allowed topics, each with a schema and a size limit. A record names
 * its publisher, incarnation and sequence number, and is signed by the publisher. So any node can
 * relay it and none can replay it.
 */
import { z } from 'zod';
import { AgentError } from '../../error.ts';
import { encode as encodeCbor } from '../encoding/cbor.ts';
import { checked, fromCbor, fromPeer } from '../encoding/decode-checked.ts';
import { peerId } from '../fields.ts';
import { statementCharactersMax } from '../trust/certificate.ts';
import { type HealthGossip, healthGossipSchema } from './health-record.ts';
import { roles } from './member.ts';

const address = z.string().min(1).max(256);

export const callersMax = 128;
const callerIdCharacters = 10;
/** The end of a content host's id. Whole ids of all callers would not fit into a record. */
export const callerIdOf = (host: string): string => host.slice(-callerIdCharacters);

/** A member's identity and addresses. These are hints and grant no rights. */
export const memberGossipSchema = z.looseObject({
  type: z.literal('member'),
  name: z.string().regex(/^[a-z0-9][a-z0-9.-]{0,62}$/),
  role: z.enum(roles),
  addresses: z.array(address).max(16),
  statusUrl: z.string().max(512).nullable(),
  /** Where the node's content host listens; null while it has none. */
  content: z
    .looseObject({
      peerId,
      addresses: z.array(address).max(16),
      /** Without it, a member of release 0.7 would dial with a protocol that is gone. */
      tls: z.boolean().optional(),
      onDemand: z.boolean().optional(),
      callers: z.array(z.string().max(callerIdCharacters)).max(callersMax).optional(),
    })
    .nullable(),
  /** The publisher's certificate, by which nodes without a link to it accept its records. */
  certificate: z.string().min(1).max(statementCharactersMax).optional(),
});
export type MemberGossip = z.infer<typeof memberGossipSchema>;

export type Gossip = MemberGossip | HealthGossip;
/** The input form, in which fields with defaults are optional. */
type Sayable = z.input<typeof memberGossipSchema> | z.input<typeof healthGossipSchema>;

/** Deny by default: what is not in here is dropped and counted. */
export const gossipTopics = {
  members: { schema: memberGossipSchema, bytesMax: 8 * 1024 },
  health: { schema: healthGossipSchema, bytesMax: 8 * 1024 },
} as const;
export type GossipTopic = keyof typeof gossipTopics;
export const gossipTopicNames: readonly GossipTopic[] = ['members', 'health'];

/** What precedes a topic's name in gossipsub. */
export const topicPrefix = '/bellwether/1/';

/** Largest record with its envelope and signature, bytes. */
export const gossipRecordBytesMax = 10 * 1024;

export function isGossipTopic(topic: string): topic is GossipTopic {
  return Object.hasOwn(gossipTopics, topic);
}

/** Bytes of a gossip message; throws `bad-request` or `too-large` before anything is sent. */
export function encodeGossip(topic: GossipTopic, message: Sayable): Uint8Array {
  const bytes = encodeCbor(message);
  decodeGossip(topic, bytes);
  return bytes;
}

/** A cache, since validation, delivery and storage each need the decoded message. */
const messages = new WeakMap<Uint8Array, { readonly topic: string; readonly message: Gossip }>();

/** The message, checked against the table; throws `bad-request` or `too-large`. */
export function decodeGossip(topic: string, bytes: Uint8Array): Gossip {
  const known = messages.get(bytes);
  if (known?.topic === topic) return known.message;
  const message = readGossip(topic, bytes);
  messages.set(bytes, { topic, message });
  return message;
}

function readGossip(topic: string, bytes: Uint8Array): Gossip {
  if (!isGossipTopic(topic)) throw new AgentError('forbidden', 'gossip: unknown topic');
  const { schema, bytesMax } = gossipTopics[topic];
  if (bytes.length > bytesMax)
    throw new AgentError('too-large', `gossip ${topic}: ${bytes.length} bytes of ${bytesMax}`);
  return checked<Gossip>(`gossip ${topic}`, schema, fromCbor('gossip', bytes));
}

/** The signed part of a record. `seq` counts within one incarnation of the publisher. */
const statementSchema = z.object({
  v: z.literal(1),
  topic: z.string().max(32),
  from: peerId,
  /** Cluster of the publisher, null while it belongs to none. */
  cluster: z.string().max(32).nullable(),
  incarnation: z.int().min(0),
  seq: z.int().min(0),
  /** The publisher's wall clock, ms since the Unix epoch; bounds how old a replay may be. */
  atMs: z.number(),
  body: z.instanceof(Uint8Array),
});

export interface GossipRecord
  extends Readonly<Omit<z.infer<typeof statementSchema>, 'v' | 'body'>> {
  readonly topic: GossipTopic;
  /** An encoded message of the table, already checked. */
  readonly body: Uint8Array;
}

/** A record as it travels: the statement's bytes and the signature over exactly these. */
export interface SignedRecord {
  readonly record: GossipRecord;
  readonly statement: Uint8Array;
  readonly signature: Uint8Array;
}

/** The bytes to sign. */
export function encodeStatement(record: GossipRecord): Uint8Array {
  return encodeCbor({ v: 1, ...record });
}

export function encodeSignedRecord(signed: Pick<SignedRecord, 'statement' | 'signature'>) {
  return encodeCbor([signed.statement, signed.signature]);
}

/** Everything but the signature is checked here; throws like `decodeGossip`. */
export function decodeSignedRecord(bytes: Uint8Array): SignedRecord {
  if (bytes.length > gossipRecordBytesMax)
    throw new AgentError('too-large', `gossip record of ${bytes.length} bytes`);
  const pair = fromCbor('gossip record', bytes);
  const [statement, signature] = Array.isArray(pair) ? (pair as unknown[]) : [];
  if (!(statement instanceof Uint8Array) || !(signature instanceof Uint8Array))
    throw new AgentError('bad-request', 'gossip record is not a signed statement');
  const what = 'gossip record';
  const { v: _, topic, ...rest } = checked(what, statementSchema, fromCbor(what, statement));
  if (!isGossipTopic(topic)) throw new AgentError('forbidden', 'gossip: unknown topic');
  decodeGossip(topic, rest.body);
  return { record: { topic, ...rest }, statement, signature };
}

/** Positive when `a` is newer than `b`. */
export function compareAge(
  a: Pick<GossipRecord, 'incarnation' | 'seq'>,
  b: Pick<GossipRecord, 'incarnation' | 'seq'>,
): number {
  return a.incarnation - b.incarnation || a.seq - b.seq;
}

/** Each line of a digest names a statement that its sender has. */
export const digestSchema = z
  .array(z.tuple([z.string().max(32), peerId, z.int().min(0), z.int().min(0)]))
  .max(4096);
export type Digest = z.infer<typeof digestSchema>;

/** A summary has one hash for each of so many buckets of records. */
export const summaryBuckets = 64;
export const bucketHashBytes = 8;
export const summaryBytes = summaryBuckets * bucketHashBytes;

const summarySchema = z.looseObject({
  v: z.literal(1),
  hashes: z.instanceof(Uint8Array).refine((bytes) => bytes.length === summaryBytes, {
    error: `hashes must be ${summaryBytes} bytes`,
  }),
});

export const encodeSummary = (hashes: Uint8Array): Uint8Array => encodeCbor({ v: 1, hashes });

/** The hashes of all buckets. */
export function decodeSummary(bytes: Uint8Array): Uint8Array {
  return checked('gossip summary', summarySchema, fromPeer('gossip summary', bytes)).hashes;
}

const differenceSchema = z.looseObject({
  /** Buckets whose hashes differ from the asker's. */
  differs: z
    .array(
      z
        .int()
        .min(0)
        .max(summaryBuckets - 1),
    )
    .max(summaryBuckets),
  /** The statements that the answering node has in those buckets. */
  digest: digestSchema,
});
export type Difference = z.infer<typeof differenceSchema>;

export function decodeDifference(bytes: Uint8Array): Difference {
  return checked('gossip difference', differenceSchema, fromPeer('gossip difference', bytes));
}

const exchangeSchema = z.object({
  records: z.array(z.instanceof(Uint8Array)).max(256),
  /** Keys of which the answerer wants the asker's newer record. */
  wants: z.array(z.tuple([z.string().max(32), peerId])).max(256),
});
export type Exchange = z.infer<typeof exchangeSchema>;

export function decodeExchange(bytes: Uint8Array): Exchange {
  return checked('gossip exchange', exchangeSchema, fromPeer('gossip exchange', bytes));
}
