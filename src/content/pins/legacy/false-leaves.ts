/**
 * Mends the links that release 0.4.0 left out when it converted block lists. It took a block for a
 * leaf if it was as large as its parent said its whole subtree was, like a folder of empty files.
 * A collection could then delete what lies below it.
 */
import { AgentError } from '../../../base/error.ts';
import { blockKey, cidOfKey } from '../../formats/cid-text.ts';
import { linksOf } from '../../formats/dag.ts';
import { createPace } from '../../formats/pace.ts';
import type { BlockLinks } from '../../stores/block-links.ts';
import type { ContentDb } from '../../stores/content-db.ts';
import type { RecordedLeaf } from '../../stores/legacy/pin-lists.ts';
import { codecOfNode, doubtedStamp } from '../../stores/stored-states.ts';
import { type DagTrace, traceDag } from '../dag-trace.ts';
import { pinStatusOf } from '../pin-table.ts';
import type { VerifiedBlocks, VerifiedBlocksDeps } from '../verified-blocks.ts';

export interface FalseLeavesDeps extends VerifiedBlocksDeps {
  readonly db: Pick<ContentDb, 'together'>;
  readonly links: BlockLinks;
  readonly verifiedBlocks: VerifiedBlocks;
  readonly newGcLease: () => number;
  readonly signal: AbortSignal;
}

/** These errors concern the DAG. Any other says nothing about its links. */
const defectCodes = new Set(['not-found', 'bad-request', 'too-large']);

export const isDagDefect = (thrown: unknown): boolean =>
  thrown instanceof AgentError && defectCodes.has(thrown.code);

/** Records the links of the leaf, if its block has any. Throws `not-found` for a missing child. */
async function addLinks(deps: FalseLeavesDeps, leaf: RecordedLeaf, gcLease: number): Promise<void> {
  const { links, signal } = deps;
  // A failed read has requeued the block's pins, and their fetch records its links.
  const bytes = await deps.verifiedBlocks.read(leaf.key);
  if (bytes === null) return;
  const cid = cidOfKey(leaf.key, codecOfNode(leaf.id));
  const traces: DagTrace[] = [];
  for (const { cid: child } of linksOf(cid, bytes)) {
    // Nothing has hashed these blocks, and a trace hashes what lies below a skipped node.
    const node = links.find(child, blockKey(child));
    const skipped = new Set(node === null ? [] : [node.id]);
    traces.push(await traceDag(deps, child, { gcLease, skipped, signal }));
  }
  // The last pin above the leaf may have been removed meanwhile.
  if (traces.length === 0 || !links.find(cid, leaf.key)?.weight) return;
  deps.db.together(() => {
    for (const { id, children } of traces.flatMap(({ nodes }) => nodes))
      links.add(id, children, links.floor());
    // A stamp never falls, so the leaf keeps its own.
    links.add(leaf.id, [...new Set(traces.map(({ rootId }) => rootId))], doubtedStamp);
  });
}

async function mend(deps: FalseLeavesDeps, leaf: RecordedLeaf): Promise<void> {
  const gcLease = deps.newGcLease();
  try {
    await addLinks(deps, leaf, gcLease);
  } catch (thrown) {
    if (!isDagDefect(thrown)) throw thrown;
    const why = `a block below ${leaf.key} was lost in the upgrade to release 0.4.0`;
    const queued = deps.table.requeueUsers(leaf.key, Date.now(), `damaged: ${why}`);
    for (const row of queued) deps.onLost(pinStatusOf(row));
    if (queued.length > 0) deps.onDamage?.(why);
  } finally {
    deps.store.endGcLease(gcLease);
  }
}

/** Reads each recorded leaf whose codec allows links. */
export async function mendFalseLeaves(deps: FalseLeavesDeps): Promise<void> {
  const pace = createPace(deps.signal);
  for (let after: number | null = 0; after !== null; await pace()) {
    const { leaves, next } = deps.table.lists.leavesAfter(after);
    for (const leaf of leaves) {
      await mend(deps, leaf);
      await pace();
    }
    after = next;
  }
}
