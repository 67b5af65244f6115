/**
 * Reads the entries of a UnixFS directory with their exact names. The exporter takes a backslash
 * before a slash for an escape, and the dag-pb decoder drops U+FEFF from the start of a name.
 */
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { type exporter, type UnixFSEntry, walkPath } from 'ipfs-unixfs-exporter';
import { varint } from 'multiformats';
import { CID } from 'multiformats/cid';

export type Source = Parameters<typeof exporter>[1];
export type Directory = Extract<UnixFSEntry, { type: 'directory' }>;

interface Child {
  readonly name: string;
  readonly cid: CID;
}

/** Lets the exporter read blocks from `load`. It may bring CIDs of its own library version. */
export function sourceOf(load: (cid: CID) => Promise<Uint8Array>): Source {
  const source = {
    async *get(cid: CID): AsyncGenerator<Uint8Array> {
      yield await load(CID.decode(cid.bytes));
    },
  };
  return source as unknown as Source;
}

/** In a sharded directory each name follows a prefix, so none starts with U+FEFF. */
const isSharded = ({ unixfs }: Directory): boolean => unixfs.type === 'hamt-sharded-directory';

const nameTag = 0x12;

/** Takes the names from the block itself, where each follows the CID of its link. */
async function flatChildren(directory: Directory, source: Source): Promise<Child[]> {
  const block = await buffer(Readable.from(source.get(directory.cid)));
  const hasMark = block.includes('\ufeff');
  let at = 0;
  return directory.node.Links.map(({ Hash: cid, Name: name = '' }) => {
    if (!hasMark) return { name, cid };
    at = block.indexOf(cid.bytes, at) + cid.bytes.length;
    if (block[at] !== nameTag) return { name, cid };
    const [length, lengthBytes] = varint.decode(block, at + 1);
    at += 1 + lengthBytes + length;
    return { name: block.toString('utf8', at - length, at), cid };
  });
}

export async function* childrenOf(directory: Directory, source: Source): AsyncIterable<Child> {
  yield* isSharded(directory) ? directory.entries() : await flatChildren(directory, source);
}

/** For a missing name it returns undefined, or throws the exporter's `NotFoundError`. */
export async function childOf(
  directory: Directory,
  name: string,
  source: Source,
): Promise<CID | undefined> {
  if (!isSharded(directory))
    return (await flatChildren(directory, source)).find((each) => each.name === name)?.cid;
  let found: CID | undefined;
  for await (const step of walkPath(`${directory.cid}/${name}`, source))
    found = CID.decode(step.cid.bytes);
  return found;
}
