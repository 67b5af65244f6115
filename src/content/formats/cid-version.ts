/** Recognises content that was imported with CIDv0, which its users know as `Qm…`. */
import { decode } from '@ipld/dag-pb';

/** The UnixFS data of a dag-pb node starts with its type: field 1, and 2 for a file. */
const isFile = (data: Uint8Array | undefined): boolean => data?.[0] === 0x08 && data[1] === 0x02;

/** Whether this dag-pb block links with CIDv0, or is a file that CIDv1 would store raw. */
export function isVersion0Block(bytes: Uint8Array): boolean {
  const { Data, Links } = decode(bytes);
  return Links.length === 0 ? isFile(Data) : Links.every(({ Hash }) => Hash.version === 0);
}
