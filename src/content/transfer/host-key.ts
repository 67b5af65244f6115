/**
 * Loads the content host's Ed25519 key from `host.key`, or creates it at the first start. It is
 * separate from the node's key. The node publishes its content host's id in signed gossip, so
 * nothing depends on the old key, and a damaged one is replaced.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { generateKeyPair, privateKeyFromProtobuf, privateKeyToProtobuf } from '@libp2p/crypto/keys';
import type { PrivateKey } from '@libp2p/interface';
import { writeDurably } from '../../system/durable-file.ts';

export async function openHostKey(
  folder: string,
  onDamage: (detail: string) => void,
): Promise<PrivateKey> {
  const path = join(folder, 'host.key');
  if (existsSync(path)) {
    const stored = readFileSync(path);
    try {
      return privateKeyFromProtobuf(stored);
    } catch {
      onDamage(`${path} was not a private key; a new one replaces it`);
    }
  }
  const made = await generateKeyPair('Ed25519');
  await writeDurably(path, privateKeyToProtobuf(made));
  return made;
}
