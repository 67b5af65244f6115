/**
 * libp2p's Noise, patched to avoid an exception per received chunk. Its decoder detects a missing
 * length prefix by throwing, and the stack trace is a large part of a small frame's cost. The patch
 * returns a length beyond the buffered bytes instead, so the decoder waits in the same way.
 */
import { createSecretKey, type KeyObject } from 'node:crypto';
import { noise } from '@chainsafe/libp2p-noise';
import type { SecuredConnection } from '@libp2p/interface';
import { dropUnheardEvents } from './unheard-events.ts';

type Noise = ReturnType<typeof noise>;
type LengthDecoder = (bytes: { readonly byteLength: number }) => number;

const lengthBytes = 2;
const frameBytesMax = 65_535;

/** Another release of noise may hold its decoder elsewhere; then it goes on throwing. */
function quieten<T>(secured: SecuredConnection<T>): SecuredConnection<T> {
  const { decoder } = secured.connection as { decoder?: { lengthDecoder?: LengthDecoder } };
  const usual = decoder?.lengthDecoder;
  if (decoder !== undefined && usual !== undefined)
    decoder.lengthDecoder = (bytes) =>
      bytes.byteLength < lengthBytes ? frameBytesMax : usual(bytes);
  dropUnheardEvents(secured.connection);
  return secured;
}

type Cipher = (
  input: { readonly byteLength: number },
  nonce: Uint8Array,
  data: Uint8Array,
  key: Uint8Array | KeyObject,
  output?: Uint8Array,
) => unknown;

/** Noise gives frames of this size to Node's cipher, and small ones to its own. */
const nativeBytesMin = 1200;

/** Node recognises a key of plain bytes by two exceptions, which cost more than the cipher. */
function withKeyObjects(usual: Cipher): Cipher {
  const keys = new WeakMap<object, KeyObject>();
  return (input, nonce, data, key, output) => {
    if (input.byteLength < nativeBytesMin) return usual(input, nonce, data, key, output);
    const known = keys.get(key) ?? createSecretKey(key as Uint8Array);
    keys.set(key, known);
    return usual(input, nonce, data, known, output);
  };
}

function useKeyObjects(encrypter: object): void {
  const { crypto } = encrypter as { crypto?: { encrypt?: Cipher; decrypt?: Cipher } };
  if (crypto?.encrypt) crypto.encrypt = withKeyObjects(crypto.encrypt);
  if (crypto?.decrypt) crypto.decrypt = withKeyObjects(crypto.decrypt);
}

/** The encrypter of every connection between agents. */
export function quietNoise(): Noise {
  const make = noise();
  return (components) => {
    const encrypter = make(components);
    useKeyObjects(encrypter);
    const outbound = encrypter.secureOutbound.bind(encrypter);
    const inbound = encrypter.secureInbound.bind(encrypter);
    return Object.assign(encrypter, {
      secureOutbound: async (...given: Parameters<typeof outbound>) =>
        quieten(await outbound(...given)),
      secureInbound: async (...given: Parameters<typeof inbound>) =>
        quieten(await inbound(...given)),
    });
  };
}
