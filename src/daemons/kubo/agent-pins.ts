/**
 * The pins that agents make in kubo, and how to tell them from a user's. A copy's pin carries the
 * cluster's name. Wrappers and holds are inline blocks, so their CID alone identifies them.
 */
import { createHash } from 'node:crypto';
import { CID } from 'multiformats/cid';
import { identity } from 'multiformats/hashes/identity';

/** The names of the agents' own pins start with this, and end with the cluster's id. */
export const pinNamePrefix = 'bellwether:';

const sha256Code = 0x12;
const dagPbCode = 0x70;
const dagCborCode = 0x71;
const dagJsonCode = 0x0129;
/** A list of one, tag 42, and a byte string whose length follows in one byte. */
const wrapperHead = [0x81, 0xd8, 0x2a, 0x58];
/** CBOR puts a shorter length into the type byte. */
const shortMax = 23;

/** An inline dag-cbor list with one link to the root. It is pinned if the root's CID is taken. */
export function wrapperOf(root: CID): CID {
  const link = [0, ...root.bytes];
  const head =
    link.length > shortMax
      ? [...wrapperHead, link.length]
      : [...wrapperHead.slice(0, -1), 0x40 + link.length];
  return CID.createV1(dagCborCode, identity.digest(Uint8Array.from([...head, ...link])));
}

export const hasVersion0 = ({ code, multihash }: CID): boolean =>
  code === dagPbCode && multihash.code === sha256Code && multihash.size === 32;

/** Every CID under which we may have pinned the root. */
export const formsOf = (root: CID): CID[] => [
  root,
  ...(hasVersion0(root) ? [root.toV0()] : []),
  wrapperOf(root),
];

/** The root that one of our pins protects. */
export function rootOfKuboPin(pinned: CID): CID {
  if (pinned.code !== dagCborCode || pinned.multihash.code !== identity.code) return pinned.toV1();
  const { digest } = pinned.multihash;
  try {
    const root = CID.decode(digest.subarray(digest[3] === wrapperHead[3] ? 6 : 5));
    return wrapperOf(root).equals(pinned) ? root : pinned;
  } catch {
    return pinned;
  }
}

const holdHead = '{"bellwether":"';
/** kubo takes inline blocks of at most 128 bytes, so the cluster's name is shortened. */
const tagOf = (pinName: string): string =>
  createHash('sha256').update(pinName).digest('hex').slice(0, 16);

/** An inline dag-json block that names the cluster and links to a list of blocks. */
export function holdOf(pinName: string, list: CID): CID {
  const text = `${holdHead}${tagOf(pinName)}","holds":{"/":"${list}"}}`;
  return CID.createV1(dagJsonCode, identity.digest(Buffer.from(text)));
}

/** Whether the CID is a hold of this cluster, or of any if none is named. */
export function isHold({ code, multihash }: CID, pinName?: string): boolean {
  if (code !== dagJsonCode || multihash.code !== identity.code) return false;
  const head = pinName === undefined ? holdHead : `${holdHead}${tagOf(pinName)}`;
  return Buffer.from(multihash.digest).toString().startsWith(head);
}

/** Base32 spells the start of an inline dag-cbor or dag-json CID like this. */
const inlinePrefix = /^(bafyqa|baguqea)/;

/** Whether an agent of any cluster made this pin. The name may be unknown, and then empty. */
export function isAgentsPin(cid: string, name: string): boolean {
  if (name.startsWith(pinNamePrefix)) return true;
  if (!inlinePrefix.test(cid)) return false;
  try {
    const pinned = CID.parse(cid);
    return isHold(pinned) || !rootOfKuboPin(pinned).equals(pinned);
  } catch {
    return false;
  }
}
