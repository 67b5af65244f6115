/** Converts IPLD nodes between codecs. Every failure is a `bad-request`. */
import * as dagCbor from '@ipld/dag-cbor';
import * as dagJson from '@ipld/dag-json';
import * as dagPb from '@ipld/dag-pb';
import * as raw from 'multiformats/codecs/raw';
import { AgentError, errorText } from '#base/error.ts';

export interface Codec {
  readonly name: string;
  readonly code: number;
  encode(value: never): Uint8Array;
  decode(bytes: Uint8Array): unknown;
}

const codecs: readonly Codec[] = [raw, dagPb, dagCbor, dagJson];

/** Finds a codec by its name or code. */
export function codecOf(wanted: string | number): Codec {
  const codec = codecs.find(({ name, code }) => name === wanted || code === wanted);
  if (codec !== undefined) return codec;
  const names = codecs.map(({ name }) => name).join(', ');
  throw new AgentError('bad-request', `the codec ${wanted} is not supported; it takes ${names}`);
}

function coded<T>(codec: Codec, work: () => T): T {
  try {
    return work();
  } catch (cause) {
    throw new AgentError('bad-request', `it is not valid ${codec.name}: ${errorText(cause)}`);
  }
}

export const decodeNode = (codec: Codec, bytes: Uint8Array): unknown =>
  coded(codec, () => codec.decode(bytes));
export const encodeNode = (codec: Codec, value: unknown): Uint8Array =>
  coded(codec, () => codec.encode(value as never));

/** JavaScript has one type of number, so 1.0 would become an integer and change the CID. */
function refuseWholeFloats(json: Uint8Array): void {
  const outsideStrings = String(Buffer.from(json)).replace(/"[^"\\]*(?:\\.[^"\\]*)*"/g, '');
  for (const [number] of outsideStrings.matchAll(/[\d.e+-]+/gi))
    if (/\d[.e]/i.test(number) && Number.isSafeInteger(Number(number)))
      throw new AgentError(
        'bad-request',
        `the float ${number.slice(0, 40)} cannot be converted; send the node as dag-cbor`,
      );
}

/** dag-json is always encoded anew, because people write it with spaces and in any order. */
export function transcode(bytes: Uint8Array, from: Codec, to: Codec): Uint8Array {
  const value = decodeNode(from, bytes);
  if (from === dagJson) refuseWholeFloats(bytes);
  else if (from === to) return bytes;
  return encodeNode(to, value);
}
