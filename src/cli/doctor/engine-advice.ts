/** Proposes the storage engine that fits the daemons which this machine already has. */

import type { DaemonType, EngineName } from '#base/wire/enums.ts';
import type { Finding } from './machine.ts';
import { fine } from './machine.ts';

interface EngineAdvice {
  readonly engine: EngineName;
  readonly why: string;
}

export function engineFor(installs: readonly { readonly type: DaemonType }[]): EngineAdvice {
  const has = (type: DaemonType): boolean => installs.some((one) => one.type === type);
  if (!has('ipfs')) return { engine: 'embedded', why: 'this machine has no kubo' };
  const open = 'content in a kubo on the public network is public';
  return has('ipfs_cluster_service')
    ? { engine: 'ipfs-cluster', why: `copies are stored once, and ipfs-cluster pins them; ${open}` }
    : { engine: 'kubo', why: `copies are stored in this machine's kubo; ${open}` };
}

/** A running agent's engine, and the daemons that it is configured to use. */
interface EngineUse {
  readonly engine: string;
  readonly daemons: readonly { readonly type: DaemonType }[];
}

/**
 * For a running agent, only its own daemons count: others on the machine may be anybody's. `agent`
 * is null if none answers.
 */
export function engineFinding(installs: EngineUse['daemons'], agent: EngineUse | null): Finding {
  const what = 'storage engine';
  const used = agent?.engine ?? null;
  const { engine, why } = engineFor(agent?.daemons ?? installs);
  if (engine === 'embedded' || (used !== null && used !== 'embedded'))
    return fine(what, used ?? `embedded fits: ${why}`);
  return fine(
    what,
    `${used === null ? '' : `${used} is in use; `}${engine} fits the daemons found here`,
    `with content.engine ${engine} (agent --engine ${engine}), ${why}. ` +
      'doctor --adopt prints the configuration; see docs/kubo.md',
  );
}
