/**
 * Takes a backup of a running node as the agent does: the node's applied state after a linearizable
 * read, or its current state if there is no leader.
 */

import type { Committed, Past } from './log-checks.ts';
import type { SimNode } from './sim-node-api.ts';
import { type Snapshot, snapshotOf } from './snapshots.ts';
import type { Backup, World } from './world.ts';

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
  const onAnswer = (): void => {
    const snapshot = node.core() === null ? null : snapshotOf(node);
    done(snapshot && { snapshot, past: pastOf(world, snapshot) });
  };
  world.clients.send(node, { type: 'read' }, { floor: world.log.acknowledged(), done: onAnswer });
}
