/** Makes a test node a master with a real vault, and gives it the rounds of the names' upkeep. */

import { expect } from 'vitest';
import { asAgentError } from '#base/error.ts';
import type { AuthorityPair } from '#base/wire/trust/enrolment.ts';
import { createVault, vaultRow } from '#cluster/trust/ca/vault.ts';
import type { Sources } from '#files/names/ipns/sources.ts';
import { createNameUpkeep } from '#files/names/ipns/upkeep.ts';
import { localRead } from '#files/pins/api.ts';
import type { useNodes } from './cluster.ts';

type Node = ReturnType<ReturnType<typeof useNodes>>;

/** The vault uses only the secret half. */
export const authorityOf = (seed: string): AuthorityPair => ({ x: seed, d: seed.repeat(43) });

export const noSources: Sources = { records: () => [], txt: async () => [] };

export function asMaster({ agent }: Pick<Node, 'agent'>, authority = authorityOf('a')) {
  const vault = createVault({
    authority: () => authority,
    catchUp: async () => undefined,
    read: async () => (await agent.query('index.get', vaultRow, localRead)).value,
    propose: (command) => agent.propose(command, { idempotency: null, timeoutMs: 1000 }),
  });
  const identity = { ...agent.identity(), vault };
  Object.assign(agent, { role: 'master', identity: () => identity });
  const onFailure = (error: unknown): void =>
    expect(asAgentError(error).code, String(error)).not.toBe('internal');
  /** Each has its own memory of what it has just tried. */
  const rounds = (sources = noSources) =>
    createNameUpkeep(agent, { sources, stop: new AbortController().signal, onFailure });
  return { vault, rounds };
}
