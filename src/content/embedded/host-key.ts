/**
 * The content host's own identity: an Ed25519 key in `host.key`, made at the first start. It is not
 * the node's key; the node tells the others by signed gossip which content host is its own.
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
