/**
 * Backs up the cluster from a running node: one consistent state of the catalog, with its
 * configuration, cluster id and epoch. If a leader was reachable, the backup contains every write
 * acknowledged before it. Its header records whether that was so.
 */

import { createReadStream } from 'node:fs';
import { rm } from 'node:fs/promises';
import type { Ms } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import { timeText } from '#base/system/time-text.ts';
import { version } from '#base/system/version.ts';
import { type BackupHeader, encodeBackup } from '#cluster/log/backup-file.ts';
import type { Node } from '#cluster/node/node.ts';
import type { NodeContent } from '#content/api.ts';

const readTimeoutMs: Ms = 3000;
/** The log may be compacted past the snapshot while it is written. Then the snapshot is retried. */
const triesMax = 3;

export interface BackupDeps {
  /** Throws `unavailable` before the agent has joined. */
  readonly content: () => Pick<NodeContent, 'ready' | 'engine'>;
  readonly node: () => Pick<Node, 'replica' | 'stores' | 'member' | 'certificate'>;
  /** Takes in the pins that were added through ipfs-cluster. Returns why it could not, or null. */
  readonly catchUpPinset: () => Promise<string | null>;
  readonly clock: Clock;
  readonly onFailure: (text: string, error: unknown) => void;
}

/** Waits for a linearizable read. Returns false if no leader could be asked. */
async function caughtUp(deps: BackupDeps): Promise<boolean> {
  try {
    await deps.node().replica.read(readTimeoutMs);
    return true;
  } catch (thrown) {
    const { code } = asAgentError(thrown);
    if (!['not-leader', 'no-quorum', 'timeout'].includes(code))
      deps.onFailure('the leader could not be asked before a backup', thrown);
    return false;
  }
}

async function snapshotOf(node: Pick<Node, 'stores' | 'replica'>, withPins: boolean) {
  for (let tries = 1; ; tries++) {
    const snapshot = await node.stores.catalog.snapshot({ withPins });
    const meta = node.replica.snapshotMeta(snapshot.index);
    if (meta !== null) return { ...snapshot, meta };
    await rm(snapshot.path, { force: true });
    if (tries === triesMax)
      throw new AgentError('unavailable', 'the log moved on while the catalog was written');
  }
}

export async function openBackup(
  deps: BackupDeps,
  withBlocks: boolean,
): Promise<AsyncIterable<Uint8Array>> {
  const node = deps.node();
  const hasLeader = await caughtUp(deps);
  const pinsetLack = hasLeader ? await deps.catchUpPinset() : null;
  const linearizable = hasLeader && (await caughtUp(deps));
  const content = withBlocks ? deps.content() : null;
  await content?.ready();
  const { path, meta, pins } = await snapshotOf(node, withBlocks);
  const { name, peerId } = node.certificate();
  const header: BackupHeader = {
    format: 'bellwether-backup',
    version: 1,
    createdAt: timeText(deps.clock.wallMs()),
    software: version,
    clusterId: node.member.clusterId,
    epoch: node.member.epoch,
    epochNumber: node.member.epochNumber,
    parentEpoch: node.member.parentEpoch,
    meta,
    node: { name, peerId },
    linearizable,
    ...(pinsetLack !== null && { pinsetLack }),
    withBlocks,
  };
  async function* whole(): AsyncGenerator<Uint8Array> {
    try {
      const blocks = content?.engine.exportCar(pins) ?? null;
      yield* encodeBackup({ header, catalog: createReadStream(path), blocks });
    } finally {
      await rm(path, { force: true });
    }
  }
  const bytes = whole();
  const close = async (): Promise<IteratorResult<Uint8Array>> => {
    await bytes.return(undefined);
    // The client may be gone before the first byte, and an unstarted generator runs no `finally`.
    await rm(path, { force: true });
    return { done: true, value: undefined };
  };
  return { [Symbol.asyncIterator]: () => ({ next: () => bytes.next(), return: close }) };
}
