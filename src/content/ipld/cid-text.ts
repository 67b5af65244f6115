/**
 * Converts between CID text, used at module boundaries, and CID objects. Blocks are stored and
 * compared by multihash alone, so a block under two codecs is stored once. The file name is the
 * multihash in upper-case base32, as in blockstore-fs.
 */
import { hash } from 'node:crypto';
import { base32, base32upper } from 'multiformats/bases/base32';
import { CID } from 'multiformats/cid';
import { decode as decodeMultihash } from 'multiformats/hashes/digest';
import type { CidText } from '#base/brand.ts';
import { AgentError, errorText } from '#base/error.ts';
import { hasherOf, hashNames, identityCode, isVerifiable } from './hashers.ts';

/** Name of a stored block: multibase base32upper of its multihash. */
export type BlockKey = string;

/** Maximum length of a CID's text. */
const cidCharsMax = 200;

/** Codecs whose links this node can follow. */
export const dagPbCode = 0x70;
export const rawCode = 0x55;
export const dagCborCode = 0x71;
export const dagJsonCode = 0x0129;
const jsonCode = 0x0200;
const cborCode = 0x51;
export const codecNames: ReadonlyMap<number, string> = new Map([
  [dagPbCode, 'dag-pb'],
  [rawCode, 'raw'],
  [dagCborCode, 'dag-cbor'],
  [dagJsonCode, 'dag-json'],
  [jsonCode, 'json'],
  [cborCode, 'cbor'],
]);
export const codecs: ReadonlySet<number> = new Set(codecNames.keys());

/** Plain JSON and CBOR have no links, so their blocks are read as bytes. */
export const asBytes = (cid: CID): CID =>
  cid.code === jsonCode || cid.code === cborCode ? CID.createV1(rawCode, cid.multihash) : cid;

/** Why this CID's block can't be stored, or null. */
export function whyUnsupported({ code, multihash }: CID): string | null {
  if (!codecs.has(code))
    return `has codec 0x${code.toString(16)}; ${[...codecNames.values()].join(', ')} are accepted`;
  if (isVerifiable(multihash)) return null;
  const hash = `hash 0x${multihash.code.toString(16)} of ${multihash.size} bytes`;
  return `has ${hash}; accepted is ${hashNames}, with a digest of 20 to 64 bytes`;
}

/** The block that an identity CID contains, or null for any other CID. */
export const inlineBytes = ({ multihash }: CID): Uint8Array | null =>
  multihash.code === identityCode ? multihash.digest : null;

/** The key of the block without bytes, under SHA-256. */
const emptyKey: BlockKey = 'BCIQOHMGEIKMPYHAUTL57JSEZN64SIJ5OIHSGJG4TJSSJLGI3PBJLQVI';

/** The block that a CID implies, so that no provider is needed; null for any other CID. */
export const impliedBytes = (cid: CID): Uint8Array | null =>
  inlineBytes(cid) ?? (blockKey(cid) === emptyKey ? new Uint8Array() : null);

function refuse(field: string, text: string, why: string): AgentError {
  const shown = text.length > 80 ? `${text.slice(0, 80)}...` : text;
  return new AgentError('bad-request', `${field} ${JSON.stringify(shown)} ${why}`);
}

/** Parses a CID of any version and returns it as version 1. */
export function parseCid(text: string, field: string): CID {
  if (typeof text !== 'string') throw refuse(field, String(text), 'is not a CID');
  if (text.length > cidCharsMax) throw refuse(field, text, `is longer than ${cidCharsMax}`);
  let cid: CID;
  try {
    cid = CID.parse(text).toV1();
  } catch (thrown) {
    const why = errorText(thrown);
    throw refuse(field, text, `is not a CID: ${why}`);
  }
  const why = whyUnsupported(cid);
  if (why !== null) throw refuse(field, text, why);
  return cid;
}

/** Parses a CID that is to be pinned. The log takes CIDs of 10 to 128 characters. */
export function pinnableCid(text: string, field: string): CID {
  const cid = parseCid(text, field);
  const { length } = cidText(cid);
  if (length >= 10 && length <= 128) return cid;
  throw refuse(field, text, `has ${length} characters in base32; a pin's CID has 10 to 128`);
}

/** Returns null for a CID that cannot be stored here. Older versions accepted other codecs. */
export function wantedCid(text: string): CID | null {
  try {
    return parseCid(text, 'cid');
  } catch {
    return null;
  }
}

/** The canonical text: version 1, base32. */
export function cidText(cid: CID): CidText {
  return cid.toV1().toString(base32);
}

/** The `Qm…` spelling of a dag-pb CID that is hashed with sha2-256. */
export const cidV0Text = (cid: CidText): string => CID.parse(cid).toV0().toString();

export function blockKey(cid: CID): BlockKey {
  return base32upper.encode(cid.multihash.bytes);
}

/** A CID of the block with this key. */
export const cidOfKey = (key: BlockKey, code = rawCode): CID =>
  CID.createV1(code, decodeMultihash(base32upper.decode(key)));

/** How the key of every block with a whole sha2-256 digest begins. */
const usualKeyHead = 'BCIQ';
const usualMultihash = Buffer.from([0x12, 0x20, ...new Uint8Array(32)]);

/** The key of these bytes under sha2-256. */
export function usualKeyOf(bytes: Uint8Array): BlockKey {
  usualMultihash.write(hash('sha256', bytes, 'binary'), 2, 'latin1');
  return base32upper.encode(usualMultihash);
}

/** Hashes `bytes` and returns whether they match `key`. */
export async function matchesKey(key: BlockKey, bytes: Uint8Array): Promise<boolean> {
  // Decoding the key costs ten times as much as the hash of a small block.
  if (key.startsWith(usualKeyHead) && usualKeyOf(bytes) === key) return true;
  const wanted = decodeMultihash(base32upper.decode(key));
  const found = await hasherOf(wanted.code)?.digest(bytes, { truncate: wanted.size });
  return found !== undefined && Buffer.compare(found.bytes, wanted.bytes) === 0;
}
