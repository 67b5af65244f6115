/**
 * Checks and reads the DAGs of a target. A reader first learns which blocks are needed, and then
 * reads each pack once from its start to its end.
 */
import { join } from 'node:path';
import type { CID } from 'multiformats/cid';
import { AgentError } from '#base/error.ts';
import type { Block, BlockLoader } from '#content/ipld/car-file.ts';
import { inlineBytes } from '#content/ipld/cid-text.ts';
import { linksOf } from '#content/ipld/dag.ts';
import { cidOfWalkKey, keyOfLink, type WalkKey, walkKey } from '#content/ipld/dag-walk.ts';
import type { History } from './history.ts';
import type { Generation } from './layout.ts';
import { type StoredBlocks, withStoredBlocks } from './stored-blocks.ts';
import { createStoredWalk, type DagState, type StoredWalk } from './stored-walk.ts';
import type { Workspace } from './workspace.ts';

/** Folders that a restore has made around stored content. */
export type RewrittenBlocks = ReadonlyMap<WalkKey, Uint8Array>;

/** The blocks of some roots. It lasts until the next selection is made. */
export interface Selection {
  readonly bytes: number;
  readonly nodeBytes: number;
  /** The generations that it reads from. It takes each block from the newest that has it. */
  readonly generations: ReadonlySet<Generation>;
  /** False once a block has turned out to be lost. */
  isWhole(): boolean;
  /** Each block once, without those that are lost. */
  blocks(onProgress: (bytes: number) => void): AsyncGenerator<Block>;
}

export interface StoredDags extends Pick<StoredBlocks, 'damageCount' | 'blockBytesIn'> {
  /** Based on the damage known so far. The result is valid until `damageCount` changes. */
  statesOf(roots: readonly CID[]): Promise<DagState[]>;
  wasWhole(root: CID): boolean;
  /** Throws `damaged`. */
  readonly load: BlockLoader;
  select(roots: readonly CID[], rewrittenBlocks?: RewrittenBlocks): Promise<Selection>;
}

/** A target that is open for reading. */
export interface Contents extends History {
  readonly dags: StoredDags;
}

/** An identity CID contains its block, so only its links need to be stored. */
function keysOf(root: CID): WalkKey[] {
  const inline = inlineBytes(root);
  return inline === null ? [walkKey(root)] : linksOf(root, inline).map(keyOfLink);
}

async function select(
  stored: StoredBlocks,
  walk: StoredWalk,
  roots: readonly CID[],
  rewrittenBlocks: RewrittenBlocks,
): Promise<Selection> {
  const tops = new Set(roots.flatMap(keysOf));
  const own: Block[] = [];
  for (const key of tops) {
    const bytes = rewrittenBlocks.get(key);
    if (bytes === undefined) continue;
    const cid = cidOfWalkKey(key);
    own.push({ cid, bytes });
    for (const link of linksOf(cid, bytes)) tops.add(keyOfLink(link));
  }
  walk.clear();
  await walk.add([...tops].filter((key) => !rewrittenBlocks.has(key)));
  const packs = walk.packs();
  let isWhole = walk.isWhole();

  async function* blocks(onProgress: (bytes: number) => void): AsyncGenerator<Block> {
    for (const pack of packs)
      for await (const [{ key, length }, bytes] of stored.read(walk.locationsIn(pack))) {
        onProgress(length);
        if (bytes === null) isWhole = false;
        else yield { cid: cidOfWalkKey(key), bytes };
      }
    yield* own;
  }

  const generations = new Set(packs.map(stored.generationOf));
  return { ...walk.sizes(), generations, isWhole: () => isWhole, blocks };
}

function createStoredDags(
  { repository }: History,
  stored: StoredBlocks,
  { survey, selected }: Record<'survey' | 'selected', StoredWalk>,
): StoredDags {
  let surveyedAt = 0;

  async function statesOf(roots: readonly CID[]): Promise<DagState[]> {
    const keys = roots.map(keysOf);
    do {
      if (surveyedAt !== stored.damageCount()) survey.clear();
      surveyedAt = stored.damageCount();
      await survey.add(keys.flat());
    } while (surveyedAt !== stored.damageCount());
    return keys.map((own) => own.map(survey.stateOf).find((one) => one !== 'whole') ?? 'whole');
  }

  return {
    statesOf,
    damageCount: stored.damageCount,
    blockBytesIn: stored.blockBytesIn,
    wasWhole: (root) => stored.wasWhole(walkKey(root)),
    async load(cid) {
      const [found] = await Array.fromAsync(
        stored.read(stored.locationsOf(walkKey(cid)).slice(0, 1)),
      );
      const bytes = inlineBytes(cid) ?? found?.[1];
      if (bytes) return bytes;
      throw new AgentError('damaged', `block ${cid} is lost in ${repository.target.shown}`);
    },
    select: (roots, rewrittenBlocks = new Map()) =>
      select(stored, selected, roots, rewrittenBlocks),
  };
}

/** Unless it `trustsIndexes`, it follows every link to check a DAG. */
export function withContents<T>(
  history: History,
  workspace: Workspace,
  work: (contents: Contents) => Promise<T>,
  { trustsIndexes = true } = {},
): Promise<T> {
  return withStoredBlocks(history, workspace, async (stored) => {
    const skips = trustsIndexes ? stored.isIndexedWhole : undefined;
    const survey = createStoredWalk(stored, join(workspace.folder, 'survey.sqlite'), skips);
    const selected = createStoredWalk(stored, join(workspace.folder, 'selected.sqlite'));
    try {
      return await work({
        ...history,
        dags: createStoredDags(history, stored, { survey, selected }),
      });
    } finally {
      survey.close();
      selected.close();
    }
  });
}
