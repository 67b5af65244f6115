import * as dagPb from '@ipld/dag-pb';
import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { expect, test, vi } from 'vitest';
import { createPrng } from '#base/prng.ts';
import type { TreeChange } from '#base/wire/files/edit-message.ts';
import { resolvePath } from '#content/ipld/resolve-path.ts';
import { differences } from '#content/ipld/tree-diff.ts';
import { applyChanges } from '#content/ipld/tree-edit/changes.ts';
import { type Draft, newFolder, writeDraft } from '#content/ipld/tree-edit/draft.ts';
import { createFolderBlocks } from '#content/ipld/tree-edit/folder-blocks.ts';
import { importFolderNode } from '#content/ipld/unixfs-import.ts';

const file = CID.createV1(0x55, await sha256.digest(Buffer.from('a')));
const other = CID.createV1(0x55, await sha256.digest(Buffer.from('b')));
const put = (path: string, cid: CID = file): TreeChange => ({
  type: 'put',
  path,
  cid: `${cid}`,
  size: 1,
});

/** The CID that an import gives these paths. One that ends in a slash is a folder. */
async function importedCid(paths: Iterable<string>): Promise<string> {
  async function folderOf(below: string[]) {
    const children = new Map();
    for (const [name, group] of Map.groupBy(below, (path) => path.split('/')[0] ?? '')) {
      const inner = group.map((path) => path.slice(name.length + 1)).filter(Boolean);
      children.set(name, group[0] === name ? { cid: file, size: 1n } : await folderOf(inner));
    }
    return importFolderNode(async () => undefined, children);
  }
  return `${(await folderOf([...paths])).cid}`;
}

function createTree(stored = new Map<string, Uint8Array>(), first: Draft = newFolder) {
  let root = first;
  return async (...changes: TreeChange[]) => {
    const blocks = createFolderBlocks(async (cid) => stored.get(`${cid}`) ?? expect.unreachable());
    const changed = await applyChanges(blocks, root, changes);
    const linked = await writeDraft(blocks, changed.root);
    root = linked;
    for (const bytes of blocks.written.values())
      stored.set(`${CID.createV1(0x70, await sha256.digest(bytes))}`, bytes);
    return { cid: `${linked.cid}`, hasLoss: changed.hasLoss, written: blocks.written.size };
  };
}

const start = [put('a'), put('d/b'), put('d/e/c')];

test.each<[TreeChange, string[], boolean]>([
  [put('x/y/\ufeffü'), ['a', 'd/b', 'd/e/c', 'x/y/\ufeffü'], false],
  [{ type: 'mkdir', path: 'd/f/g' }, ['a', 'd/b', 'd/e/c', 'd/f/g/'], false],
  [{ type: 'remove', path: 'd/e/c' }, ['a', 'd/b', 'd/e/'], true],
  [{ type: 'remove', path: 'd', recursive: true }, ['a'], true],
  [{ type: 'move', from: 'a', to: 'd' }, ['d/a', 'd/b', 'd/e/c'], false],
  [{ type: 'move', from: 'a', to: 'd/b' }, ['d/b', 'd/e/c'], true],
  [{ type: 'move', from: 'd/e', to: '' }, ['a', 'd/b', 'e/c'], false],
  [{ type: 'copy', from: 'd', to: 'n/m' }, ['a', 'd/b', 'd/e/c', 'n/m/b', 'n/m/e/c'], false],
])('%j gives the CID of an import', async (change, paths, hasLoss) => {
  const edit = createTree();
  await edit(...start);
  expect(await edit(change)).toMatchObject({ cid: await importedCid(paths), hasLoss });
});

