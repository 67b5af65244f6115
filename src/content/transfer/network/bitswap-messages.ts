/** The parts of Bitswap 1.2's messages that a client needs. Wants of others are skipped. */
import { varint } from 'multiformats';
import { CID } from 'multiformats/cid';
import { AgentError } from '../../../base/error.ts';
import { bytesField, fieldsOf, withLength } from './protobuf.ts';

const fieldNumbers = { wantlist: 1, block: 3, presence: 4 } as const;
const dontHave = 1;
/** Priority 1, and `sendDontHave`. */
const wantFields = Uint8Array.of(0x10, 1, 0x28, 1);
const cancelFields = Uint8Array.of(0x18, 1);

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

const firstField = (bytes: Uint8Array): Buffer => bytesField(1, bytes);

/** One message with its length before it. */
export function encodeWants(wants: readonly WantEntry[]): Uint8Array {
  const entries = wants.map(({ cid, isCancel }) =>
    firstField(Buffer.concat([firstField(cid.bytes), isCancel ? cancelFields : wantFields])),
  );
  return withLength(firstField(Buffer.concat(entries)));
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
  const answers: Answers = { blocks: [], missing: [] };
  for (const [number, value] of fieldsOf(message)) {
    if (typeof value === 'number' || number === fieldNumbers.wantlist) continue;
    const inner = new Map(fieldsOf(value));
    const first = inner.get(1);
    const second = inner.get(2) ?? new Uint8Array();
    if (!(first instanceof Uint8Array)) continue;
    if (number === fieldNumbers.block && typeof second !== 'number')
      answers.blocks.push({ ...hashIn(first), bytes: second });
    if (number === fieldNumbers.presence && second === dontHave)
      answers.missing.push(CID.decode(first));
  }
  return answers;
}

/** Throws `bad-request`. The blocks are views of the message. */
export function decodeAnswers(message: Uint8Array): Answers {
  try {
    return answersIn(message);
  } catch (cause) {
    throw new AgentError('bad-request', 'its Bitswap message is malformed', { cause });
  }
}
