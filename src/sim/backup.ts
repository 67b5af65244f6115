/**
 * A backup as the agent makes one of a running node: what the node has applied, after it asked a
 * leader up to where everything is acknowledged; without a leader, what it has.
 */

import { requestMs } from './client-checks.ts';
import type { Committed, Past } from './log-checks.ts';
import type { SimNode } from './sim-node.ts';
import { type Snapshot, snapshotOf } from './snapshots.ts';
import type { World } from './world.ts';

export interface Backup {
  readonly snapshot: Snapshot;
  /** What a cluster that begins with it must hold: this, and nothing that came later. */
  readonly past: Past;
}

function pastOf(world: World, { meta }: Snapshot): Past {
  const history: readonly Committed[] = world.log.history().slice(0, meta.index);
  return { history: () => history, acknowledged: () => meta.index };
}

/** `done` hears null where the node ended meanwhile, or its log moved on. */
export function takeBackup(
  world: World,
  node: SimNode,
  done: (backup: Backup | null) => void,
): void {
  const floor = world.log.acknowledged();
  const ref = world.clients.open({
    kind: 'read',
    node,
    sentMs: world.queue.nowMs(),
    floor,
    row: null,
    done: () => {
      const snapshot = node.core() === null ? null : snapshotOf(node);
      done(snapshot && { snapshot, past: pastOf(world, snapshot) });
    },
  });
  node.post({ type: 'read', ref, deadlineMs: node.now().monoMs + requestMs });
}
