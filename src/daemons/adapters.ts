/**
 * Maps each daemon type to its adapter. An adapter is created once per agent from `AdapterDeps`.
 * Configuring a type that has no adapter is an error.
 */
import { AgentError } from '../base/error.ts';
import type { DaemonType } from '../wire/enums.ts';
import type { Role } from '../wire/member.ts';
import type { DaemonAdapter } from './api.ts';
import type { Federation } from './cluster/federation.ts';
import { createClusterFollowAdapter } from './cluster/follow.ts';
import type { ForeignPeers } from './cluster/foreign-peers.ts';
import { createClusterServiceAdapter } from './cluster/service.ts';
import { createKubo } from './kubo/kubo.ts';
import { createLotus } from './lotus/lotus.ts';

/** The parts of the node that adapters may use. */
export interface AdapterDeps {
  readonly role: Role;
  /** Whether this node's copies are stored in kubo. */
  readonly kuboIsStore?: boolean;
  /** Host that swarms listen on. */
  readonly swarmHost: string;
  /** Text of the cluster's network key file; null: this node has none yet. */
  readonly networkKey: () => Promise<string | null>;
  readonly federation: Federation;
  readonly foreignPeers: ForeignPeers;
  readonly wallMs: () => number;
}

type AdapterFactory = (deps: AdapterDeps) => DaemonAdapter;

const factories: Readonly<Record<DaemonType, AdapterFactory | null>> = {
  ipfs: createKubo,
  ipfs_cluster_service: createClusterServiceAdapter,
  ipfs_cluster_follow: createClusterFollowAdapter,
  lotus: createLotus,
};

/** The adapter of a kind; null where there is none and none is configured. */
export function adapterFor(
  type: DaemonType,
  mode: 'managed' | 'external' | 'off',
  deps: AdapterDeps,
): DaemonAdapter | null {
  const make = factories[type];
  if (make === null && mode !== 'off')
    throw new AgentError(
      'not-built',
      `daemons.${type}: this agent does not support this daemon yet`,
    );
  return make?.(deps) ?? null;
}
