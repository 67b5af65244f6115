/**
 * The node's Ed25519 key, from which its peer id is derived, and its incarnation number. A key file
 * that fails parsing, its checksum or its peer id is reported as damaged and is never replaced by a
 * new key.
 */
import { chmod } from 'node:fs/promises';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { generateKeyPair, privateKeyFromProtobuf, privateKeyToProtobuf } from '@libp2p/crypto/keys';
import type { Ed25519PrivateKey } from '@libp2p/interface';
import { peerIdFromPrivateKey } from '@libp2p/peer-id';
import { z } from 'zod';
import type { PeerId } from '#base/brand.ts';
import { AgentError, systemCode } from '#base/error.ts';
import { writeDurably } from '#base/system/durable-file.ts';
import { readIfThere } from '#base/system/read-file.ts';

export const identityFile = 'identity.key';
const incarnationFile = 'incarnation';

export interface Identity {
  readonly peerId: PeerId;
  readonly privateKey: Ed25519PrivateKey;
}

const fileSchema = z.object({
  version: z.literal(1),
  peerId: z.string(),
  /** libp2p's protobuf of the private key, base64. */
  privateKey: z.string().max(1024),
  /** CRC-32 of the peer id and the base64 text. */
  crc32: z.int(),
});

const checksum = (peerId: string, key: string): number => crc32(`${peerId}|${key}`);

/** Reads the key of `dir`; makes one if there is none and `create` allows it. */
export async function loadIdentity(dir: string, options: { create: boolean }): Promise<Identity> {
  const path = join(dir, identityFile);
  const text = await readIfThere(path);
  if (text !== null) {
    const identity = parse(path, text);
    await closeToOthers(path);
    return identity;
  }
  if (!options.create) throw new AgentError('not-found', `no identity key at ${path}`);
  const privateKey = await generateKeyPair('Ed25519');
  const peerId = peerIdFromPrivateKey(privateKey).toString();
  const key = Buffer.from(privateKeyToProtobuf(privateKey)).toString('base64');
  const file = { version: 1, peerId, privateKey: key, crc32: checksum(peerId, key) };
  await writeDurably(path, `${JSON.stringify(file)}\n`);
  return { peerId, privateKey };
}

/** A volume may have been written by another user: only the owner can change who reads a file. */
async function closeToOthers(path: string): Promise<void> {
  try {
    await chmod(path, 0o600);
  } catch (error) {
    if (systemCode(error) !== 'EPERM') throw error;
  }
}

function parse(path: string, text: string): Identity {
  const damaged = (why: string, cause?: unknown): AgentError =>
    new AgentError('damaged', `identity key ${path}: ${why}`, { cause });
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (cause) {
    throw damaged('is not JSON', cause);
  }
  const parsed = fileSchema.safeParse(value);
  if (!parsed.success) throw damaged('has not the expected fields');
  const { peerId, privateKey: key } = parsed.data;
  if (checksum(peerId, key) !== parsed.data.crc32) throw damaged('fails its checksum');
  const privateKey = privateKeyFromProtobuf(Buffer.from(key, 'base64'));
  if (privateKey.type !== 'Ed25519') throw damaged('is not an Ed25519 key');
  if (peerIdFromPrivateKey(privateKey).toString() !== peerId)
    throw damaged('does not belong to its peer id');
  return { peerId, privateKey };
}

/**
 * A number that grows with every start, also when the wall clock was set back: what this node
 * gossips now is newer than all that it ever gossiped.
 */
export async function nextIncarnation(dir: string, wallMs: number): Promise<number> {
  const path = join(dir, incarnationFile);
  const text = await readIfThere(path);
  const last = text === null ? 0 : Number.parseInt(text, 10);
  if (!Number.isSafeInteger(last)) {
    const found = JSON.stringify(text?.slice(0, 40));
    throw new AgentError('damaged', `${path}: expected one number, found ${found}`);
  }
  const next = Math.max(last + 1, Math.floor(wallMs));
  await writeDurably(path, `${next}\n`);
  return next;
}
