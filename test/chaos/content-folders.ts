/** The folders of the content profile. They share files, and so blocks, with each other. */
import { createCipheriv } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import { importFile } from 'ipfs-unixfs-importer';
import { pack } from 'tar-stream';
import type { Prng } from '../../src/base/prng.ts';

const sizes = [1, 700, 5000, 40_000, 300_000, 1_200_000];

export interface Folder {
  tar(): Promise<Buffer>;
  /** The same files and one more. */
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
    tar: () => {
      const archive = pack();
      for (const [name, content] of files) archive.entry({ name: `folder/${name}` }, content);
      archive.finalize();
      return buffer(archive as AsyncIterable<Buffer>);
    },
    nextVersion: () => folderOf(new Map(files).set(`new-${files.size}`, random(700))),
  });

  async function next(hasTwoCodecs = prng.chance(0.4)): Promise<Folder> {
    const files = new Map([['own', random(prng.pick(sizes))]]);
    for (const [i, content] of shared.entries())
      if (prng.chance(0.3)) files.set(`${prng.pick(['', 'sub/'])}shared-${i}`, content);
    // The same bytes are then a raw leaf in one place and a node with links in another.
    if (hasTwoCodecs) {
      const large = random(1_100_000);
      files.set('large', large).set('a-root.block', await rootBlockOf(large));
    }
    return folderOf(files);
  }

  return { next };
}
