/**
 * Streams the bytes of a UnixFS file from its DAG. It reads only a few blocks ahead, however slow
 * the reader is, and starts no read after the reader has left. The exporter's own `content()`
 * buffers the whole file, and a missing block two levels below the root causes an unhandled
 * rejection there, which ends the thread.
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
      loading.catch(() => undefined); // thrown later, if the part is read
    }
    return loading;
  };
}

function unsound(cid: CID, why: string): AgentError {
  return new AgentError('bad-request', `block ${cidText(cid)} is not valid UnixFS: ${why}`);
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
      throw unsound(
        entry.cid,
        `it has ${sizeOf(entry)} bytes, but its parent records ${part.bytes}`,
      );
    const { own, below } = open(entry, part.at, load);
    for (const child of below.reverse())
      if (child.at < end && child.at + child.bytes > start && child.bytes > 0) parts.push(child);
    // Blocks arrive in request order, and the top of the stack is needed next.
    for (const soon of parts.slice(-readAhead).reverse()) void soon.load();
    const wanted = own.subarray(Math.max(0, start - part.at), Math.max(0, end - part.at));
    if (wanted.length > 0) yield wanted;
  }
}
