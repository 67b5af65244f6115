/** Walks the links below a block as `ipfs refs` does: depth first, each as it is written. */
import { decode as decodePb } from '@ipld/dag-pb';
import type { CID } from 'multiformats/cid';
import { AgentError } from '#base/error.ts';
import type { BlockLoader } from './car-file.ts';
import { asBytes, dagPbCode, rawCode } from './cid-text.ts';
import { writtenLinksOf } from './dag.ts';
import { createPace } from './pace.ts';

/** Limits on what one request keeps in memory: the blocks that it has seen, and waiting links. */
const seenMax = 1_000_000;
const pendingMax = 100_000;

export interface Edge {
  readonly from: CID;
  /** Empty unless the link is in a folder. */
  readonly name: string;
  readonly to: CID;
  /** 1 for a link of the root. */
  readonly depth: number;
}

/** The least depth at which each block was reached. */
export type Seen = Map<string, number>;

/** Unlike a `WalkKey`, it tells the two versions of a CID apart. */
export const seenKey = ({ bytes }: CID): string => Buffer.from(bytes).toString('latin1');

/** Throws `too-large`. */
export function noteSeen(seen: Seen, cid: CID, depth: number): void {
  if (seen.set(seenKey(cid), depth).size > seenMax)
    throw new AgentError('too-large', `the command reaches over ${seenMax} blocks`);
}

export interface Walk {
  readonly load: BlockLoader;
  readonly signal: AbortSignal;
  /** With it, only the first link to each block is yielded. */
  readonly seen?: Seen | undefined;
  readonly depthMax?: number | undefined;
}

async function edgesOf(from: CID, depth: number, load: BlockLoader): Promise<Edge[]> {
  if (asBytes(from).code === rawCode) return [];
  const block = await load(from);
  // This also refuses a malformed block.
  const links = writtenLinksOf(from, block);
  if (from.code !== dagPbCode) return links.map(({ cid }) => ({ from, name: '', to: cid, depth }));
  return decodePb(block).Links.map(({ Name = '', Hash }) => ({
    from,
    name: Name,
    to: Hash,
    depth,
  }));
}

export async function* edgesBelow(root: CID, walk: Walk): AsyncGenerator<Edge> {
  const { load, seen, depthMax } = walk;
  const pace = createPace(walk.signal);
  const pending = depthMax === 0 ? [] : (await edgesOf(root, 1, load)).reverse();
  for (let edge = pending.pop(); edge !== undefined; edge = pending.pop()) {
    await pace();
    const { to, depth } = edge;
    const earlier = seen?.get(seenKey(to));
    // A limit may have cut the walk below a block that is now reached higher up.
    if (earlier !== undefined && (depthMax === undefined || earlier <= depth)) continue;
    if (seen !== undefined) noteSeen(seen, to, depth);
    if (earlier === undefined) yield edge;
    if (depth === depthMax) continue;
    for (const next of (await edgesOf(to, depth + 1, load)).reverse()) pending.push(next);
    if (pending.length > pendingMax)
      throw new AgentError('too-large', `a path below ${root} has over ${pendingMax} links`);
  }
}
