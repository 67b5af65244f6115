/** Maps each daemon type to its adapter, which is created once per agent from `AdapterDeps`. */

import type { Role } from '#base/wire/cluster/member.ts';
import type { DaemonType } from '#base/wire/enums.ts';
import type { DaemonAdapter } from './api.ts';
import type { Federation } from './cluster/federation.ts';
import { createClusterFollowAdapter } from './cluster/follow.ts';
import type { ForeignPeers } from './cluster/foreign-peers.ts';
import { createClusterServiceAdapter } from './cluster/service.ts';
import type { Endpoint } from './daemon-client.ts';
import { createKubo } from './kubo/kubo.ts';
import type { KuboWrites } from './kubo/kubo-writes.ts';
import { createLotus } from './lotus/lotus.ts';
import type { Timings } from './timings.ts';

/** The parts of the node that adapters may use. */
export interface AdapterDeps {
  readonly role: Role;
  /** Whether this node's copies are stored in kubo. */
  readonly kuboIsStore?: boolean;
  readonly kuboWrites?: KuboWrites;
  readonly kuboCalls?: Timings;
  /** The endpoint of this node's kubo; null: it is off. */
  readonly kuboEndpoint?: () => Endpoint | null;
  /** Host that swarms listen on. */
  readonly swarmHost: string;
  /** The text of the cluster's network key file; null if this node has no key yet. */
  readonly networkKey: () => Promise<string | null>;
  readonly federation: Federation;
  readonly foreignPeers: ForeignPeers;
  readonly wallMs: () => number;
}

export const adapterFactories: Readonly<Record<DaemonType, (deps: AdapterDeps) => DaemonAdapter>> =
  {
    ipfs: createKubo,
    ipfs_cluster_service: createClusterServiceAdapter,
    ipfs_cluster_follow: createClusterFollowAdapter,
    lotus: createLotus,
  };
