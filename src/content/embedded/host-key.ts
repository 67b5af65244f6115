/**
 * Loads the content host's Ed25519 key from `host.key`, or creates it at the first start. It is
 * separate from the node's key. The node publishes its content host's id in signed gossip.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { generateKeyPair, privateKeyFromProtobuf, privateKeyToProtobuf } from '@libp2p/crypto/keys';
import type { PrivateKey } from '@libp2p/interface';
import { AgentError } from '../../base/error.ts';
import { writeDurably } from '../../system/durable-file.ts';

export async function openHostKey(folder: string): Promise<PrivateKey> {
  const path = join(folder, 'host.key');
  if (!existsSync(path)) {
    const made = await generateKeyPair('Ed25519');
    await writeDurably(path, privateKeyToProtobuf(made));
    return made;
  }
  try {
    return privateKeyFromProtobuf(readFileSync(path));
  } catch (thrown) {
    throw new AgentError('damaged', `${path} is not a private key`, { cause: thrown });
  }
}
