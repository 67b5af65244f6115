/**
 * Reads CAR files (versions 1 and 2) and writes them (version 1). An export writes each block of
 * its DAGs once, for a backup or another engine such as kubo. An import verifies the hash of every
 * block and pins a root only if all of its blocks arrived.
 */

import { encode } from '@ipld/dag-cbor';
import { varint } from 'multiformats';
import type { CID } from 'multiformats/cid';
import type { CidText } from '#base/brand.ts';
import { AgentError, errorText } from '#base/error.ts';
import { carSections } from './car-sections.ts';
import {
  type BlockKey,
  blockKey,
  cidText,
  inlineBytes,
  matchesKey,
  rawCode,
  whyUnsupported,
} from './cid-text.ts';
import { linksOf } from './dag.ts';
import { cidOfWalkKey, createDagWalk, type DagLink, type WalkKey, walkKey } from './dag-walk.ts';
import { hashedAhead } from './hash-ahead.ts';
import { createPace } from './pace.ts';
import {
  aheadBlockBytes,
  createReadMemory,
  type ReadMemory,
  type ReadShare,
} from './read-memory.ts';

/** Blocks remembered across roots; beyond them, a shared block may be sent again. */
const sentMax = 1_000_000;
const aheadMax = 12;

/** Loads the blocks of one root, locally or remotely. Throws if a block is unavailable. */
export type BlockLoader = (cid: CID, bytesHint?: number | null) => Promise<Uint8Array>;

export const encodeVarint = (value: number): Uint8Array =>
  varint.encodeTo(value, new Uint8Array(varint.encodingLength(value)));

/** The length of a section, and its first bytes. */
export const sectionHead = (head: Uint8Array, bytesAfter: number): Uint8Array =>
  Buffer.concat([encodeVarint(head.length + bytesAfter), head]);

export const carHeader = (roots: readonly CID[]): Uint8Array =>
  sectionHead(encode({ version: 1, roots }), 0);

/**
 * Yields the blocks below `root` that are not in `sent`, then adds them to `sent`. The root comes
 * last, so an engine that has the root has the whole DAG even if the stream broke.
 */
async function* sectionsOf(
  root: CID,
  load: BlockLoader,
  sent: Set<WalkKey>,
  share: ReadShare,
): AsyncGenerator<Uint8Array> {
  const walk = createDagWalk(root);
  const ahead = new Map<WalkKey, Promise<Uint8Array>>();

  function loadAhead(): void {
    for (const [key, bytesHint] of walk.upcoming(aheadMax)) {
      if (ahead.has(key) || sent.has(key)) continue;
      if (ahead.size >= 2 * aheadMax || !share.resize((ahead.size + 1) * aheadBlockBytes)) return;
      const loading = load(cidOfWalkKey(key), bytesHint);
      loading.catch(() => undefined); // thrown at its turn
      ahead.set(key, loading);
    }
  }

  let rootBytes: Uint8Array | null = null;
  for await (const { cid } of walk.steps()) {
    const key = walkKey(cid);
    if (sent.has(key)) continue;
    const bytes = await (ahead.get(key) ?? load(cid));
    ahead.delete(key);
    walk.descend(linksOf(cid, bytes)); // throws for a block that no reader would accept
    loadAhead();
    if (rootBytes === null) rootBytes = bytes;
    else yield* [sectionHead(cid.bytes, bytes.length), bytes];
  }
  if (rootBytes !== null) yield* [sectionHead(root.bytes, rootBytes.length), rootBytes];
  for (const key of walk.visited) if (sent.size < sentMax) sent.add(key);
}

/**
 * Streams the DAGs of `roots` in order, each block once. An incomplete DAG ends the stream with its
 * error, unless `goesOn` returns true. The stream then continues with the next root.
 */
export async function* carOf(
  roots: readonly CID[],
  loaderOf: (root: CID) => BlockLoader,
  goesOn: () => boolean = () => false,
  memory: ReadMemory = createReadMemory(),
): AsyncGenerator<Uint8Array> {
  yield carHeader(roots);
  const sent = new Set<WalkKey>();
  for (const root of roots) {
    const share = memory.share();
    try {
      yield* sectionsOf(root, loaderOf(root), sent, share);
    } catch (thrown) {
      if (!goesOn()) throw thrown;
    } finally {
      share.close();
    }
  }
}

export interface CarStats {
  /** The roots whose DAG is complete in the CAR. */
  readonly roots: readonly CidText[];
  readonly blocks: number;
  readonly bytes: number;
}

export type KeepBlock = (key: BlockKey, bytes: Uint8Array, cid: CID) => Promise<void>;

export interface Block {
  readonly cid: CID;
  readonly bytes: Uint8Array;
}

/** The bytes of a CAR, or what a CAR would hold. Both are checked alike. */
export type CarInput =
  | AsyncIterable<Uint8Array>
  | { readonly roots: readonly CID[]; readonly blocks: AsyncIterable<Block> };

interface CarRules {
  /** Limit on the header and on each block, checked before they are buffered. */
  readonly sectionBytesMax: number;
  readonly blocksMax: number;
  readonly onRoot: (root: CID) => void;
  readonly onBlock: (cid: CID, links: readonly DagLink[]) => void;
}

type Refuse = (why: string, cause?: unknown) => AgentError;

