/** What every engine must do with the states of a name that has lost a block. */
import { encode, prepare } from '@ipld/dag-pb';
import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { expect } from 'vitest';
import type { ContentEngine } from '#content/api.ts';
import { dagPbCode, rawCode } from '#content/ipld/cid-text.ts';

async function blockOf(code: number, bytes: Uint8Array) {
  return { cid: `${CID.createV1(code, await sha256.digest(bytes))}`, bytes };
}
type Block = Awaited<ReturnType<typeof blockOf>>;

const fileOf = (text: string) => blockOf(rawCode, Buffer.from(`beside a hole: ${text}`));

function folderOf(...entries: Block[]): Promise<Block> {
  const Links = entries.map(({ cid }) => ({ Hash: CID.parse(cid), Name: cid, Tsize: 1 }));
  return blockOf(dagPbCode, encode(prepare({ Data: Uint8Array.of(8, 1), Links })));
}

interface Disk {
  has(cid: string): boolean;
  remove(cid: string): void;
  /** Runs a collection that the engine does not know of. */
  collect?(): Promise<unknown>;
}

export async function checkHoles(engine: ContentEngine, disk: Disk): Promise<void> {
  const lease = { name: 'harmed', index: 1 };
  const lost = await fileOf('lost');
  const old = await fileOf('old');
  const statusOf = ({ cid }: Block) =>
    expect.poll(async () => (await engine.pinsOf([cid]))[0], { timeout: 30_000 });

  async function store(files: Block[], sent: Block[], holes?: string[]) {
    const inner = await folderOf(...files);
    const root = await folderOf(inner);
    await engine.prepare({ cid: root.cid, blocks: [...sent, inner, root], lease, holes });
    return { inner, root };
  }

  let { root: last } = await store([lost, old], [lost, old]);
  disk.remove(lost.cid);
  await expect(engine.verify(last.cid)).rejects.toMatchObject({ code: 'damaged' });
  const { holes } = await engine.lostPaths(last.cid, 30_000);
  expect(holes).toEqual([lost.cid]);

  const intact = [old];
  for (const text of ['first', 'second']) {
    const file = await fileOf(text);
    intact.push(file);
    const { inner, root } = await store([lost, ...intact], [file], holes);
    await statusOf(root).toMatchObject({ state: 'unavailable', lacksOnlyHoles: true });
    await disk.collect?.();
    await engine.unpin(last.cid);
    await engine.collectGarbage();
    await disk.collect?.();
    expect([...intact, inner, root].filter(({ cid }) => !disk.has(cid))).toEqual([]);
    last = root;
  }

  const { root: lacking } = await store([lost, await fileOf('not listed')], [], holes);
  await statusOf(lacking).toMatchObject({ state: 'unavailable' });
  await statusOf(lacking).not.toHaveProperty('lacksOnlyHoles');
  await engine.unpin(lacking.cid);

  await engine.prepare({ cid: lost.cid, blocks: [lost], lease });
  await statusOf(last).toMatchObject({ state: 'pinned', blocks: 6 });
  expect(await engine.verify(last.cid)).toMatchObject({ blocks: 6 });

  // The second verification begins on a copy whose damage is already known.
  for (const { cid } of [lost, old]) {
    disk.remove(cid);
    await expect(engine.verify(last.cid)).rejects.toMatchObject({ code: 'damaged' });
  }
  expect((await engine.lostPaths(last.cid, 30_000)).holes).toEqual([lost.cid, old.cid].sort());
  expect(intact.filter(({ cid }) => !disk.has(cid))).toEqual([old]);
  for (const { cid } of [last, lost]) await engine.unpin(cid);
  await engine.collectGarbage();
}
