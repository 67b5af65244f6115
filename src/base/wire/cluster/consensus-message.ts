/**
 * The consensus messages. Each carries the protocol version, cluster id, epoch id and term, so a
 * message of another cluster or epoch is never accepted. Decoding checks shape and limits; an
 * invalid frame never reaches the consensus core.
 */
import type { z } from 'zod';
import { AgentError } from '../../error.ts';
import { encode as encodeCbor } from '../encoding/cbor.ts';
import { checked, fromPeer } from '../encoding/decode-checked.ts';
import type { Declared } from '../fields.ts';
import { messageSchema } from './consensus-schema.ts';
import { packEntries, unpackEntries } from './entry-block.ts';

/** The version that this build speaks. */
export const protocolVersion = 1;
/** Versions of messages that this program understands. */
export const protocolVersions = { min: 1, max: protocolVersion } as const;
/** Largest encoded message, bytes. */
export const messageBytesMax = 8 * 1024 * 1024;

export type Message = Declared<z.infer<typeof messageSchema>>;
type MessageOf<Type extends Message['type']> = Extract<Message, { type: Type }>;

export type PreVote = MessageOf<'pre-vote'>;
export type PreVoteReply = MessageOf<'pre-vote-reply'>;
export type Vote = MessageOf<'vote'>;
export type VoteReply = MessageOf<'vote-reply'>;
export type Heartbeat = MessageOf<'heartbeat'>;
export type HeartbeatReply = MessageOf<'heartbeat-reply'>;
export type Append = MessageOf<'append'>;
export type AppendReply = MessageOf<'append-reply'>;
export type Propose = MessageOf<'propose'>;
export type ProposeReply = MessageOf<'propose-reply'>;
export type Read = MessageOf<'read'>;
export type ReadReply = MessageOf<'read-reply'>;
export type Fetch = MessageOf<'fetch'>;
export type FetchReply = MessageOf<'fetch-reply'>;
export type SnapshotRequest = MessageOf<'snapshot-request'>;
export type Takeover = MessageOf<'takeover'>;
export type TakeoverReply = MessageOf<'takeover-reply'>;

export type LeaseRelease = NonNullable<Vote['transfer']>;
export type VoteCode = VoteReply['code'];

const bulkTypes = new Set<Message['type']>(['append', 'propose', 'propose-reply', 'fetch-reply']);

/**
 * Whether messages of this type carry users' data, and so may take long on a slow link. They keep
 * their order among themselves, and all others may overtake them.
 */
export const isBulk = ({ type }: Message): boolean => bulkTypes.has(type);

/** Bytes for one frame. */
export function encodeMessage(message: Message): Uint8Array {
  if (message.type === 'append' || message.type === 'fetch-reply')
    return encodeCbor({ ...message, entries: packEntries(message.entries) });
  return encodeCbor(message);
}

function withEntries(value: unknown): unknown {
  if (value === null || typeof value !== 'object' || !('entries' in value)) return value;
  const prev = 'prevIndex' in value ? value.prevIndex : null;
  if (!(value.entries instanceof Uint8Array) || !Number.isSafeInteger(prev))
    throw new AgentError('bad-request', 'message: entries need a byte string and prevIndex');
  return { ...value, entries: unpackEntries(value.entries, Number(prev)) };
}

/** The message of one frame, checked; throws `bad-request` or `too-large`. */
export function decodeMessage(bytes: Uint8Array): Message {
  if (bytes.length > messageBytesMax)
    throw new AgentError(
      'too-large',
      `message of ${bytes.length} bytes; at most ${messageBytesMax} are accepted`,
    );
  return checked('message', messageSchema, withEntries(fromPeer('message', bytes)));
}
