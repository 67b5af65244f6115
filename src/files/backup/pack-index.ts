/**
 * The index of a pack: where its blocks are, and which other packs its nodes rely on. A `whole`
 * node stands for its subtree for as long as those packs are intact, so a run need not look below
 * it.
 */
import { z } from 'zod';
import type { WalkKey } from '#content/ipld/dag-walk.ts';
import type { Generation, PackId } from './layout.ts';
import { type Repository, readEncryptedJson, writeJson } from './repository.ts';

/** A `partial` node has links, and is a spare, or something below it was missing. */
export const blockKinds = { leaf: 0, whole: 1, partial: 2 } as const;
export type BlockKind = (typeof blockKinds)[keyof typeof blockKinds];

export interface IndexEntry {
  readonly key: WalkKey;
  /** The position of the block's bytes in the decrypted pack. */
  readonly offset: number;
  readonly length: number;
  readonly kind: BlockKind;
}

const packFactsSchema = z.object({
  /** The size of the pack's file. */
  bytes: z.int().min(0),
  /** The other packs that have leaves of its whole nodes, or their spares. */
  leavesIn: z.array(z.string()),
  /** The other packs that have whole nodes below its own. */
  nodesIn: z.array(z.string()),
  /** Whether another pack has its nodes too. Release 0.5 wrote each once. */
  hasSpares: z.boolean().optional(),
});
export interface PackFacts extends z.infer<typeof packFactsSchema> {
  /** Set if its index is lost, and these facts come from the pack itself. */
  readonly isScanned?: true;
}

export interface PackIndex extends PackFacts {
  /** In the order of their offsets. */
  readonly entries: readonly IndexEntry[];
}

const storedSchema = packFactsSchema.extend({
  pack: z.string(),
  /** The CID in base64, and then the fields of an entry. */
  blocks: z.array(z.tuple([z.string(), z.int(), z.int(), z.enum(blockKinds)])),
});

export function writeIndex(
  repository: Repository,
  { paths }: Generation,
  pack: PackId,
  { entries, ...facts }: PackIndex,
): Promise<number> {
  const blocks = entries.map(({ key, offset, length, kind }) => [btoa(key), offset, length, kind]);
  return writeJson(repository, paths.index(pack), { pack, ...facts, blocks });
}

/** Throws `not-found` or `damaged`. */
export async function readIndex(
  repository: Repository,
  { paths }: Generation,
  pack: PackId,
): Promise<PackIndex> {
  const ofPack = storedSchema.extend({ pack: z.literal(pack) });
  const { bytes, leavesIn, nodesIn, hasSpares, blocks } = await readEncryptedJson(
    repository,
    paths.index(pack),
    ofPack,
  );
  const entries = blocks.map(([cid, offset, length, kind]) => ({
    key: atob(cid),
    offset,
    length,
    kind,
  }));
  return { bytes, leavesIn, nodesIn, hasSpares, entries };
}

/** The intact packs whose whole nodes still stand for their subtrees. */
export function completePacksOf(intact: ReadonlyMap<PackId, PackFacts>): Set<PackId> {
  const complete = new Set(intact.keys());
  const dependents = new Map<PackId, PackId[]>();
  const broken: PackId[] = [];
  for (const [id, { leavesIn, nodesIn }] of intact) {
    if (![...leavesIn, ...nodesIn].every((other) => intact.has(other))) broken.push(id);
    for (const other of nodesIn) {
      if (!dependents.has(other)) dependents.set(other, []);
      dependents.get(other)?.push(id);
    }
  }
  for (let id = broken.pop(); id !== undefined; id = broken.pop())
    if (complete.delete(id)) for (const above of dependents.get(id) ?? []) broken.push(above);
  return complete;
}
