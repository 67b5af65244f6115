/**
 * The fast way into kubo: kubo pins the DAG itself, with blocks from its repo and its peers. It
 * does not hash what it had before, so the agent then reads and hashes every block, and enters it
 * in its table.
 *
 * If kubo gets no further, a block is corrupt or the counts of blocks differ, the agent fetches the
 * DAG as usual.
 */
import type { CID } from 'multiformats/cid';
import type { Ms } from '../../../base/brand.ts';
import { AgentError } from '../../../base/error.ts';
import { rootOf } from '../../../daemons/kubo/agent-pins.ts';
import { type BlockKey, blockKey, dagPbCode, matchesKey } from '../../formats/cid-text.ts';
import { linksOf } from '../../formats/dag.ts';
import { createDagWalk, type DagLink } from '../../formats/dag-walk.ts';
import type { KuboApi } from '../../stores/kubo/kubo-api.ts';
import type { PinKeeper } from '../../stores/kubo/pin-keeper.ts';
import type { Pull } from '../dag-fetch.ts';

/** Smaller DAGs gain nothing. */
const bytesMin = 1024 * 1024;
const stallMs: Ms = 2000;
/** After a stall, kubo's peers are probably not the holders. They are not tried for this long. */
const restMs: Ms = 30_000;
const askedMax = 16;

export interface PullDeps {
  readonly kubo: KuboApi;
  readonly keeper: PinKeeper;
  readonly pinName: string;
  readonly bytesFree: () => number;
  /** Enters a block that kubo has in the table. */
  readonly adopt: (holder: number, key: BlockKey, bytes: number) => Promise<void>;
}

export function createKuboPull({ kubo, keeper, pinName, bytesFree, adopt }: PullDeps) {
  /** For each holder, the dag-pb blocks that are known to have no links. */
  const leaves = new Map<number, Set<BlockKey>>();
  let bytesUnderWay = 0;
  let restEndsMs = 0;

  async function inspect({ cid }: DagLink) {
    const bytes = await kubo.block(cid);
    if (bytes === null || !(await matchesKey(blockKey(cid), bytes)))
      throw new AgentError('damaged', `block ${cid} is missing or corrupt in kubo`);
    return { cid, size: bytes.length, links: linksOf(cid, bytes) };
  }

  /** Enters the DAG's blocks and returns their number. */
  async function enter(root: CID, { holder, signal, onProgress }: Parameters<Pull>[1]) {
    const own = new Set<BlockKey>();
    leaves.set(holder, own);
    const walk = createDagWalk(root);
    const nextGroup = (): DagLink[] =>
      Array.from({ length: askedMax }).flatMap(() => walk.next() ?? []);
    for (let group = nextGroup(); group.length > 0; group = nextGroup()) {
      signal.throwIfAborted();
      for (const { cid, size, links } of await Promise.all(group.map(inspect))) {
        await adopt(holder, blockKey(cid), size);
        if (links.length === 0 && cid.code === dagPbCode) own.add(blockKey(cid));
        walk.descend(links);
      }
      onProgress(null);
    }
    return walk.visited.size;
  }

  async function pinAndEnter(root: CID, how: Parameters<Pull>[1]): Promise<boolean> {
    const target = await keeper.target(root);
    if (target === null) return false;
    const visited = await kubo.addPin(target, pinName, {
      stallMs,
      signal: how.signal,
      onProgress: (blocks, bytesDone) => {
        if (bytesDone > how.bytesTotal + bytesMin || bytesFree() === 0)
          throw new AgentError('too-large', `${root} is larger than it claims`);
        how.onProgress({ blocks, bytesDone });
      },
    });
    const wrappers = rootOf(target).equals(target.toV1()) ? 0 : 1;
    return (await enter(root, how)) === visited - wrappers;
  }

  const pull: Pull = async (root, how) => {
    const { bytesTotal, isLocal, holder } = how;
    const link = kubo.link();
    const mayAsk = link.state === 'up' && link.hasPeers && performance.now() >= restEndsMs;
    if (!(isLocal || mayAsk) || bytesTotal < bytesMin) return false;
    if (bytesUnderWay + bytesTotal > bytesFree()) return false;
    bytesUnderWay += bytesTotal;
    // The usual fetch meets any lasting cause of a failure again, and reports it.
    const isWhole = await pinAndEnter(root, how).catch(() => {
      if (!how.signal.aborted) restEndsMs = performance.now() + restMs;
      return false;
    });
    bytesUnderWay -= bytesTotal;
    if (!isWhole) leaves.delete(holder);
    return isWhole;
  };

  return {
    pull,
    isLeaf: (key: BlockKey): boolean => [...leaves.values()].some((own) => own.has(key)),
    forget: (holder: number): void => void leaves.delete(holder),
  };
}
