/** The part of a Bitswap server that the tests of the client need. */
import { Message } from '#content/transfer/network/generated/bitswap.js';
import { lengthPrefixed } from '#content/transfer/network/protobuf.ts';

export const bitswapProtocol = '/ipfs/bitswap/1.2.0';

export const blockMessage = (block: { prefix: Uint8Array; data: Uint8Array }): Uint8Array =>
  lengthPrefixed(Message.encode({ blocks: [block] }));
