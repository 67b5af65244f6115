/**
 * The bounded depth-first walk that visits each block of a DAG once.
 *
 * In a walk, a block's identity is its codec and its multihash. The same bytes may be a raw leaf in
 * one place and a node with links in another, although a store keeps them only once.
 */
import { CID } from 'multiformats/cid';
import { AgentError } from '#base/error.ts';
import { createPace } from './pace.ts';

/** Just below the capacity of a `Set`. */
export const blocksMax = 16_000_000;
/** Limit on links that wait for their turn. It bounds the product of depth and width. */
const pendingMax = 1_000_000;

export interface DagLink {
  readonly cid: CID;
  /** Bytes of everything below, as the parent claims, or null. */
  readonly bytes: number | null;
  /** What `descend` was given with this link. */
  readonly above?: readonly CID[];
}

/** A block's identity in a walk: the bytes of its CIDv1, as a compact string. */
export type WalkKey = string;

export function walkKey(cid: CID): WalkKey {
  const { buffer, byteOffset, length } = cid.toV1().bytes;
  return Buffer.from(buffer, byteOffset, length).toString('latin1');
}

export const cidOfWalkKey = (key: WalkKey): CID => CID.decode(Buffer.from(key, 'latin1'));

/** A link whose CID is decoded only on demand. Of most links of a new version the key is enough. */
export class KeyedLink implements DagLink {
  readonly key: WalkKey;
  readonly bytes: number;
  #cid: CID | undefined;

  constructor(key: WalkKey, bytes: number) {
    this.key = key;
    this.bytes = bytes;
  }

  get cid(): CID {
    this.#cid ??= cidOfWalkKey(this.key);
    return this.#cid;
  }
}

export const keyOfLink = (link: DagLink): WalkKey =>
  link instanceof KeyedLink ? link.key : walkKey(link.cid);

export interface DagWalk {
  /** The next block that has not been visited, or undefined. Throws `too-large`. */
  next(): DagLink | undefined;
  /** Visits these links next, in order. Throws `too-large`. */
  descend(links: readonly DagLink[], above?: readonly CID[]): void;
  hasPending(): boolean;
  /** Up to `count` blocks that come next unless they have links, with their claimed sizes. */
  upcoming(count: number): [WalkKey, number | null][];
  readonly visited: ReadonlySet<WalkKey>;
  /** Repeats `next`, yields to other work in between, and throws once `signal` is aborted. */
  steps(signal?: AbortSignal): AsyncGenerator<DagLink>;
}

export function createDagWalk(root: CID): DagWalk {
  const visited = new Set<WalkKey>();
  // A CID object takes ten times the memory of its key.
  const pending: WalkKey[] = [walkKey(root)];
  const claims: (number | null)[] = [null];
  const parents: DagLink['above'][] = [undefined];

  function next(): DagLink | undefined {
    for (let key = pending.pop(); key !== undefined; key = pending.pop()) {
      const bytes = claims.pop() ?? null;
      const above = parents.pop();
      if (visited.has(key)) continue;
      if (visited.size >= blocksMax)
        throw new AgentError('too-large', `${root} has more than ${blocksMax} blocks`);
      visited.add(key);
      return { cid: cidOfWalkKey(key), bytes, ...(above && { above }) };
    }
    return undefined;
  }

  function descend(links: readonly DagLink[], above?: readonly CID[]): void {
    const distinct = new Map(links.map((link) => [keyOfLink(link), link.bytes]));
    for (const [key, bytes] of [...distinct].reverse()) {
      if (visited.has(key)) continue;
      pending.push(key);
      claims.push(bytes);
      parents.push(above);
    }
    if (pending.length <= pendingMax) return;
    const why = `the blocks on one of its paths have more than ${pendingMax} links`;
    throw new AgentError('too-large', `${root} is too deep and wide: ${why}`);
  }

  async function* steps(signal?: AbortSignal): AsyncGenerator<DagLink> {
    const pace = createPace(signal);
    for (let link = next(); link !== undefined; link = next()) {
      await pace();
      yield link;
    }
  }

  function upcoming(count: number): [WalkKey, number | null][] {
    const sizes = claims.slice(-count);
    const links = pending
      .slice(-count)
      .map((key, at): [WalkKey, number | null] => [key, sizes[at] ?? null]);
    return links.filter(([key]) => !visited.has(key)).reverse();
  }

  return { next, descend, upcoming, hasPending: () => pending.length > 0, visited, steps };
}
