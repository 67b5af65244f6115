/**
 * Walks the DAGs of a snapshot's pins, and writes the blocks that the target lacks, children before
 * their parents. It stops at every node that the target has whole. Blocks are asked for in batches,
 * which may span many pins.
 */
import { setTimeout as wait } from 'node:timers/promises';
import type { CidText } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { swept } from '#base/system/buffer-sweeper.ts';
import type { WantedBlock } from '#content/api.ts';
import { carSections } from '#content/ipld/car-sections.ts';
import { blockKey, cidText, matchesKey, wantedCid } from '#content/ipld/cid-text.ts';
import { linksOf } from '#content/ipld/dag.ts';
import {
  cidOfWalkKey,
  type DagLink,
  keyOfLink,
  type WalkKey,
  walkKey,
} from '#content/ipld/dag-walk.ts';
import { createPace } from '#content/ipld/pace.ts';
import { blockBytesMax } from '#content/stores/block-source.ts';
import { blockKinds } from './pack-index.ts';
import type { PackWriter, SubtreeLocation } from './pack-writer.ts';
import { withRetries } from './retry.ts';

const batchLimits = { blocks: 2000, bytes: 128 * 1024 * 1024 };
/** The size that a batch assumes for a DAG of unknown size. */
const unknownBytes = 1024 * 1024;
/** Beyond this, a node that waits for its children is read again when they are done. */
const waitingBytesMax = 32 * 1024 * 1024;
/** Each missing block takes the agent a while, so a pin that has lost this many is given up. */
const missesMax = 100;

export interface Root {
  readonly cid: CidText;
  readonly bytes: number | null;
}

export interface SendDeps {
  /** A CAR with these blocks in order, without those that no node has. */
  readonly readBlocks: (wanted: readonly WantedBlock[]) => AsyncIterable<Uint8Array>;
  /** Whether a failure of `readBlocks` is worth a retry. */
  readonly isTransient: (thrown: unknown) => boolean;
  readonly writer: Pick<PackWriter, 'wholeAt' | 'add'>;
  /** Counts the bytes that are read or skipped. */
  readonly onProgress: (bytes: number) => void;
}

interface Pin {
  readonly cid: CidText;
  misses: number;
}

/**
 * Why a DAG is incomplete. `missing`: the agent was asked for one of its blocks in vain. `unread`:
 * some were only given up with a broken pin, so another pin may still have them all.
 */
type Gap = 'missing' | 'unread';

/** A block that the target lacks, until it is written or given up. */
interface Node {
  readonly key: WalkKey;
  /** The first pin that led to it. */
  readonly pin: Pin;
  readonly claimedBytes: number | null;
  /** null stands for a pin that has this node as its root. */
  readonly parents: (Node | null)[];
  /** Where its children are, once for each pack and kind; null until its links are known. */
  below: Map<string, SubtreeLocation> | null;
  /** The children that are not done. */
  waitingFor: number;
  gap: Gap | null;
  bytes: Uint8Array | null;
}

function noteChild(parent: Node, child: SubtreeLocation | Gap): void {
  if (typeof child !== 'string') parent.below?.set(`${child.kind}${child.pack}`, child);
  else if (parent.gap !== 'missing') parent.gap = child;
}

/** null for a block that does not fit its codec. No node can have a whole copy of its pin. */
function linksIn({ key }: Node, bytes: Uint8Array): DagLink[] | null {
  try {
    return linksOf(cidOfWalkKey(key), bytes);
  } catch (thrown) {
    if (thrown instanceof AgentError) return null;
    throw thrown;
  }
}

