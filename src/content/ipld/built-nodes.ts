/**
 * Decodes the nodes that an import has built, with the decoder that reads will use. A hash proves
 * only that bytes are unchanged, so a wrong node would otherwise be acknowledged and replicated.
 */
import { exporter, type UnixFSEntry } from 'ipfs-unixfs-exporter';
import { varint } from 'multiformats';
import type { CID } from 'multiformats/cid';
import { AgentError, errorText } from '#base/error.ts';

interface Built {
  readonly cid: CID;
  readonly bytes: number;
}

/** An inner node's data begins with its type and the tag of its size. */
const fileSizeAt = 3;

export const misbuilt = (cid: CID, why: string, cause?: unknown): AgentError =>
  new AgentError('internal', `the node ${cid} was built wrongly: ${why}`, { cause });

/** Reads mend what earlier releases wrote. This decodes the block as it is. */
function decode(cid: CID, block: Uint8Array): Promise<UnixFSEntry> {
  const source = { get: (): Uint8Array[] => [block] } as unknown as Parameters<typeof exporter>[1];
  return exporter(cid, source).catch((thrown: unknown) => {
    throw misbuilt(cid, errorText(thrown), thrown);
  });
}

/** Throws `internal` unless the block is a file of `built.bytes` with exactly these children. */
export async function checkFileNode(
  block: Uint8Array,
  built: Built,
  children: readonly Built[],
): Promise<void> {
  const entry = await decode(built.cid, block);
  if (entry.type !== 'file' || entry.size !== BigInt(built.bytes))
    throw misbuilt(built.cid, `it is not a file of ${built.bytes} bytes`);
  const { Data: data = new Uint8Array(), Links: links } = entry.node;
  const isLinked = ({ cid, bytes }: Built, i: number): boolean =>
    cid.equals(links[i]?.Hash) && entry.unixfs.blockSizes[i] === BigInt(bytes);
  if (links.length !== children.length || !children.every(isLinked))
    throw misbuilt(built.cid, 'its links are not its children');
  // The exporter adds up the children and ignores the size that the node states, but kubo uses it.
  if (children.length > 0 && varint.decode(data, fileSizeAt)[0] !== built.bytes)
    throw misbuilt(built.cid, `it does not state its size of ${built.bytes} bytes`);
}

/** Throws `internal` unless the block is a folder, or a shard of one. */
export async function countFolderLinks(cid: CID, block: Uint8Array): Promise<number> {
  const entry = await decode(cid, block);
  if (entry.type !== 'directory') throw misbuilt(cid, 'it is not a folder');
  return entry.node.Links.length;
}
