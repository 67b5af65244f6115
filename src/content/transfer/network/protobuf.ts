/** The framing and the limit that the protobuf messages of Bitswap and of the DHT share. */
import { encodeVarint } from '../../ipld/car-file.ts';

/** A message with a longer list is refused: an entry of two bytes takes far more in memory. */
export const entriesMax = 10_000;

export const lengthPrefixed = (message: Uint8Array): Buffer =>
  Buffer.concat([encodeVarint(message.length), message]);