test.each<[TreeChange, string]>([
  [put('d/../a'), 'holds the name ..'],
  [put('a/b'), "/a is a file, so it can't hold /a/b"],
  [put('d'), "/d is a folder, so a file can't replace it"],
  [{ ...put('x/y'), parents: false } as TreeChange, '/x does not exist'],
  [{ ...put('a'), expectedCid: null } as TreeChange, '/a exists already'],
  [{ ...put('a'), expectedCid: `${other}` } as TreeChange, `/a has changed to ${file}`],
  [{ type: 'remove', path: 'd' }, '/d is a folder; remove it with -r'],
  [{ type: 'remove', path: 'x' }, '/x does not exist'],
  [{ type: 'remove', path: '', recursive: true }, '/ is the name itself'],
  [{ type: 'mkdir', path: 'a' }, '/a is a file'],
  [{ type: 'move', from: 'd', to: 'd/e/f' }, "/d can't be moved into itself"],
  [{ type: 'move', from: 'd/b', to: 'd' }, "/d/b can't be moved onto itself"],
  [{ type: 'move', from: 'd', to: 'a' }, "/a is a file, so a folder can't be put there"],
])('%j is refused, with the changes before it', async (change, why) => {
  const edit = createTree();
  const { cid } = await edit(...start);
  await expect(edit(put('first'), change)).rejects.toThrow(why);
  expect((await edit()).cid).toBe(cid);
});

test('a folder is merged into one that is there', async () => {
  const edit = createTree();
  const upload = await edit(put('e/new'), put('b', other));
  await edit(...start, put('d/b', other), put('d/b'));
  const merged = await edit(put('d', CID.parse(upload.cid)), put('d/b'), put('b'));
  const paths = ['a', 'b', 'e/new', 'd/b', 'd/e/c', 'd/e/new'];
  expect(merged).toMatchObject({ cid: await importedCid(paths), hasLoss: true });
});

test('a folder becomes sharded and flat again at the byte at which an import does', async () => {
  const edit = createTree();
  const prng = createPrng(7);
  const nameOf = (n: number): string => `${n}`.padEnd(250, '-');
  // 885 links of 296 bytes and the folder's data leave 180 bytes of the limit.
  const paths = new Set(Array.from({ length: 885 }, (_, n) => nameOf(n)));
  await edit(...[...paths].map((path) => put(path)));
  const counts = new Set<boolean>();
  for (let length = 133; length < 137; length++) {
    const path = 'x'.repeat(length);
    const added = await edit(put(path));
    expect(added.cid).toBe(await importedCid([...paths, path]));
    counts.add(added.written > 1);
    expect((await edit({ type: 'remove', path })).cid).toBe(await importedCid(paths));
  }
  expect(counts, 'both sides of the limit were met').toEqual(new Set([false, true]));
  for (const [adds, removals] of [
    [1000, 0],
    [1, 1],
    [200, 700],
    [0, 600],
  ] as const) {
    const changes: TreeChange[] = [];
    for (let i = 0; i < removals; i++) {
      const path = prng.pick([...paths]);
      paths.delete(path);
      changes.push({ type: 'remove', path });
    }
    for (let i = 0; i < adds; i++) {
      const path = nameOf(1000 + prng.int(1e9));
      paths.add(path);
      changes.push(put(path));
    }
    const { cid, written } = await edit(...changes);
    expect(cid).toBe(await importedCid(paths));
    if (adds === 1) expect(written, 'only the shards on the way').toBeLessThan(8);
  }
});

/** Enough entries to shard their folder. */
const many = Array.from({ length: 900 }, (_, n) => `${n}`.padEnd(250, '-'));

/** A tree that begins as a flat folder. In a name, `{` and `}` stand for the bytes E4 and E9. */
async function treeWith(entries: [string, CID][]) {
  const Links = entries.map(([Name, Hash]) => ({ Name, Hash, Tsize: 1 }));
  const block = Buffer.from(dagPb.encode({ Data: Uint8Array.of(8, 1), Links }));
  for (const [name] of entries.filter(([one]) => /[{}]/.test(one)))
    block.write(name.replace('{', '\xe4').replace('}', '\xe9'), block.indexOf(name), 'latin1');
  const cid = CID.createV1(0x70, await sha256.digest(block));
  const stored = new Map<string, Uint8Array>([[`${cid}`, block]]);
  const load = async (one: CID) => stored.get(`${one}`) ?? expect.unreachable();
  return { cid, stored, load, edit: createTree(stored, { cid, size: 0 }) };
}

