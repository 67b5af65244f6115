/** The parts of Bitswap 1.2's messages that a client needs. Wants of others are skipped. */
import { varint } from 'multiformats';
import { CID } from 'multiformats/cid';
import { AgentError } from '#base/error.ts';
import { Message, Wantlist } from './generated/bitswap.js';
import { entriesMax, lengthPrefixed } from './protobuf.ts';

const dontHave = 1;
const limits = { blocks: entriesMax, presences: entriesMax };

export interface WantEntry {
  readonly cid: CID;
  readonly isCancel: boolean;
}

export interface ReceivedBlock {
  /** The multihash code and the digest's length, as the sender claims them. */
  readonly code: number;
  readonly size: number;
  readonly bytes: Uint8Array;
}

export interface Answers {
  readonly blocks: ReceivedBlock[];
  /** What the sender does not have. */
  readonly missing: CID[];
}

/** Returns one length-prefixed message. */
export function encodeWants(wants: readonly WantEntry[]): Uint8Array {
  const entries = wants.map(({ cid: { bytes: cid }, isCancel }) =>
    isCancel ? { cid, cancel: true } : { cid, priority: 1, sendDontHave: true },
  );
  return lengthPrefixed(Message.encode({ wantlist: Wantlist.encode({ entries }) }));
}

/** A prefix is four varints: the CID's version, its codec, the hash and the digest's length. */
function hashIn(prefix: Uint8Array): Omit<ReceivedBlock, 'bytes'> {
  let at = 0;
  const [, , code = 0, size = 0] = Array.from({ length: 4 }, () => {
    const [value, length] = varint.decode(prefix, at);
    at += length;
    return value;
  });
  return { code, size };
}

function answersIn(message: Uint8Array): Answers {
  const { blocks, presences } = Message.decode(message, { limits });
  if (blocks.length + presences.length > entriesMax) throw new RangeError('too many entries');
  return {
    blocks: blocks.flatMap(({ prefix, data = new Uint8Array() }) =>
      prefix ? { ...hashIn(prefix), bytes: data } : [],
    ),
    missing: presences.flatMap(({ cid, type }) =>
      cid && type === dontHave ? CID.decode(cid) : [],
    ),
  };
}

/** Throws `bad-request`. The blocks are views of the message. */
export function decodeAnswers(message: Uint8Array): Answers {
  try {
    return answersIn(message);
  } catch (cause) {
    throw new AgentError('bad-request', 'its Bitswap message is malformed', { cause });
  }
}
