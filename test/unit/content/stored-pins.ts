/** Completes pins whose blocks a test has put into a store. */
import type { CID } from 'multiformats/cid';
import { present } from '#base/assert.ts';
import { type TraceDeps, traceDag } from '#content/copies/dag-trace.ts';
import { createPinTable, type PinTable } from '#content/copies/pin-table.ts';
import { rawCode } from '#content/ipld/cid-text.ts';
import { type BlockLinks, createBlockLinks } from '#content/stores/block-links.ts';
import type { ContentDb } from '#content/stores/content-db.ts';

export function tablesOf(db: ContentDb) {
  const links = createBlockLinks(db);
  return { links, table: createPinTable(db, links) };
}

/** The key need not be a hash. */
export async function completeBlock(
  { links, table }: { links: BlockLinks; table: PinTable },
  id: number,
  key: string,
) {
  const root = { code: rawCode } as CID;
  const { id: rootId, bytes } = present(links.find(root, key), 'the block');
  const nodes = [{ id: rootId, key, children: [] }];
  return table.complete(
    id,
    { root, rootId, nodes, whole: [], broken: [], count: { blocks: 1, bytes } },
    0,
  );
}

export const completeDag = async (deps: TraceDeps & { table: PinTable }, id: number, root: CID) =>
  deps.table.complete(id, await traceDag(deps, root, { gcLease: id }), 1);
