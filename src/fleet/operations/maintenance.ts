/**
 * Assembles one node's maintenance: its view of drains and the pause, their local effects, and the
 * operations that operators call.
 */

import type { Ms, PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { freeBytesOf } from '#base/system/disk-space.ts';
import type { Command } from '#base/wire/cluster/command.ts';
import type { Config } from '#cluster/config/config.ts';
import type { DataFolder } from '#cluster/datadir/data-folder.ts';
import type { HealthWatch } from '#cluster/health/api.ts';
import { diskFreeBytesMin } from '#cluster/log/disk.ts';
import { createCachedQuery } from '#cluster/replica/cached-query.ts';
import type { Replication } from '#replication/api.ts';
import type { Operations } from './api.ts';
import { createMaintenanceState, type MaintenanceState } from './maintenance-state.ts';
import { createNetworkKeys } from './network-keys.ts';
import { createOperations, type OperationsDeps } from './operations.ts';
import { createRemovalRotation, type RemovalRotationDeps } from './removal-rotation.ts';
import { createUpdates, type UpdatesDeps } from './update/updates.ts';
import { type WriteFactsDeps, writeFactsOf } from './write-facts.ts';

const proposeTimeoutMs: Ms = 10_000;

export interface MaintenanceDeps
  extends Pick<
    OperationsDeps,
    'node' | 'clock' | 'leader' | 'facts' | 'event' | 'events' | 'onFailure'
  > {
  readonly folder: DataFolder;
  readonly config: Pick<Config, 'replication'>;
  readonly features: WriteFactsDeps['features'];
  /** null while content is not there yet. */
  readonly replication: () => Replication | null;
  readonly need: () => Replication;
  readonly health: HealthWatch;
  readonly exposure: RemovalRotationDeps['exposure'];
  /** Suspends the healing of daemons for this reason; null resumes it. */
  readonly suspend: (reason: string | null) => void;
  /** This node has left its cluster: the process should end. */
  readonly onLeft: () => void;
  readonly updateHooks: UpdatesDeps['hooks'];
  readonly readiness: UpdatesDeps['readiness'];
}

export interface Maintenance {
  readonly operations: Operations;
  readonly maintenanceState: MaintenanceState;
  /** Whether this is a new release that has passed its trial, and starts again at once. */
  passedTrial(): boolean;
}

export interface ImpairmentDeps {
  readonly folder: string;
  /** Bytes that may still be written to the folder; for tests. */
  readonly freeBytes?: (folder: string) => Promise<number>;
  readonly contentGone: () => boolean;
  /** Whether the leader reports this node as flapping. */
  readonly flaps: () => boolean;
}

/**
 * Finds out why this node is unfit to lead although its store is still writable: the disk is nearly
 * full, the content engine is down, or the node is flapping. It returns a reason code or null, and
 * the consensus core decides what follows. One bad check is enough, because a leader resigns only
 * if the condition lasts.
 */
export function createImpairment(deps: ImpairmentDeps): () => Promise<string | null> {
  const freeBytes = deps.freeBytes ?? freeBytesOf;
  return async () => {
    if ((await freeBytes(deps.folder)) < diskFreeBytesMin) return 'disk-full';
    if (deps.contentGone()) return 'content-gone';
    return deps.flaps() ? 'flapping' : null;
  };
}

export function createMaintenance(deps: MaintenanceDeps): Maintenance {
  const { node, clock, folder, event } = deps;
  const query = createCachedQuery(node.stores.catalog);
  const maintenanceState = createMaintenanceState({
    self: node.self,
    query,
    wallMs: () => clock.wallMs(),
    trouble: createImpairment({
      folder: folder.path,
      contentGone: () => deps.replication()?.contentGone() ?? false,
      flaps: () => deps.health.of(node.self).flapsForMs > 0,
    }),
    onFlags: (next) => {
      event('standing', { ...next });
      node.replica.setMaintenanceFlags(next);
      deps.suspend(next.paused ? 'paused' : next.draining ? 'draining' : null);
    },
    onOwnReservation: () => {
      if (!updates.holdsTurn()) operations.releaseUnusedReservation();
    },
    onRound: () => {
      networkKeys.round();
      keyRotation.round();
      updates.round();
    },
    onFailure: (error) => deps.onFailure('drains and pause were not read', error),
  });

  async function onLeft(): Promise<void> {
    await folder.changeMember((file) => ({ ...file, left: true }));
    deps.onLeft();
  }

  const adding = async (): Promise<number> => (await deps.replication()?.finishAdds()) ?? 0;
  const isAlive = (peer: PeerId): boolean =>
    ['alive', 'suspect'].includes(deps.health.of(peer).state);
  const operations = createOperations({
    ...deps,
    maintenanceState,
    onLeft,
    keepKey: (...how) => keyRotation.keep(...how),
    adding,
    replication: deps.need,
    writes: () =>
      writeFactsOf({
        ...deps,
        self: node.self,
        query,
        copiesDefault: deps.config.replication,
        replication: deps.need(),
        isDraining: maintenanceState.isDraining,
      }),
    isAlive,
  });
  const proposeOptions = { idempotency: null, timeoutMs: proposeTimeoutMs };
  const ofKeys = {
    query,
    catchUp: async (): Promise<void> => {
      await node.replica.read(proposeTimeoutMs);
      await node.syncCatalog();
    },
    commit: async (command: Command): Promise<void> => {
      const result = await node.replica.proposer.propose(command, proposeOptions);
      if (!result.ok) throw new AgentError(result.code, result.detail);
    },
    mayDecide: (): boolean => node.replica.mayAct() !== null && maintenanceState.pause() === null,
    onFailure: deps.onFailure,
  };
  const networkKeys = createNetworkKeys({
    clusterId: node.trust.clusterId,
    ring: node.networkKeys,
    members: () => node.directory.configuration().members,
    healthOf: deps.health.of,
    lastRemoved: () => {
      const { departed = [] } = node.directory.configuration();
      return departed.findLast(({ peerId }) => !node.directory.isMember(peerId))?.peerId ?? null;
    },
    ...ofKeys,
    event,
  });
  const keyRotation = createRemovalRotation({
    ...ofKeys,
    keys: networkKeys,
    exposure: deps.exposure,
    peerOf: (asked) => {
      const { members, departed = [] } = node.directory.configuration();
      const all = [...members, ...departed.toReversed()];
      return all.find(({ name, peerId }) => [name, peerId].includes(asked))?.peerId ?? null;
    },
    hasOlderKeys: () => node.networkKeys.report().accepts.length > 1,
    isSupported: () => deps.features.has('removal-rotation'),
    isPaused: () => maintenanceState.pause() !== null,
    nowMs: () => clock.now().monoMs,
    wallMs: () => clock.wallMs(),
  });
  const updates = createUpdates({
    node,
    operations,
    isAlive,
    event,
    data: folder.path,
    hooks: deps.updateHooks,
    readiness: deps.readiness,
    wallMs: () => clock.wallMs(),
    onFailure: deps.onFailure,
  });
  const { passedTrial } = updates;
  const all = { ...operations, networkKeys, keyRotation, updates };
  return { operations: all, maintenanceState, passedTrial };
}