test('names that are not UTF-8 keep their bytes, in a flat folder and in shards', async () => {
  const { cid, stored, edit } = await treeWith([
    ['M{ller.txt', file],
    ['M}ller.txt', other],
    ['M\ufffdller.txt', file],
  ]);
  await edit(put('new'));
  expect((await edit({ type: 'remove', path: 'new' })).cid).toBe(`${cid}`);
  const sharded = await edit(...many.map((path) => put(path)));
  // Another process decodes the shards anew.
  vi.resetModules();
  const fresh = await import('#content/ipld/tree-edit/folder-blocks.ts');
  const blocks = fresh.createFolderBlocks(async (one) => stored.get(`${one}`) ?? expect.fail());
  const removals = many.map((path): TreeChange => ({ type: 'remove', path }));
  const { root } = await applyChanges(blocks, { cid: CID.parse(sharded.cid), size: 0 }, removals);
  expect(`${(await writeDraft(blocks, root)).cid}`).toBe(`${cid}`);
});

test('of two entries with one name, sharding and merging keep the first', async () => {
  const { cid, load, edit } = await treeWith([
    ['twice', file],
    ['twice', other],
  ]);
  const changed = await edit(put('d/x'), put('d', cid), ...many.map((path) => put(path)));
  for (const path of [['twice'], ['d', 'twice']])
    expect(`${await resolvePath(CID.parse(changed.cid), path, load)}`).toBe(`${file}`);
});

test('a sharded folder is searched for the other form of an accent', async () => {
  const { load, edit } = await treeWith([['e\u0301', file]]);
  const { cid } = await edit(...many.map((path) => put(path)));
  expect(`${await resolvePath(CID.parse(cid), ['\u00e9'], load)}`).toBe(`${file}`);
  const exact = resolvePath(CID.parse(cid), ['\u00e9'], load, { isExact: true });
  await expect(exact).rejects.toThrow('does not exist');
  const replaced = await edit(put('\u00e9', other));
  expect(`${await resolvePath(CID.parse(replaced.cid), ['e\u0301'], load)}`).toBe(`${other}`);
});

test('no move, copy or folder makes a path that a listing refuses', async () => {
  const edit = createTree();
  const long = (length: number): string => 'x'.repeat(length).replace(/(.{99}).(?=.)/g, '$1/');
  const { cid } = await edit(put(`a/${long(3000)}`));
  for (const change of [
    { type: 'move', from: 'a', to: long(1096) },
    { type: 'copy', from: 'a', to: long(1096) },
    put(long(1094), CID.parse(cid)),
  ] as const)
    await expect(edit(change)).rejects.toThrow('would have 4097 characters');
  const deeper = edit(put(`b/${long(3000)}`), { type: 'move', from: 'b', to: long(1096) });
  await expect(deeper).rejects.toThrow('would have 4097 characters');
  expect((await edit({ type: 'move', from: 'a', to: long(1095) })).cid).not.toBe(cid);
});

test('copies stop before the name has more entries than a listing takes', async () => {
  const edit = createTree();
  const doubling = (n: number): TreeChange[] =>
    ['a', 'b'].map((to) => ({ type: 'copy', from: `${n}`, to: `${n + 1}/${to}` }));
  const levels = Array.from({ length: 24 }, (_, n) => doubling(n));
  await edit(...many.map((path) => put(`0/${path}`)));
  await expect(edit(...levels.flat())).rejects.toThrow('more than 1000000 files and folders');
  for (const level of levels.slice(0, 9)) await edit(...level);
  await expect(edit(...doubling(9))).rejects.toThrow('more than 1000000 files and folders');
  await edit({ type: 'remove', path: '9', recursive: true }, ...doubling(8));
});

test('a comparison of two versions of a large folder reads only the shards that differ', async () => {
  const numbered = Array.from({ length: 12_000 }, (_, n): [string, CID] => [`${n}`, file]);
  const { load, edit } = await treeWith(numbered.sort(([a], [b]) => (a < b ? -1 : 1)));
  const from = await edit(put('first'));
  const to = await edit(put('7', other), { type: 'remove', path: '8' }, put('new'));
  const loadOld = vi.fn(load);
  const changes = differences(
    { root: CID.parse(from.cid), load: loadOld },
    { root: CID.parse(to.cid), load },
  );
  expect(await Array.fromAsync(changes)).toEqual([
    { path: '7', change: 'changed' },
    { path: '8', change: 'removed' },
    { path: 'new', change: 'added' },
  ]);
  expect(loadOld.mock.calls.length).toBeLessThanOrEqual(7);
});
