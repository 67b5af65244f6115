/**
 * Reads from a repo how the agent has confined it. An absent setting never opens a kubo: only
 * `network: public` ends `network: local`, and only `privateNetwork: false` ends a private network.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { DaemonOptions } from '../options.ts';
import { madeByAgent } from '../repo-init.ts';
import { beforeNetwork, readKuboConfig } from './kubo-config.ts';
import { isConfined, networkOf } from './kubo-network.ts';

/** Holds the hashes of the swarm keys that the agent wrote. */
export const keyNoteName = 'swarm.key.written-by-bellwether';

export type Confinement = Pick<DaemonOptions, 'network' | 'privateNetwork'>;

/** The settings that confine the repo, except those that `given` decides. */
export function keptConfinement(folder: string, given: Confinement): Confinement {
  const has = (name: string): boolean => existsSync(join(folder, name));
  const config = readKuboConfig(folder) ?? {};
  // Release 0.1.0 kept no configuration from before.
  const wasConfined = has(beforeNetwork) || (has(madeByAgent) && isConfined(config));
  const hasKey = has(keyNoteName) || has('swarm.key') || given.privateNetwork === true;
  // A confined repo without a key was local, even if its configuration has changed since.
  const wasLocal = wasConfined && (!hasKey || networkOf(config, hasKey) === 'local');
  return {
    ...(given.network === undefined && wasLocal && { network: 'local' }),
    ...(given.privateNetwork === undefined && has(keyNoteName) && { privateNetwork: true }),
  };
}
