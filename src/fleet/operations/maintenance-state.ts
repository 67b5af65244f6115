/**
 * This node's view of drains and the pause, read from its applied catalog. Changes to the resulting
 * flags go to the consensus core. The authoritative check is made when a command is applied; this
 * view only keeps the loops from proposing what would be refused.
 */

import type { Ms, PeerId } from '#base/brand.ts';
import { createReconcileLoop } from '#base/system/reconcile-loop.ts';
import { isOver } from '#cluster/catalog/fleet/apply-operations.ts';
import type { OperationRecords, Pause } from '#cluster/catalog/fleet/query-operations.ts';
import type { CatalogQuery } from '#cluster/log/api.ts';
import type { MaintenanceFlags } from '#cluster/replica/replica.ts';

export interface MaintenanceStateDeps {
  readonly self: PeerId;
  readonly query: CatalogQuery;
  readonly wallMs: () => Ms;
  /** Why this node is unfit to lead now, or null. */
  readonly trouble: () => Promise<string | null>;
  readonly onFlags: (flags: MaintenanceFlags) => void;
  /** The catalog shows a stop reservation for this node, which is still running. */
  readonly onOwnReservation: () => void;
  /** Called after each read of the catalog by the loop. */
  readonly onRound: () => void;
  readonly onFailure: (error: unknown) => void;
}

export interface MaintenanceState {
  start(): void;
  stop(): Promise<void>;
  /** Entries were applied here. */
  trigger(): void;
  /** Reads the catalog now. */
  read(): Promise<OperationRecords>;
  isDraining(peer: PeerId): boolean;
  /** The pause in force now, or null. */
  pause(): Pause | null;
  /** Whether a member holds the stop reservation. */
  isStopReserved(): boolean;
}

const periodMs: Ms = 1000;

export function createMaintenanceState(deps: MaintenanceStateDeps): MaintenanceState {
  let records: OperationRecords = { drains: [], pause: null, stopping: null };
  let lastFlags = '';
  /** When this node learned of the stop reservation. */
  let reservedMs: Ms = 0;

  const isDraining = (peer: PeerId): boolean => records.drains.some((one) => one.peer === peer);
  const pause = (): Pause | null => {
    const { pause: found } = records;
    return found === null || isOver(found.expiresAtMs, deps.wallMs()) ? null : found;
  };

  async function read(): Promise<OperationRecords> {
    const before = records.stopping?.version;
    records = await deps.query('operations', {});
    if (records.stopping?.version !== before) reservedMs = performance.now();
    return records;
  }

  async function round(): Promise<Ms> {
    const begunMs = performance.now();
    await read();
    if (records.stopping?.peer === deps.self) deps.onOwnReservation();
    const trouble = await deps.trouble();
    const flags = { draining: isDraining(deps.self), paused: pause() !== null, trouble };
    const text = JSON.stringify(flags);
    if (text !== lastFlags) {
      lastFlags = text;
      deps.onFlags(flags);
    }
    deps.onRound();
    return performance.now() - begunMs;
  }

  const rounds = createReconcileLoop({
    name: 'read-drains-and-pause',
    periodMs,
    gatherMs: 5,
    apartMs: 50,
    run: round,
    onFailure: deps.onFailure,
  });
  return {
    start: rounds.start,
    stop: rounds.stop,
    trigger: rounds.trigger,
    read,
    isDraining,
    pause,
    isStopReserved: () => performance.now() - reservedMs < (records.stopping?.forMs ?? 0),
  };
}
