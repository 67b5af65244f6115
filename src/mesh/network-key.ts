/**
 * Reads and creates the network key file, in the swarm key format that kubo and libp2p share. The
 * key only admits connections; certificates decide roles.
 */
import { randomBytes } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { AgentError, systemCode } from '../base/error.ts';
import { writeDurably } from '../system/durable-file.ts';
import { parseNetworkKey, swarmKeyText } from '../wire/network-key.ts';

/** Reads a key file; with `create`, makes one (mode 0600) where there is none. */
export async function loadNetworkKey(path: string, options: { create: boolean }): Promise<string> {
  let text: string;
  try {
    text = await readFile(path, 'utf8');
  } catch (error) {
    if (systemCode(error) !== 'ENOENT') throw error;
    if (!options.create)
      throw new AgentError(
        'not-found',
        `no network key at ${path}: copy it from another member, where it is network.key in the ` +
          'data folder',
      );
    text = swarmKeyText(randomBytes(32).toString('hex'));
    await writeDurably(path, text);
  }
  return parseNetworkKey(text);
}
