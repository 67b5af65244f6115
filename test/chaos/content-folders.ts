/** The folders of the content profile. They share files, and so blocks, with each other. */
import { createCipheriv } from 'node:crypto';
import { importFile } from 'ipfs-unixfs-importer';
import type { Prng } from '#base/prng.ts';
import { tarOf, wideFiles } from '../e2e/folders.ts';

const sizes = [1, 700, 5000, 40_000, 300_000, 1_200_000];

export interface Folder {
  tar(): Promise<Buffer>;
  /** The same files, and one more in the subfolder that may be sharded. */
  nextVersion(): Folder;
}

/** The root block of a file of several blocks, as the default profile cuts it. */
async function rootBlockOf(content: Buffer): Promise<Buffer> {
  const blocks = new Map<string, Uint8Array>();
  const put = async (cid: never, bytes: unknown) => {
    blocks.set(String(cid), bytes as Uint8Array);
    return cid;
  };
  const { cid } = await importFile({ content }, { put }, { profile: 'unixfs-v1-2025' });
  return Buffer.from(blocks.get(cid.toString()) ?? []);
}

export function createFolders(prng: Prng) {
  const random = (bytes: number): Buffer =>
    createCipheriv('aes-128-ctr', prng.hex(8), Buffer.alloc(16)).update(Buffer.alloc(bytes));
  const shared = Array.from({ length: 12 }, () => random(prng.pick(sizes)));

  const folderOf = (files: ReadonlyMap<string, Buffer>): Folder => ({
    tar: () => tarOf(new Map([...files].map(([name, content]) => [`folder/${name}`, content]))),
    nextVersion: () => folderOf(new Map(files).set(`wide/new-${files.size}`, random(700))),
  });

  async function next({
    hasTwoCodecs = prng.chance(0.4),
    isWide = prng.chance(0.2),
  } = {}): Promise<Folder> {
    const files = new Map([['own', random(prng.pick(sizes))]]);
    for (const [i, content] of shared.entries())
      if (prng.chance(0.3)) files.set(`${prng.pick(['', 'sub/'])}shared-${i}`, content);
    // The same bytes are then a raw leaf in one place and a node with links in another.
    if (hasTwoCodecs) {
      const large = random(1_100_000);
      files.set('large', large).set('a-root.block', await rootBlockOf(large));
    }
    // Wide folders differ in one file, so they share most shards and link spans.
    if (isWide) {
      for (const [path, content] of wideFiles('wide', 'shared')) files.set(path, content);
      files.set('wide/own', random(700));
    }
    return folderOf(files);
  }

  return { next };
}
