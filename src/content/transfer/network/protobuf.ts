/** The two kinds of protobuf fields that the messages of Bitswap and of the DHT have. */
import { varint } from 'multiformats';
import { encodeVarint } from '../../formats/car-file.ts';

const wireTypes = { varint: 0, bytes: 2 } as const;
const fieldsMax = 10_000;

export const withLength = (bytes: Uint8Array): Buffer =>
  Buffer.concat([encodeVarint(bytes.length), bytes]);

export const bytesField = (number: number, bytes: Uint8Array): Buffer =>
  Buffer.concat([encodeVarint((number << 3) | wireTypes.bytes), withLength(bytes)]);

export const varintField = (number: number, value: number): Buffer =>
  Buffer.concat([encodeVarint((number << 3) | wireTypes.varint), encodeVarint(value)]);

/** Each field's number and value. Throws a `RangeError`. */
export function fieldsOf(bytes: Uint8Array): [number, Uint8Array | number][] {
  const fields: [number, Uint8Array | number][] = [];
  for (let at = 0; at < bytes.length; ) {
    const [tag, tagBytes] = varint.decode(bytes, at);
    const [value, valueBytes] = varint.decode(bytes, at + tagBytes);
    const hasLength = (tag & 7) === wireTypes.bytes;
    const start = at + tagBytes + valueBytes;
    at = start + (hasLength ? value : 0);
    const isKnown = hasLength || (tag & 7) === wireTypes.varint;
    if (!isKnown || !(at <= bytes.length) || fields.length === fieldsMax)
      throw new RangeError('a field is cut or unknown, or there are too many');
    fields.push([tag >>> 3, hasLength ? bytes.subarray(start, at) : value]);
  }
  return fields;
}
