/**
 * The frames of a TLS connection between content hosts. A frame is its type (1 byte), the length of
 * its body (4 bytes, big endian) and the body. A frame of an unknown type is skipped.
 *
 * An entry is a code (1 byte), the length of a CID (2 bytes) and the CID.
 */
import { CID } from 'multiformats/cid';
import { AgentError } from '#base/error.ts';
import { blockBytesMax } from '../../stores/block-source.ts';

export const frameTypes = {
  /** The first frame of each side (handshake.ts). */
  hello: 1,
  /** Entries whose code is an index into `wantKinds`. */
  wants: 2,
  /** Entries with the code 1 if the block is here, and 0 if not. */
  presences: 3,
  /** One entry, and then the block. */
  block: 4,
  /** The next three frames begin with the request's number (4 bytes). */
  request: 5,
  answer: 6,
  cancel: 7,
  /** The number of an add (4 bytes), one entry, and then the block. */
  push: 8,
  /**
   * The next three frames make circuits (circuits.ts). The first two carry the wanted peer's id.
   */
  meet: 9,
  unmet: 10,
  /** A token, the other end's flags (1 byte) and its peer id. */
  call: 11,
} as const;

export const wantKinds = ['have', 'block', 'cancel'] as const;

export const tokenBytes = 16;
const peerIdBytesMax = 128;
const numberBytes = 4;
const headBytes = 5;
const entryHeadBytes = 3;
const bodyBytesMax = blockBytesMax + 1024;

export interface Frame {
  readonly type: number;
  readonly body: Buffer;
}

export interface FramedBlock {
  readonly code: number;
  readonly cid: CID;
}

export const protocolError = (why: string): AgentError =>
  new AgentError('bad-request', `the peer broke the protocol: ${why}`);

/** The frame as pieces to write. The parts are not copied. */
export function encodeFrame(type: number, parts: readonly Uint8Array[]): Uint8Array[] {
  const head = Buffer.allocUnsafe(headBytes);
  const length = parts.reduce((sum, part) => sum + part.length, 0);
  head.writeUInt8(type, 0);
  head.writeUInt32BE(length, 1);
  return [head, ...parts];
}

export function encodeEntries(entries: readonly FramedBlock[]): Buffer {
  const length = entries.reduce((sum, { cid }) => sum + entryHeadBytes + cid.bytes.length, 0);
  const bytes = Buffer.allocUnsafe(length);
  let at = 0;
  for (const { code, cid } of entries) {
    bytes.writeUInt8(code, at);
    bytes.writeUInt16BE(cid.bytes.length, at + 1);
    bytes.set(cid.bytes, at + entryHeadBytes);
    at += entryHeadBytes + cid.bytes.length;
  }
  return bytes;
}

/** The first entry and the bytes after it. Throws if it is malformed. */
export function decodeEntry(body: Buffer): FramedBlock & { readonly rest: Buffer } {
  const end = body.length < entryHeadBytes ? Infinity : entryHeadBytes + body.readUInt16BE(1);
  if (end > body.length) throw protocolError('an entry is cut off');
  try {
    // A copy, so that a CID that is kept does not keep the whole frame.
    const cid = CID.decode(new Uint8Array(body.subarray(entryHeadBytes, end)));
    return { code: body.readUInt8(0), cid, rest: body.subarray(end) };
  } catch {
    throw protocolError('an entry has no valid CID');
  }
}

export function encodeNumber(number: number): Buffer {
  const bytes = Buffer.allocUnsafe(numberBytes);
  bytes.writeUInt32BE(number);
  return bytes;
}

/** Splits the body of a frame that begins with a number. Throws if it has no number. */
export function decodeNumbered(body: Buffer): { readonly number: number; readonly rest: Buffer } {
  if (body.length < numberBytes) throw protocolError('a frame lacks its number');
  return { number: body.readUInt32BE(), rest: body.subarray(numberBytes) };
}

export function* decodeEntries(body: Buffer): Generator<FramedBlock> {
  for (let rest = body; rest.length > 0;) {
    const entry = decodeEntry(rest);
    yield entry;
    rest = entry.rest;
  }
}

/** A hub's request to dial it. `flags` are those of the other end's hello. */
export interface HubCall {
  readonly token: Buffer;
  readonly flags: number;
  readonly peer: string;
}

export const encodeHubCall = ({ token, flags, peer }: HubCall): Buffer =>
  Buffer.concat([token, Uint8Array.of(flags), Buffer.from(peer)]);

export function decodeHubCall(body: Buffer): HubCall {
  if (body.length <= tokenBytes + 1) throw protocolError('a call is cut off');
  const token = Buffer.from(body.subarray(0, tokenBytes));
  const peer = decodePeer(body.subarray(tokenBytes + 1));
  return { token, flags: body.readUInt8(tokenBytes), peer };
}

export function decodePeer(body: Buffer): string {
  if (body.length > peerIdBytesMax) throw protocolError('a peer id is too long');
  return body.toString('latin1');
}

export interface FrameReader {
  /** Returns the frames that the chunk completes. Throws if one claims to be too long. */
  push(chunk: Buffer): Frame[];
  /** The type of the frame whose body is incomplete, or null. */
  unfinished(): number | null;
}

export function createFrameReader(): FrameReader {
  const head = Buffer.alloc(headBytes);
  let body: Buffer | null = null;
  let filled = 0;

  function push(chunk: Buffer): Frame[] {
    const frames: Frame[] = [];
    for (let at = 0; at < chunk.length;) {
      const copied = chunk.copy(body ?? head, filled, at);
      filled += copied;
      at += copied;
      if (body === null && filled === headBytes) {
        const length = head.readUInt32BE(1);
        if (length > bodyBytesMax) throw protocolError(`a frame has ${length} bytes`);
        body = Buffer.allocUnsafeSlow(length);
        filled = 0;
      }
      if (body === null || filled < body.length) continue;
      frames.push({ type: head.readUInt8(0), body });
      body = null;
      filled = 0;
    }
    return frames;
  }

  return { push, unfinished: () => (body === null ? null : head.readUInt8(0)) };
}
