/**
 * Finds the nodes of a stored DAG that the table does not know as whole, so that its pin can record
 * them. The caller has hashed these blocks, so only those that may have links are read.
 */
import type { CID } from 'multiformats/cid';
import { AgentError } from '#base/error.ts';
import type { BlockCount } from '../api.ts';
import { type BlockKey, blockKey, cidText } from '../ipld/cid-text.ts';
import { linksOf } from '../ipld/dag.ts';
import { blocksMax, type DagLink, keyOfLink, type WalkKey } from '../ipld/dag-walk.ts';
import { createPace } from '../ipld/pace.ts';
import type { BlockLinks } from '../stores/block-links.ts';
import type { BlockStore } from '../stores/block-store.ts';
import type { NodeFigures, NodeId } from '../stores/node-id.ts';
import { blockOf, isLost, kindOfCid, kindOfNode, wholenessOf } from '../stores/stored-states.ts';

export interface NewNode {
  readonly id: NodeId;
  readonly key: BlockKey;
  readonly children: readonly NodeId[];
}

export interface DagTrace {
  readonly root: CID;
  readonly rootId: NodeId;
  /** Each comes after its children. */
  readonly nodes: readonly NewNode[];
  /** The whole nodes at which the trace stopped. */
  readonly whole: readonly NodeFigures[];
  /** The DAG's distinct blocks; null if some lie below those nodes. */
  readonly count: BlockCount | null;
  /** The nodes above the holes. `nodes` leaves them out. */
  readonly broken: readonly NewNode[];
}

export interface TraceDeps {
  readonly links: BlockLinks;
  readonly store: Pick<BlockStore, 'hold' | 'holdNodes'> & { isLeaf?(key: BlockKey): boolean };
  readonly verifiedBlocks: { read(key: BlockKey): Promise<Uint8Array | null> };
}

