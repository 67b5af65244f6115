/** Decodes the links of a block. */
import { decode as decodeCbor } from '@ipld/dag-cbor';
import { decode as decodeJson, encode as encodeJson } from '@ipld/dag-json';
import { decode as decodePb } from '@ipld/dag-pb';
import { CID } from 'multiformats/cid';
import { AgentError, errorText } from '#base/error.ts';
import {
  asBytes,
  cidText,
  dagCborCode,
  dagPbCode,
  inlineBytes,
  rawCode,
  whyUnsupported,
} from './cid-text.ts';
import { type DagLink, KeyedLink } from './dag-walk.ts';
import { usualLinks, type WrittenCid, walkKeyOfWritten } from './usual-links.ts';

/** The CIDs in a decoded dag-cbor or dag-json value, in order. */
function linksIn(value: unknown): DagLink[] {
  const links: DagLink[] = [];
  const stack = [value];
  while (stack.length > 0) {
    const next = stack.pop();
    if (next instanceof CID) links.push({ cid: next, bytes: null });
    else if (typeof next === 'object' && next !== null && !(next instanceof Uint8Array))
      for (const inner of Object.values(next).reverse()) stack.push(inner);
  }
  return links;
}

function decodeLinks(cid: CID, bytes: Uint8Array): DagLink[] {
  const codec =
    cid.code === dagPbCode ? 'dag-pb' : cid.code === dagCborCode ? 'dag-cbor' : 'dag-json';
  try {
    if (codec !== 'dag-pb') return linksIn((codec === 'dag-cbor' ? decodeCbor : decodeJson)(bytes));
    return decodePb(bytes).Links.map(({ Hash, Tsize }) => ({
      cid: Hash,
      bytes: Tsize ?? null,
    }));
  } catch (cause) {
    const why = `block ${cidText(cid)} is not valid ${codec}: ${errorText(cause)}`;
    throw new AgentError('bad-request', why, { cause });
  }
}

/** A dag-cbor or dag-json block as dag-json. */
export const dagJsonTextOf = (cid: CID, bytes: Uint8Array): string =>
  Buffer.from(cid.code === dagCborCode ? encodeJson(decodeCbor(bytes)) : bytes).toString();

function mustBeSupported(cid: CID): void {
  const why = whyUnsupported(cid);
  if (why !== null) throw new AgentError('bad-request', `block ${cidText(cid)} ${why}`);
}

/** The limit of kubo. It also bounds how deep identity CIDs nest. */
export const inlineBytesMax = 128;

/**
 * The blocks that this block needs. An identity CID contains its block, so its own links take its
 * place. Throws `bad-request` if the block is invalid or can't be supported.
 */
export function writtenLinksOf(cid: CID, bytes: Uint8Array): DagLink[] {
  mustBeSupported(cid);
  if (asBytes(cid).code === rawCode) return [];
  return decodeLinks(cid, bytes).flatMap((link) => {
    mustBeSupported(link.cid);
    const inline = inlineBytes(link.cid);
    if (inline === null) return link;
    if (inline.length <= inlineBytesMax) return writtenLinksOf(link.cid, inline);
    const why = `links to an identity CID of more than ${inlineBytesMax} bytes`;
    throw new AgentError('bad-request', `block ${cidText(cid)} ${why}`);
  });
}

const keyedLink = (cid: WrittenCid, bytes: number): DagLink =>
  new KeyedLink(walkKeyOfWritten(cid), bytes);

/** The links of `writtenLinksOf`, with every CID as version 1. */
export function linksOf(cid: CID, bytes: Uint8Array): DagLink[] {
  mustBeSupported(cid);
  const usual = cid.code === dagPbCode && usualLinks(bytes, keyedLink);
  if (usual) return usual.links;
  return writtenLinksOf(cid, bytes).map((link) =>
    link.cid.version === 1 ? link : { ...link, cid: link.cid.toV1() },
  );
}
