/**
 * Reads and creates the network key file, in the swarm key format that kubo and libp2p share. The
 * key only admits connections; certificates decide roles.
 */
import { randomBytes } from 'node:crypto';
import { AgentError, errorText } from '#base/error.ts';
import { writeDurably } from '#base/system/durable-file.ts';
import { readIfThere } from '#base/system/read-file.ts';
import { parseNetworkKey, swarmKeyText } from '#base/wire/trust/network-key.ts';

function keyIn(path: string, text: string): string {
  try {
    return parseNetworkKey(text);
  } catch (cause) {
    const remedy = 'copy it from another member';
    throw new AgentError('bad-request', `${path} is no ${errorText(cause)}; ${remedy}`, { cause });
  }
}

/** Reads a key file; with `create`, makes one (mode 0600) where there is none. */
export async function loadNetworkKey(path: string, options: { create: boolean }): Promise<string> {
  const text = await readIfThere(path);
  if (text !== null) return keyIn(path, text);
  if (!options.create)
    throw new AgentError(
      'not-found',
      `no network key at ${path}: copy it from another member, where it is network.key in the ` +
        'data folder',
    );
  const made = swarmKeyText(randomBytes(32).toString('hex'));
  await writeDurably(path, made);
  return made;
}