/** Reads CARs to their ends and passes each verified block to `keep` once. */
export function createCarScan(keep: KeepBlock, rules: CarRules) {
  const { sectionBytesMax, blocksMax } = rules;
  /** The received blocks, each with a codec under which it has no links. */
  const received = new Map<BlockKey, number>();
  const pace = createPace();
  let bytes = 0;

  async function take(
    cid: CID,
    data: Uint8Array,
    refuse: Refuse,
    hasMatched = false,
  ): Promise<void> {
    await pace();
    const key = blockKey(cid);
    const why = whyUnsupported(cid);
    if (why !== null) throw refuse(`block ${cidText(cid)} ${why}`);
    if (!hasMatched && !(await matchesKey(key, data)))
      throw refuse(`block ${cidText(cid)} does not match its hash`);
    const links = linksOf(cid, data);
    rules.onBlock(cid, links);
    // The same bytes may come twice: as a raw block, and under a codec that has links.
    const isKnown = received.has(key);
    if (!isKnown) received.set(key, rawCode);
    if (links.length === 0 && cid.code !== rawCode) received.set(key, cid.code);
    if (isKnown) return;
    if (received.size > blocksMax) throw refuse(`it has more than ${blocksMax} blocks`);
    bytes += data.length;
    await keep(key, data, cid);
  }

  async function read(source: CarInput, refuse: Refuse): Promise<void> {
    const tooLarge = (length: number): AgentError =>
      refuse(
        `it is no CAR file, or has a block over ${sectionBytesMax} bytes: one claims ${length}`,
      );
    try {
      if ('blocks' in source) {
        source.roots.forEach(rules.onRoot);
        for await (const { cid, bytes, hasMatched } of hashedAhead(source.blocks))
          await take(cid, bytes, refuse, hasMatched);
        return;
      }
      for await (const section of carSections(source, sectionBytesMax, tooLarge))
        if ('roots' in section) section.roots.forEach(rules.onRoot);
        else await take(section.cid, section.bytes, refuse);
    } catch (thrown) {
      if (thrown instanceof AgentError) throw thrown;
      throw refuse(errorText(thrown), thrown);
    }
  }

  /** Takes the blocks that identity CIDs among the roots contain. */
  async function takeInline(roots: Iterable<CID>, refuse: Refuse): Promise<void> {
    for (const root of roots) {
      const inline = inlineBytes(root);
      if (inline !== null) await take(root, inline, refuse);
    }
  }

  return { read, takeInline, received, bytes: () => bytes };
}

export interface Supply {
  /** Stores a block that a CAR lacks, or throws. With `whole`, those below it are stored too. */
  block(cid: CID): Promise<'stored' | 'whole'>;
  /** Leaves out links whose DAGs are stored. */
  withoutWhole(links: readonly DagLink[]): readonly DagLink[];
}

/**
 * Returns a block below `root` that was not received, or null. It skips and extends `whole`.
 * `linksIn` gives the links of a received block, or null if they are unknown.
 */
export async function missingBelow(
  root: CID,
  received: ReadonlyMap<BlockKey, number>,
  linksIn: (cid: CID) => Promise<readonly DagLink[] | null>,
  whole: Set<WalkKey>,
  supply?: Supply,
): Promise<BlockKey | null> {
  const walk = createDagWalk(root);
  for await (const { cid } of walk.steps()) {
    const key = blockKey(cid);
    const leafCode = received.get(key);
    if (leafCode === undefined) {
      if (supply === undefined) return key;
      if ((await supply.block(cid)) === 'whole') continue;
    }
    if (cid.code === rawCode || cid.code === leafCode || whole.has(walkKey(cid))) continue;
    const links = await linksIn(cid);
    if (links === null) return key;
    walk.descend(supply?.withoutWhole(links) ?? links);
  }
  for (const key of walk.visited) if (whole.size < sentMax) whole.add(key);
  return null;
}

/** Reads the CAR of a backup, whose DAGs may be incomplete. Throws `damaged` for a wrong block. */
export async function readCar(source: CarInput, keep: KeepBlock): Promise<CarStats> {
  const links = new Map<WalkKey, WalkKey[]>();
  const roots: CID[] = [];
  const scan = createCarScan(keep, {
    sectionBytesMax: Infinity,
    blocksMax: Infinity,
    onRoot: (root) => roots.push(root),
    onBlock: (cid, below) => {
      const keys = below.map((link) => walkKey(link.cid));
      if (keys.length > 0) links.set(walkKey(cid), keys);
    },
  });
  const refuse: Refuse = (why, cause) =>
    new AgentError('damaged', `the blocks (CAR): ${why}`, { cause });
  await scan.read(source, refuse);
  await scan.takeInline(roots, refuse);
  const { received } = scan;
  const linksIn = async (cid: CID): Promise<DagLink[] | null> =>
    links.get(walkKey(cid))?.map((key) => ({ cid: cidOfWalkKey(key), bytes: null })) ?? null;
  const whole = new Set<WalkKey>();
  const complete: CidText[] = [];
  for (const root of roots)
    if ((await missingBelow(root, received, linksIn, whole)) === null) complete.push(cidText(root));
  return { roots: complete, blocks: received.size, bytes: scan.bytes() };
}