/** Resolves with the roots of which a block is missing. The writer is not flushed. */
export async function sendDags(deps: SendDeps, roots: AsyncIterable<Root>): Promise<CidText[]> {
  const { writer, onProgress } = deps;
  const rootsLeft = roots[Symbol.asyncIterator]();
  const open = new Map<WalkKey, Node>();
  /** The nodes to read. The next is the last. */
  const stack: Node[] = [];
  const incomplete = new Set<WalkKey>();
  const missing: CidText[] = [];
  /** The pins that have waited for unread nodes. Each is walked again, with its own misses. */
  const again: Root[] = [];
  const pace = createPace();
  let waitingBytes = 0;

  /** Returns where the DAG is, or `open` if the parent has to wait. */
  function visit(
    key: WalkKey,
    claimedBytes: number | null,
    parent: Node | null,
    pin: Pin,
  ): SubtreeLocation | 'missing' | 'open' {
    const known = open.get(key);
    const location = known ? null : writer.wholeAt(key);
    if (known || location || incomplete.has(key)) {
      onProgress(claimedBytes ?? 0);
      known?.parents.push(parent);
      return known ? 'open' : (location ?? 'missing');
    }
    const node = {
      key,
      pin,
      claimedBytes,
      parents: [parent],
      below: null,
      waitingFor: 0,
      gap: null,
      bytes: null,
    };
    open.set(key, node);
    stack.push(node);
    return 'open';
  }

  async function write(node: Node, bytes: Uint8Array): Promise<SubtreeLocation | Gap> {
    const { key, gap, below } = node;
    const isPartial = gap !== null;
    const kind = blockKinds[isPartial ? 'partial' : below === null ? 'leaf' : 'whole'];
    const location = await writer.add({
      key,
      bytes,
      kind,
      below: isPartial ? [] : (below?.values() ?? []),
    });
    return gap ?? location;
  }

  /** Writes the node, or gives it up. It writes the parents that are then done too. */
  async function finish(first: Node, answer: Uint8Array | Gap): Promise<void> {
    const done: [Node, Uint8Array | Gap][] = [[first, answer]];
    for (const [node, bytes] of done) {
      const location = typeof bytes === 'string' ? bytes : await write(node, bytes);
      open.delete(node.key);
      if (location === 'missing') incomplete.add(node.key);
      for (const parent of node.parents) {
        if (parent === null) {
          const cid = cidText(cidOfWalkKey(node.key));
          if (location === 'missing') missing.push(cid);
          if (location === 'unread') again.push({ cid, bytes: node.claimedBytes });
          continue;
        }
        noteChild(parent, location);
        parent.waitingFor -= 1;
        if (parent.waitingFor > 0) continue;
        waitingBytes -= parent.bytes?.length ?? 0;
        if (parent.bytes === null) stack.push(parent);
        else done.push([parent, parent.bytes]);
      }
    }
  }

  async function take(node: Node, bytes: Uint8Array): Promise<void> {
    if (node.below !== null) return finish(node, bytes);
    onProgress(bytes.length);
    const links = linksIn(node, bytes);
    if (links === null) return finish(node, 'missing');
    if (links.length > 0) node.below = new Map();
    for (const link of links.reverse()) {
      const child = visit(keyOfLink(link), link.bytes, node, node.pin);
      if (child === 'open') node.waitingFor += 1;
      else noteChild(node, child);
    }
    if (node.waitingFor === 0) return finish(node, bytes);
    if (waitingBytes + bytes.length > waitingBytesMax) return;
    // A view would keep the whole buffer of the response.
    node.bytes = new Uint8Array(bytes);
    waitingBytes += bytes.length;
  }

  /** The next node to read, from the next pins if need be. */
  async function nextNode(): Promise<Node | undefined> {
    while (stack.length === 0) {
      await pace();
      const root: Root | undefined = again.pop() ?? (await rootsLeft.next()).value;
      if (root === undefined) break;
      const cid = wantedCid(root.cid);
      const found = cid && visit(walkKey(cid), root.bytes, null, { cid: root.cid, misses: 0 });
      if (found === 'missing') missing.push(root.cid);
    }
    return stack.pop();
  }

  async function nextBatch(): Promise<Node[]> {
    const batch: Node[] = [];
    for (let bytes = 0; batch.length < batchLimits.blocks && bytes < batchLimits.bytes;) {
      const node = await nextNode();
      if (node === undefined) break;
      if (node.pin.misses >= missesMax) await finish(node, node.gap ?? 'unread');
      else {
        batch.push(node);
        bytes += node.claimedBytes ?? unknownBytes;
      }
    }
    return batch;
  }

  async function* answersTo(batch: readonly Node[]): AsyncGenerator<[Node, Uint8Array | null]> {
    const wanted = batch.map(({ key, pin, claimedBytes }) => ({
      cid: cidText(cidOfWalkKey(key)),
      root: pin.cid,
      bytes: Math.min(claimedBytes ?? unknownBytes, blockBytesMax),
    }));
    const tooLarge = (length: number): AgentError =>
      new AgentError('too-large', `a block has ${length} bytes; a backup takes ${blockBytesMax}`);
    const left = batch.toReversed();
    for await (const section of carSections(
      swept(deps.readBlocks(wanted)),
      blockBytesMax,
      tooLarge,
    )) {
      if ('roots' in section) continue;
      const { cid, bytes } = section;
      if (!(await matchesKey(blockKey(cid), bytes)))
        throw new AgentError('damaged', `block ${cid} from the agent does not match its hash`);
      const key = walkKey(cid);
      for (let node = left.pop(); node !== undefined; node = left.pop()) {
        yield [node, node.key === key ? bytes : null];
        if (node.key === key) break;
      }
    }
    for (const node of left.reverse()) yield [node, null];
  }

  /** A response that breaks off is asked for again from where it ended. */
  async function* readBatch(batch: readonly Node[]): AsyncGenerator<[Node, Uint8Array | null]> {
    let answered = 0;
    const rest = () => (answered < batch.length ? answersTo(batch.slice(answered)) : []);
    for await (const answer of withRetries(rest, { shouldRetry: deps.isTransient, pause: wait })) {
      answered += 1;
      yield answer;
    }
  }

  try {
    for (let batch = await nextBatch(); batch.length > 0; batch = await nextBatch())
      for await (const [node, bytes] of readBatch(batch)) {
        if (bytes === null) node.pin.misses += 1;
        await (bytes === null ? finish(node, 'missing') : take(node, bytes));
      }
  } finally {
    await rootsLeft.return?.();
  }
  return missing;
}
