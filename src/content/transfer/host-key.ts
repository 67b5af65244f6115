/**
 * Loads the content host's Ed25519 key from `host.key`, or creates it at the first start. It is
 * separate from the node's key. The node publishes its content host's id in signed gossip, so
 * nothing depends on the old key, and a damaged one is replaced.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { generateKeyPair, privateKeyFromProtobuf, privateKeyToProtobuf } from '@libp2p/crypto/keys';
import type { PrivateKey } from '@libp2p/interface';
import { peerIdFromPrivateKey } from '@libp2p/peer-id';
import { isExhaustion } from '#base/error.ts';
import { writeDurably } from '#base/system/durable-file.ts';
import { systemReason } from '#base/system-reason.ts';

export const hostIdOf = (key: PrivateKey): string => peerIdFromPrivateKey(key).toString();

/** Returns the key, or what is wrong with its file. */
async function readKey(path: string): Promise<PrivateKey | string> {
  try {
    const key = privateKeyFromProtobuf(readFileSync(path));
    // The file holds both halves, and nothing else notices if one of them has changed.
    const probe = Buffer.from(path);
    const isPair = await key.publicKey.verify(probe, await key.sign(probe));
    return isPair ? key : 'held two halves of different keys';
  } catch (thrown) {
    if (isExhaustion(thrown)) throw thrown;
    const isUnread = thrown instanceof Error && 'syscall' in thrown;
    return isUnread ? `could not be read (${systemReason(thrown)})` : 'was not a private key';
  }
}

export async function openHostKey(
  folder: string,
  onDamage: (detail: string) => void,
): Promise<PrivateKey> {
  const path = join(folder, 'host.key');
  if (existsSync(path)) {
    const found = await readKey(path);
    if (typeof found !== 'string') return found;
    onDamage(`${path} ${found}; a new one replaces it`);
  }
  const made = await generateKeyPair('Ed25519');
  await writeDurably(path, privateKeyToProtobuf(made));
  return made;
}
