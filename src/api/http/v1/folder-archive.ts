/**
 * A stored folder as a tar stream. Each run of small files is read with one call, because a stream
 * from the content thread costs far more than such a file.
 *
 * It begins with a whole listing, so that a folder that is too large is refused before the first
 * byte. The gateway walks as it sends instead (gateway/archives.ts), because a visitor may not hold
 * a listing in memory. Both write through `writeTar`.
 */
import type { Readable } from 'node:stream';
import { present } from '#base/assert.ts';
import type { ContentReads, ListedFile, Listing } from '#content/api.ts';
import { withSafeMode } from '#content/ipld/attributes.ts';
import { writeTar } from '#content/ipld/tar-folder.ts';

const smallBytesMax = 1024 * 1024;
const runItemsMax = 1000;

type Reads = Pick<ContentReads, 'cat' | 'catEach'>;

const isSmall = (item: Listing): item is Listing & ListedFile =>
  item.type === 'file' && item.cid !== undefined && item.bytes <= smallBytesMax;

/** Splits after each large file, so that a download has one stream open at a time. */
function* runsOf(items: readonly Listing[]): Generator<Listing[]> {
  let run: Listing[] = [];
  for (const item of items) {
    run.push(withSafeMode(item));
    if (run.length < runItemsMax && (item.type === 'directory' || isSmall(item))) continue;
    yield run;
    run = [];
  }
  yield run;
}

async function* withSmallFiles(reads: Reads, items: readonly Listing[]) {
  for (const run of runsOf(items)) {
    const files = run.filter(isSmall).map(({ cid, bytes }) => ({ cid, bytes }));
    let at = 0;
    for await (const whole of files.length > 0 ? reads.catEach(files) : []) {
      let item = present(run[at++], 'a listed file');
      for (; !isSmall(item); item = present(run[at++], 'a listed file'))
        yield { ...item, whole: null };
      yield { ...item, whole };
    }
    for (const item of run.slice(at)) yield { ...item, whole: null };
  }
}

/** `items` is the listing of `folder`. */
export function folderArchive(
  reads: Reads,
  folder: { readonly cid: string; readonly path: string },
  items: readonly Listing[],
): Readable {
  return writeTar(withSmallFiles(reads, items), ({ whole, cid, path }) => {
    if (whole !== null) return whole;
    // Resolving each path from the root would decode the whole folder once per file.
    if (cid) return reads.cat(cid, '');
    return reads.cat(folder.cid, folder.path === '' ? path : `${folder.path}/${path}`);
  });
}
