/**
 * Takes a backup of a running node as the agent does: the node's applied state after a linearizable
 * read, or its current state if there is no leader.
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

/** `done` gets null if the node exited meanwhile, or its log was compacted past that point. */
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
