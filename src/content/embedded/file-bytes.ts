/**
 * The bytes of a UnixFS file in order, out of its DAG. A few blocks are read ahead of the reader
 * and no more, however slow it is, and none is begun once it has gone. The exporter's own
 * `content()` reads to the end into memory, and a block that is missing two levels below the root
 * rejects a promise there that nobody holds, which ends the thread.
 */
import type { UnixFSEntry } from 'ipfs-unixfs-exporter';
import type { CID } from 'multiformats/cid';
import { AgentError } from '../../base/error.ts';
import { cidText } from '../cid-text.ts';

const readAhead = 8;

/** A node of the file, with all below it, that is still to be read. */
interface Part {
  /** Where its bytes begin in the file. */
  readonly at: number;
  readonly bytes: number;
  /** Loads it at the first call. */
  readonly load: () => Promise<UnixFSEntry>;
}

type Load = (cid: CID) => Promise<UnixFSEntry>;

export const sizeOf = (entry: UnixFSEntry): number => ('size' in entry ? Number(entry.size) : 0);

function once(cid: CID, load: Load): Part['load'] {
  let loading: Promise<UnixFSEntry> | null = null;
  return () => {
    if (loading === null) {
      loading = load(cid);
      loading.catch(() => undefined); // thrown when its turn comes, if it comes
    }
    return loading;
  };
}

function unsound(cid: CID, why: string): AgentError {
  return new AgentError('bad-request', `block ${cidText(cid)} is not sound UnixFS: ${why}`);
}

/** The bytes in the node itself, and what follows them. */
function open(entry: UnixFSEntry, at: number, load: Load): { own: Uint8Array; below: Part[] } {
  if (entry.type === 'raw' || entry.type === 'identity') return { own: entry.node, below: [] };
  if (entry.type !== 'file') throw unsound(entry.cid, `a file can't hold a ${entry.type}`);
  const { data: own = new Uint8Array(), blockSizes } = entry.unixfs;
  const { Links: links } = entry.node;
  if (links.length !== blockSizes.length)
    throw unsound(entry.cid, `it has ${links.length} links and ${blockSizes.length} sizes`);
  let next = at + own.length;
  const below = links.map(({ Hash }, i): Part => {
    const part = { at: next, bytes: Number(blockSizes[i]), load: once(Hash, load) };
    next += part.bytes;
    return part;
  });
  return { own, below };
}

/** The bytes of `file` from `start` up to `end`; what is beyond its end is left out. */
export async function* fileBytes(
  file: UnixFSEntry,
  { start, end }: { start: number; end: number },
  load: Load,
): AsyncGenerator<Uint8Array> {
  const parts: Part[] = [{ at: 0, bytes: sizeOf(file), load: async () => file }];
  for (let part = parts.pop(); part !== undefined; part = parts.pop()) {
    const entry = await part.load();
    if (sizeOf(entry) !== part.bytes)
      throw unsound(entry.cid, `it has ${sizeOf(entry)} bytes, above it stands ${part.bytes}`);
    const { own, below } = open(entry, part.at, load);
    for (const child of below.reverse())
      if (child.at < end && child.at + child.bytes > start && child.bytes > 0) parts.push(child);
    // Blocks come in the order in which they are asked for: what is needed next is the last part.
    for (const soon of parts.slice(-readAhead).reverse()) void soon.load();
    const wanted = own.subarray(Math.max(0, start - part.at), Math.max(0, end - part.at));
    if (wanted.length > 0) yield wanted;
  }
}
