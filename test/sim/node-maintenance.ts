/**
 * A simulated node's view of drains and the pause. As in the agent, it comes from the node's
 * applied catalog, with a short delay. The node passes it to its consensus core, merged with any
 * local conditions that a fault injected.
 */
import type { Ms, PeerId } from '#base/brand.ts';
import type { Prng } from '#base/prng.ts';
import type { Entry } from '#base/wire/cluster/entry.ts';
import type { LocalConditions } from '#cluster/consensus/api.ts';
import { goodConditions } from '#cluster/consensus/state.ts';
import type { EventQueue } from './event-queue.ts';
import type { MaintenanceFlags, NodeCatalog } from './sim-node-api.ts';

export interface NodeMaintenance {
  view(): MaintenanceFlags;
  /** These conditions, merged with the drain and pause from the catalog. */
  merged(conditions: LocalConditions): LocalConditions;
  onStart(): void;
  /** Entries were applied; null: a whole snapshot. */
  onApplied(entries: readonly Entry[] | null): void;
}

export interface NodeMaintenanceDeps {
  readonly id: PeerId;
  readonly queue: EventQueue;
  readonly prng: Prng;
  readonly catalog: NodeCatalog;
  readonly wallMs: () => Ms;
  readonly report: (conditions: LocalConditions) => void;
}

const syncMsMax: Ms = 60;
/** An expiry is noticed by looking again. */
const expirySyncMs: Ms = 1000;
const nothing: MaintenanceFlags = {
  draining: false,
  paused: false,
  drainedMs: Number.NEGATIVE_INFINITY,
};

export function createNodeMaintenance(deps: NodeMaintenanceDeps): NodeMaintenance {
  const { id, queue, prng, catalog } = deps;
  let own = goodConditions;
  let view = nothing;
  let life = 0;
  let looking = false;

  const merged = (): LocalConditions => ({
    ...own,
    draining: own.draining || view.draining,
    paused: own.paused || view.paused,
  });

  function syncIn(ms: Ms): void {
    if (looking) return;
    looking = true;
    const ofLife = life;
    queue.in(ms, () => {
      if (ofLife !== life) return;
      looking = false;
      sync();
    });
  }

  function sync(): void {
    const { drained, pausedUntilMs } = catalog.maintenance();
    const draining = drained.includes(id);
    const paused = pausedUntilMs !== null && deps.wallMs() < pausedUntilMs;
    const changed = draining !== view.draining || paused !== view.paused;
    const drainedMs = draining || view.draining ? queue.nowMs() : view.drainedMs;
    view = { draining, paused, drainedMs };
    if (changed) deps.report(merged());
    if (paused && Number.isFinite(pausedUntilMs)) syncIn(expirySyncMs);
  }

  return {
    view: () => view,
    merged: (conditions) => {
      own = conditions;
      return merged();
    },
    onStart: () => {
      life += 1;
      looking = false;
      own = goodConditions;
      view = nothing;
      syncIn(prng.range(1, syncMsMax));
    },
    onApplied: (entries) => {
      if (entries === null || entries.some(({ index }) => catalog.maintains(index)))
        syncIn(prng.range(5, syncMsMax));
    },
  };
}
