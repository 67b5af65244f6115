/**
 * A simulated node's view of drains and the pause. As in the agent, it comes from the node's
 * applied catalog, with a short delay. The node passes it to its consensus core, merged with any
 * local conditions that a fault injected.
 */
import type { Ms, PeerId } from '../base/brand.ts';
import type { Prng } from '../base/prng.ts';
import type { LocalConditions } from '../consensus/api.ts';
import { goodConditions } from '../consensus/state.ts';
import type { Entry } from '../wire/entry.ts';
import type { EventQueue } from './event-queue.ts';
import type { NodeCatalog } from './node-catalog.ts';

export interface MaintenanceFlags {
  readonly draining: boolean;
  readonly paused: boolean;
  /** When it was last draining; a leadership transfer may still be in progress a little later. */
  readonly drainedMs: Ms;
}

export interface NodeMaintenance {
  view(): MaintenanceFlags;
  /** These conditions, merged with the drain and pause from the catalog. */
  merged(facts: LocalConditions): LocalConditions;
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
  readonly tell: (facts: LocalConditions) => void;
}

const lookMsMax: Ms = 60;
/** An expiry is noticed by looking again. */
const expiryLookMs: Ms = 1000;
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

  function lookIn(ms: Ms): void {
    if (looking) return;
    looking = true;
    const ofLife = life;
    queue.in(ms, () => {
      if (ofLife !== life) return;
      looking = false;
      look();
    });
  }

  function look(): void {
    const { drained, pausedUntilMs } = catalog.maintenance();
    const draining = drained.includes(id);
    const paused = pausedUntilMs !== null && deps.wallMs() < pausedUntilMs;
    const changed = draining !== view.draining || paused !== view.paused;
    const drainedMs = draining || view.draining ? queue.nowMs() : view.drainedMs;
    view = { draining, paused, drainedMs };
    if (changed) deps.tell(merged());
    if (paused && Number.isFinite(pausedUntilMs)) lookIn(expiryLookMs);
  }

  return {
    view: () => view,
    merged: (facts) => {
      own = facts;
      return merged();
    },
    onStart: () => {
      life += 1;
      looking = false;
      own = goodConditions;
      view = nothing;
      lookIn(prng.range(1, lookMsMax));
    },
    onApplied: (entries) => {
      if (entries === null || entries.some(({ index }) => catalog.maintains(index)))
        lookIn(prng.range(5, lookMsMax));
    },
  };
}
