/** Makes and verifies IPNS records. Keys are in libp2p's protobuf, as from `ipfs key export`. */
import { createPrivateKey } from 'node:crypto';
import {
  generateKeyPair,
  privateKeyFromProtobuf,
  privateKeyFromRaw,
  privateKeyToProtobuf,
} from '@libp2p/crypto/keys';
import {
  createIPNSRecordWithExpiration,
  marshalIPNSRecord,
  multihashToIPNSRoutingKey,
  unmarshalIPNSRecord,
} from 'ipns';
import { ipnsValidator } from 'ipns/validator';
import { base36 } from 'multiformats/bases/base36';
import { CID } from 'multiformats/cid';
import type { Ms } from '#base/brand.ts';
import { AgentError, errorText } from '#base/error.ts';

export interface NameKey {
  /** `k51…` */
  readonly id: string;
  readonly secret: Uint8Array;
}

export interface RecordFields {
  /** `/ipfs/CID`, or any other content path. */
  readonly value: string;
  readonly sequence: bigint;
  readonly expiresAtMs: Ms;
}

type PrivateKey = ReturnType<typeof privateKeyFromProtobuf>;

const nameKeyOf = (key: PrivateKey): NameKey => ({
  id: base36.encode(key.publicKey.toCID().bytes),
  secret: privateKeyToProtobuf(key),
});

export const generateNameKey = async (): Promise<NameKey> =>
  nameKeyOf(await generateKeyPair('Ed25519'));

function fromPem(pem: Buffer): PrivateKey {
  const { crv, d = '', x = '' } = createPrivateKey(pem).export({ format: 'jwk' });
  if (crv !== 'Ed25519') throw new Error('no Ed25519 key');
  return privateKeyFromRaw(Buffer.concat([d, x].map((part) => Buffer.from(part, 'base64url'))));
}

/** Throws `bad-request`, and quotes nothing of the file. */
export async function readNameKey(file: Uint8Array): Promise<NameKey> {
  try {
    const bytes = Buffer.from(file);
    const key = bytes.includes('-----BEGIN') ? fromPem(bytes) : privateKeyFromProtobuf(bytes);
    // A file holds both halves, and they may not belong together.
    if (await key.publicKey.verify(bytes, await key.sign(bytes))) return nameKeyOf(key);
    throw new Error('its halves differ');
  } catch {
    throw new AgentError(
      'bad-request',
      "this is no secret key from 'ipfs key export'; the PEM format is taken only for Ed25519",
    );
  }
}

export async function signRecord(
  secret: Uint8Array,
  { value, sequence, expiresAtMs }: RecordFields,
  ttlMs: Ms,
): Promise<Uint8Array> {
  const key = privateKeyFromProtobuf(secret);
  const end = new Date(expiresAtMs).toISOString();
  const options = { ttlNs: BigInt(ttlMs) * 1_000_000n };
  return marshalIPNSRecord(
    await createIPNSRecordWithExpiration(key, value, sequence, end, options),
  );
}

/** Throws `bad-request` unless the key of `id` has signed the record and it has not expired. */
export async function verifyRecord(id: string, bytes: Uint8Array): Promise<RecordFields> {
  try {
    const key = CID.parse(id).multihash as Parameters<typeof multihashToIPNSRoutingKey>[0];
    await ipnsValidator(multihashToIPNSRoutingKey(key), bytes);
    const { value, sequence, validity } = unmarshalIPNSRecord(bytes);
    const expiresAtMs = Date.parse(validity);
    if (Number.isNaN(expiresAtMs)) throw new Error('it has no valid expiry');
    return { value, sequence: BigInt(sequence), expiresAtMs };
  } catch (cause) {
    const why = errorText(cause).slice(0, 200);
    throw new AgentError('bad-request', `the record of ${id} is not valid: ${why}`, { cause });
  }
}
