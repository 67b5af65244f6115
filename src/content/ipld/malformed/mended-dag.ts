/**
 * Builds the DAG that an add should have made of a tree with malformed sizes. A mended node is as
 * long as the malformed one, so the nodes above it differ only in the CIDs that they link to.
 */
import { decode, type PBLink } from '@ipld/dag-pb';
import { CID } from 'multiformats/cid';
import { sha256 } from 'multiformats/hashes/sha2';
import { AgentError } from '#base/error.ts';
import type { BlockLoader } from '../car-file.ts';
import { dagPbCode } from '../cid-text.ts';
import { malformedBytesMin, mendSizes } from './malformed-sizes.ts';

const nodesMax = 100_000;
/** The importer's shards have 256 buckets, whose number precedes each name. */
const bucketCharacters = 2;

export interface MendedDag {
  readonly root: CID;
  /** The blocks that the malformed DAG lacks. */
  readonly blocks: readonly { readonly cid: CID; readonly bytes: Uint8Array }[];
  /** One path for each malformed file. It is empty for the root. */
  readonly paths: readonly string[];
}

const mayBeMalformed = ({ Hash, Tsize = 0 }: PBLink): boolean =>
  Hash.code === dagPbCode && Hash.multihash.code === sha256.code && Tsize >= malformedBytesMin;

/** The UnixFS data of a node starts with its type: field 1, and 5 for a shard. */
const isShard = (data: Uint8Array | undefined): boolean => data?.[0] === 0x08 && data[1] === 0x05;

/** Replaces bytes, because decoding and encoding again would drop U+FEFF from a name. */
function relinked(block: Uint8Array, from: CID, to: CID): Uint8Array {
  const copy = Buffer.from(block);
  for (let at = copy.indexOf(from.bytes); at >= 0; at = copy.indexOf(from.bytes, at + 1))
    copy.set(to.bytes, at);
  return copy;
}

/** null if nothing is malformed. It reads only the nodes that have 2 GiB or more below them. */
export async function mendedDagOf(root: CID, load: BlockLoader): Promise<MendedDag | null> {
  if (root.code !== dagPbCode) return null;
  const mendedOf = new Map<string, CID>();
  const blocks: { cid: CID; bytes: Uint8Array }[] = [];
  const paths = new Set<string>();
  let nodes = 0;

  async function mend(cid: CID, path: string): Promise<CID> {
    const known = mendedOf.get(`${cid}`);
    if (known !== undefined) return known;
    nodes += 1;
    if (nodes > nodesMax)
      throw new AgentError('too-large', `${root} has more than ${nodesMax} nodes above 2 GiB`);
    const stored = await load(cid);
    let bytes = await mendSizes(cid, stored, load);
    if (bytes !== stored) paths.add(path);
    const { Data: data, Links: links } = decode(stored);
    for (const { Hash: child, Name = '' } of links.filter(mayBeMalformed)) {
      const name = Name.slice(isShard(data) ? bucketCharacters : 0);
      const mendedChild = await mend(child, [path, name].filter(Boolean).join('/'));
      if (!mendedChild.equals(child)) bytes = relinked(bytes, child, mendedChild);
    }
    const mended =
      bytes === stored ? cid : CID.create(cid.version, dagPbCode, await sha256.digest(bytes));
    if (bytes !== stored) blocks.push({ cid: mended, bytes });
    mendedOf.set(`${cid}`, mended);
    return mended;
  }

  const mended = await mend(root, '');
  return blocks.length === 0 ? null : { root: mended, blocks, paths: [...paths] };
}
