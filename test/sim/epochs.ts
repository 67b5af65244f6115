/**
 * The epochs of a simulated cluster: the first one, messages from a foreign one, and new epochs
 * that start from existing state as in the agent. A forced epoch starts from a stopped node's
 * folder and applies its whole log, committed or not. A restored one starts from a backup.
 */
import { assert } from '#base/assert.ts';
import type { Prng } from '#base/prng.ts';
import { type Message, protocolVersion } from '#base/wire/cluster/consensus-message.ts';
import {
  beginLog,
  type InheritedState,
  inheritedFromBackup,
  inheritedFromLog,
} from '#cluster/consensus/new-log.ts';
import { foreignTerm } from './leadership-checks.ts';
import type { NodeObserver, SimNode } from './sim-node-api.ts';
import type { Snapshot } from './snapshots.ts';

export const firstCluster = 'c'.repeat(32);
export const firstEpoch = 'e'.repeat(32);

export function foreignMessage(prng: Prng): Message {
  const header = { v: protocolVersion, cluster: firstCluster, epoch: 'f'.repeat(32) };
  const term = foreignTerm + prng.int(100);
  const end = { lastIndex: term, lastTerm: term, rank: 3999 };
  if (prng.chance(0.5)) return { type: 'vote', ...header, term, ...end, transfer: null };
  return {
    type: 'heartbeat',
    ...header,
    term,
    round: 1,
    leaseMs: 60_000,
    commit: term,
    direct: true,
    serving: true,
    rttMs: 1,
    rank: 3999,
  };
}

/** Fills the disk and the catalog of `node` from those of `old`, which has ended. */
export function goOnFrom(old: SimNode, node: SimNode, observer: NodeObserver): void {
  assert(old.state() === 'absent', `${old.id} has ended`);
  const stored = old.disk.durable();
  node.catalog.install(old.catalog.dump());
  const missing = stored.entries.filter(({ index }) => index > node.catalog.appliedIndex());
  node.catalog.apply(missing);
  if (missing.length > 0) observer.onApplied(node, missing);
  node.catalog.checkpoint();
  begin(node, inheritedFromLog(stored));
}

/** Fills the disk and the catalog of the first node of a new cluster. */
export function beginFrom({ meta, dump }: Snapshot, node: SimNode): void {
  node.catalog.install(dump);
  begin(node, inheritedFromBackup(meta, node.certificate));
}

/** A log of its own in which nobody else votes yet. */
function begin(node: SimNode, inherited: InheritedState): void {
  const { clusterId, epoch, certificate: voter } = node;
  const { meta, hardState, first } = beginLog(inherited, { clusterId, epoch, voter });
  node.disk.preset({ hardState, snapshot: meta, entries: [first] });
}
