/** Transfers snapshots between simulated machines. */
import { present } from '#base/assert.ts';
import type { PeerId } from '#base/brand.ts';
import type { Ready, SnapshotMeta } from '#cluster/consensus/api.ts';
import type { EventQueue } from './event-queue.ts';
import type { Network } from './network.ts';
import type { Dump } from './real-catalogs.ts';
import type { SimNode } from './sim-node-api.ts';

/** A catalog state and its position in the log. */
export interface Snapshot {
  readonly meta: SnapshotMeta;
  readonly dump: Dump;
}

export interface Snapshots {
  send(node: SimNode, want: Ready['sendSnapshots'][number]): void;
  /** Returns a snapshot that has arrived. */
  received(ref: string): Snapshot;
}

export interface SnapshotDeps<P> {
  readonly queue: EventQueue;
  readonly network: Pick<Network<P>, 'stream'>;
  readonly nodes: readonly SimNode[];
  readonly slotOf: (peer: PeerId) => number | undefined;
}

/** A snapshot of what the node has applied; null if its log no longer reaches that index. */
export function snapshotOf(node: SimNode): Snapshot | null {
  const dump = node.catalog.dump();
  const meta = node.core()?.snapshotMeta(dump.index) ?? null;
  return meta === null ? null : { meta, dump };
}

export function createSimSnapshots<P>(deps: SnapshotDeps<P>): Snapshots {
  const { queue, nodes } = deps;
  const sent = new Map<string, Snapshot>();

  return {
    send: (node, { to, requestId, atLeast }) => {
      const ended = (ok: boolean): void => node.post({ type: 'snapshot-sent', to, requestId, ok });
      const slot = deps.slotOf(to);
      const snapshot = snapshotOf(node);
      if (slot === undefined || snapshot === null || snapshot.meta.index < atLeast) {
        queue.in(1, () => ended(false));
        return;
      }
      const { meta, dump } = snapshot;
      const ref = `${node.id}-${meta.index}-${sent.size}`;
      deps.network.stream(node.number, slot, dump.bytes, (whole) => {
        if (!whole) {
          ended(false);
          return;
        }
        sent.set(ref, snapshot);
        const receiver = present(nodes[slot], 'a node');
        receiver.post({ type: 'snapshot-received', from: node.id, meta, ref, requestId });
        ended(true);
      });
    },
    received: (ref) => present(sent.get(ref), `snapshot ${ref}`),
  };
}
