/**
 * Pins a DAG whose blocks were put into kubo. If a garbage collection has taken one since, kubo
 * searches the network for it without end, even when it is asked to stay offline. A pin that makes
 * no progress is therefore checked for missing blocks. If none is, it only waits for kubo's lock.
 * A pin that fails on a corrupt block gets the same check, because kubo does not name the block.
 */
import type { CID } from 'multiformats/cid';
import type { Ms } from '#base/brand.ts';
import { pause } from '#base/system/deadline.ts';
import { type BlockKey, cidOfKey } from '../../ipld/cid-text.ts';
import type { BlockLinks } from '../../stores/block-links.ts';
import { isUnreadable, type KuboApi } from '../../stores/kubo/kubo-api.ts';
import { collectedError } from '../../stores/kubo/kubo-blocks.ts';
import type { PinKeeper } from '../../stores/kubo/pin-keeper.ts';
import type { NodeFigures } from '../../stores/node-id.ts';
import type { DagTrace } from '../dag-trace.ts';

/** kubo reports its progress twice a second. */
const checkEveryMs: Ms = 1000;
const askedMax = 16;

export interface KeepDeps {
  readonly kubo: KuboApi;
  readonly keeper: PinKeeper;
  readonly links: Pick<BlockLinks, 'below' | 'blockAt'>;
  /** kubo lacks this block, or can't read it. */
  readonly onAbsent: (key: BlockKey) => void;
}

/** The DAG: its new nodes, and the nodes or pins whose blocks the table has linked already. */
type StoredDag = Pick<DagTrace, 'root' | 'nodes'> & {
  readonly whole: readonly Pick<NodeFigures, 'id'>[];
};

/** Yields the keys of the whole DAG in groups, the new ones first. */
async function* keyGroupsOf({ links }: KeepDeps, trace: StoredDag): AsyncGenerator<BlockKey[]> {
  const keys: BlockKey[] = [];
  for (const { key } of trace.nodes) if (keys.push(key) === askedMax) yield keys.splice(0);
  for (const { id } of trace.whole) {
    const block = links.blockAt(id);
    if (block !== undefined && keys.push(block.key) === askedMax) yield keys.splice(0);
  }
  for (const { id } of trace.whole)
    for await (const { key } of links.below(id))
      if (keys.push(key) === askedMax) yield keys.splice(0);
  yield keys;
}

/** `base` is a complete copy that shares blocks with the DAG. */
export async function keepStored(
  deps: KeepDeps,
  trace: StoredDag,
  base: CID | null,
): Promise<void> {
  const ended = new AbortController();
  const { signal } = ended;
  let steps = 0;

  async function assertStored(key: BlockKey): Promise<void> {
    if ((await deps.kubo.blockSize(cidOfKey(key))) !== null) return;
    deps.onAbsent(key);
    throw collectedError(`block ${key}`);
  }

  async function watch(): Promise<void> {
    for (let waitMs = checkEveryMs; !signal.aborted;) {
      const before = steps;
      await pause(waitMs, signal);
      if (steps !== before) continue;
      for await (const keys of keyGroupsOf(deps, trace)) {
        if (steps !== before || signal.aborted) break;
        await Promise.all(keys.map(assertStored));
      }
      waitMs *= 2;
    }
  }

  const onProgress = (): void => {
    steps += 1;
  };
  const keeping = deps.keeper.keep(trace.root.toV1(), { signal, onProgress }, base);
  try {
    await Promise.race([keeping, watch()]).finally(() => ended.abort());
  } catch (thrown) {
    if (isUnreadable(thrown))
      for await (const keys of keyGroupsOf(deps, trace)) await Promise.all(keys.map(assertStored));
    throw thrown;
  }
}