export interface TraceOptions {
  readonly gcLease: number;
  /**
   * The nodes at which a walk stopped because they were whole. The trace adds its own. If one is no
   * longer whole, everything below it is hashed.
   */
  readonly skipped?: Set<NodeId> | undefined;
  /** Blocks in which the caller has found no links. They are not read again. */
  readonly leaves?: ReadonlySet<WalkKey> | undefined;
  /** Links that are not followed, unless they lead to a whole node. */
  readonly holes?: ReadonlySet<WalkKey> | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** A node whose children are being visited. */
interface Frame {
  readonly id: NodeId;
  readonly key: BlockKey;
  /** The next is the last. */
  readonly waiting: DagLink[];
  /** Some of the children that are whole. They are held. */
  readonly whole: ReadonlyMap<DagLink, NodeFigures>;
  readonly children: Set<NodeId>;
  readonly mustHash: boolean;
}

const noChildren: readonly NodeId[] = [];

export const tooManyBlocks = (root: CID): AgentError =>
  new AgentError('too-large', `${root} has more than ${blocksMax} blocks`);

/** Throws `not-found` if a block is missing or corrupt here. */
export async function traceDag(
  { links, store, verifiedBlocks }: TraceDeps,
  root: CID,
  options: TraceOptions,
): Promise<DagTrace> {
  const { gcLease, skipped } = options;
  const floor = links.floor();
  const pace = createPace(options.signal);
  const nodes: NewNode[] = [];
  const path: Frame[] = [];
  /** The kinds under which each block was met, as bits. */
  const met = new Map<number, number>();
  const whole: NodeFigures[] = [];
  const broken = new Map<NodeId, NewNode>();
  const besideHole = new Set<Frame>();
  let bytes = 0;

  const notHere = (cid: CID): AgentError =>
    new AgentError('not-found', `block ${cidText(cid)} is not here`);

  /** Counts the node. Returns false if it was met before. */
  function meet(node: NodeFigures): boolean {
    const kinds = met.get(blockOf(node.id)) ?? 0;
    const kind = 1 << kindOfNode(node.id);
    if ((kinds & kind) !== 0) return false;
    if (met.size >= blocksMax) throw tooManyBlocks(root);
    met.set(blockOf(node.id), kinds | kind);
    if (kinds === 0) bytes += node.bytes;
    return true;
  }

  function stopAt(node: NodeFigures): void {
    skipped?.add(node.id);
    whole.push(node);
  }

  async function visit(link: DagLink, parent: Frame | null): Promise<NodeId> {
    const node = parent?.whole.get(link) ?? links.find(link.cid, blockKey(link.cid));
    if (node === null || isLost(node)) throw notHere(link.cid);
    if (!meet(node)) return node.id;
    if (wholenessOf(node, floor) === 'whole') {
      // The number of a deleted block is given to another one, and the caller holds the new blocks.
      store.holdNodes(gcLease, [node]);
      stopAt(node);
      return node.id;
    }
    const { cid } = link;
    const key = blockKey(cid);
    const mustHash = parent?.mustHash === true || skipped?.has(node.id) === true;
    if (mustHash) store.hold(gcLease, key);
    const isLeaf =
      kindOfCid(cid) === 0 || options.leaves?.has(keyOfLink(link)) || store.isLeaf?.(key);
    if (isLeaf && !mustHash) {
      nodes.push({ id: node.id, key, children: noChildren });
      return node.id;
    }
    const block = await verifiedBlocks.read(key);
    if (block === null) throw notHere(cid);
    const waiting = linksOf(cid, block).reverse();
    const found = links.findWhole(waiting);
    store.holdNodes(gcLease, found.values());
    path.push({ id: node.id, key, waiting, whole: found, children: new Set(), mustHash });
    return node.id;
  }

  function isHole(link: DagLink): boolean {
    if (!options.holes?.has(keyOfLink(link))) return false;
    const node = links.find(link.cid, blockKey(link.cid));
    return node === null || !links.isWhole(node);
  }

  function finish(frame: Frame): void {
    const node = { id: frame.id, key: frame.key, children: [...frame.children] };
    const isAboveBroken = broken.size > 0 && node.children.some((child) => broken.has(child));
    if (isAboveBroken || besideHole.has(frame)) broken.set(node.id, node);
    else nodes.push(node);
  }

  const rootId = await visit({ cid: root, bytes: null }, null);
  for (let frame = path.at(-1); frame !== undefined; frame = path.at(-1)) {
    const link = frame.waiting.pop();
    const held = link && frame.whole.get(link);
    // A new version of a folder has hundreds of these, and a promise for each doubles its cost.
    if (held !== undefined && !isLost(held) && wholenessOf(held, floor) === 'whole') {
      if (meet(held)) stopAt(held);
      frame.children.add(held.id);
      continue;
    }
    await pace();
    if (link !== undefined) {
      if (isHole(link)) besideHole.add(frame);
      else frame.children.add(await visit(link, frame));
      continue;
    }
    path.pop();
    finish(frame);
  }
  const count = whole.some(({ weight }) => weight > 1) ? null : { blocks: met.size, bytes };
  return { root, rootId, nodes, whole, count, broken: [...broken.values()] };
}

const attemptsMax = 3;

/** Traces the DAG and records it, and does so again if the table has changed in between. */
export async function traceAndRecord<T>(
  deps: TraceDeps,
  root: CID,
  options: TraceOptions,
  record: (trace: DagTrace) => Promise<T>,
): Promise<T> {
  const skipped = options.skipped ?? new Set<NodeId>();
  for (let attempt = 1; ; attempt++) {
    const trace = await traceDag(deps, root, { ...options, skipped });
    options.signal?.throwIfAborted();
    try {
      return await record(trace);
    } catch (thrown) {
      const hasChanged = thrown instanceof AgentError && thrown.code === 'conflict';
      if (!hasChanged || attempt === attemptsMax) throw thrown;
    }
  }
}
