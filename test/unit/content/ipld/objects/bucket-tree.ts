/** A bucket's tree in memory, with the real changes and reads. */
import { hash } from 'node:crypto';
import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { expect } from 'vitest';
import type { TreeChange } from '#base/wire/files/edit-message.ts';
import { cidOfWalkKey } from '#content/ipld/dag-walk.ts';
import { createKeptNodes, createNodeReader } from '#content/ipld/folder-nodes.ts';
import { createKeyOrder } from '#content/ipld/objects/key-order.ts';
import { listObjects, type ObjectQuery } from '#content/ipld/objects/list-objects.ts';
import { encodeObjectNode } from '#content/ipld/objects/object-node.ts';
import { objectAt } from '#content/ipld/objects/stored-object.ts';
import { applyChanges } from '#content/ipld/tree-edit/changes.ts';
import { newFolder, writeDraft } from '#content/ipld/tree-edit/draft.ts';
import { createFolderBlocks, type Linked } from '#content/ipld/tree-edit/folder-blocks.ts';
import { pathOfKey } from '#files/buckets/rules.ts';

export const leaf: Linked = {
  cid: CID.createV1(0x55, await sha256.digest(Buffer.from('a'))),
  size: 1,
};

export function createBucketTree(windowMax?: number) {
  const stored = new Map<string, Uint8Array>([[`${leaf.cid}`, Buffer.from('a')]]);
  const load = async (cid: CID) => stored.get(`${cid}`) ?? expect.unreachable(`no block ${cid}`);
  /** The blocks that listings have read. */
  const listed = new Set<string>();
  const source = { load: (cid: CID) => load(cid).finally(() => listed.add(`${cid}`)) };
  const reader = createNodeReader(createKeptNodes(), source, async () => undefined);
  const deps = { order: createKeyOrder(windowMax), reader, source };
  const info = { etag: hash('md5', 'a'), headers: {} };
  const object = encodeObjectNode(leaf, { bytes: 1, modifiedAtMs: 1500, info });
  stored.set(`${object.cid}`, object.block);
  let root: Linked | null = null;
  const cid = (): CID => root?.cid ?? expect.unreachable();

  async function change(...changes: TreeChange[]): Promise<string> {
    const blocks = createFolderBlocks(load);
    root = await writeDraft(blocks, (await applyChanges(blocks, root ?? newFolder, changes)).root);
    for (const [key, bytes] of blocks.written) stored.set(`${cidOfWalkKey(key)}`, bytes);
    return `${root.cid}`;
  }

  return {
    change,
    listed,
    objectCid: `${object.cid}`,
    put: (key: string): TreeChange =>
      key.endsWith('/')
        ? { type: 'mark-folder', path: key.slice(0, -1), mtime: '1' }
        : { type: 'put', path: key, cid: `${object.cid}`, size: object.size, isObject: true },
    remove: (key: string): TreeChange => ({ type: 'delete', ...pathOfKey(key) }),
    find: (key: string) => objectAt(cid(), key, load),
    list: (query: Partial<ObjectQuery> = {}) =>
      listObjects(deps, cid(), { prefix: '', delimiter: '', after: '', limit: 1000, ...query }),
  };
}
