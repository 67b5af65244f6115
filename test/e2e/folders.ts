/** Folders in memory, as the bodies of uploads and downloads. */
import { buffer } from 'node:stream/consumers';
import { CarBufferWriter } from '@ipld/car';
import { importer, importFile } from 'ipfs-unixfs-importer';
import type { CID } from 'multiformats/cid';
import { extract, pack } from 'tar-stream';

/** The bytes of each file, by its path. */
export type Files = ReadonlyMap<string, Buffer>;

const profile = 'unixfs-v1-2025';

/** A target for the importer that keeps the blocks in `blocks`. */
const keptIn = (blocks: { cid: CID; bytes: Uint8Array }[]) => ({
  put: (cid: CID, bytes: unknown): CID => {
    blocks.push({ cid, bytes: bytes as Uint8Array });
    return cid;
  },
});

export const cidOfFile = async (content: Buffer): Promise<string> =>
  `${(await importFile({ content }, keptIn([]), { profile })).cid}`;

/** The folder as `sync` sends it. */
export async function carOf(files: Files): Promise<Buffer> {
  const blocks: Parameters<typeof keptIn>[0] = [];
  const entries = [...files].map(([path, content]) => ({ path, content }));
  const options = { profile, wrapWithDirectory: true } as const;
  const made = await Array.fromAsync(importer(entries, keptIn(blocks), options));
  const roots = made.slice(-1).map(({ cid }) => cid);
  const size = blocks.reduce(
    (sum, block) => sum + CarBufferWriter.blockLength(block),
    CarBufferWriter.headerLength({ roots }),
  );
  const writer = CarBufferWriter.createWriter(new ArrayBuffer(size), { roots });
  for (const block of blocks) writer.write(block);
  return Buffer.from(writer.close());
}

export function tarOf(files: Files): Promise<Buffer> {
  const archive = pack();
  for (const [name, content] of files) archive.entry({ name }, content);
  archive.finalize();
  return buffer(archive as AsyncIterable<Buffer>);
}

export async function filesOfTar(tar: Buffer): Promise<Files> {
  const files = new Map<string, Buffer>();
  const archive = extract();
  archive.end(tar);
  for await (const entry of archive) {
    const content = await buffer(entry as AsyncIterable<Buffer>);
    if (entry.header.type === 'file') files.set(entry.header.name, content);
  }
  return files;
}

/**
 * The files of a folder that is sharded, and whose top shard has enough links for a store to cut
 * them into spans. Long names and repeated contents achieve that with about 300 blocks. The
 * contents are binary, so that search has no text to index.
 */
export function wideFiles(folder: string, tag: string): Files {
  const entries = Array.from({ length: 1100 }, (_, i): [string, Buffer] => [
    `${folder}/${`${tag}-${i}-`.padEnd(240, 'x')}`,
    Buffer.from(`\0${tag} ${i % 16}`),
  ]);
  return new Map(entries);
}
