/** Holds the locally stored blocks of a DAG that may be incomplete. */
import type { CID } from 'multiformats/cid';
import { AgentError, isExhaustion, systemCode } from '#base/error.ts';
import { blockKey, rawCode } from '../ipld/cid-text.ts';
import { linksOf } from '../ipld/dag.ts';
import { createDagWalk } from '../ipld/dag-walk.ts';
import type { BlockLinks } from '../stores/block-links.ts';
import type { BlockStore } from '../stores/block-store.ts';

/** The errors of a block that is gone or invalid, and of a DAG that no pin can have. */
const deadEnds = new Set(['not-found', 'bad-request', 'too-large']);

/** An error of the system means that the block is unreadable, unless it concerns the process. */
const isDeadEnd = (thrown: unknown): boolean =>
  thrown instanceof AgentError
    ? deadEnds.has(thrown.code)
    : systemCode(thrown) !== '' && !isExhaustion(thrown);

export interface HoldPartDeps {
  readonly store: Pick<BlockStore, 'has' | 'get' | 'hold'>;
  readonly links: Pick<BlockLinks, 'find' | 'findWhole' | 'isWhole'>;
}

/** Stops at whole nodes, since a pin needs those. */
export async function holdPart(
  { store, links }: HoldPartDeps,
  root: CID,
  gcLease: number,
  signal?: AbortSignal,
): Promise<void> {
  const walk = createDagWalk(root);
  for await (const { cid } of walk.steps(signal)) {
    const key = blockKey(cid);
    if (!store.has(key)) continue;
    const node = links.find(cid, key);
    if (node !== null && links.isWhole(node)) continue;
    store.hold(gcLease, key);
    try {
      const below = cid.code === rawCode ? [] : linksOf(cid, await store.get(key));
      const whole = links.findWhole(below);
      walk.descend(below.filter((link) => !whole.has(link)));
    } catch (thrown) {
      // After any other error the blocks below are still needed, and would not be held.
      if (!isDeadEnd(thrown)) throw thrown;
      if (systemCode(thrown) === 'too-large') return;
    }
  }
}
