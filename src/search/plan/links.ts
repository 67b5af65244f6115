/** Names the nodes of the knowledge graph that indexing adds, and resolves links to them. */
import { CID } from 'multiformats/cid';
import type { CidText } from '#base/brand.ts';

/** A pin is its CID, and anything in it `CID/PATH`. */
export const nodeOf = (cid: CidText, path: string): string =>
  path === '' ? cid : `${cid}/${path}`;

/** `Qm…`, or version 1 in base32. */
export const cidPattern = /\b(?:Qm[1-9A-HJ-NP-Za-km-z]{44}|ba[a-z2-7]{50,120})\b/;

/** The CID in the form in which pins are listed, or null if the text is no CID. */
function canonical(text: string): CidText | null {
  try {
    return CID.parse(text).toV1().toString();
  } catch {
    return null;
  }
}

function segmentsOf(path: string): string[] {
  const decoded = (segment: string): string => {
    try {
      return decodeURIComponent(segment);
    } catch {
      return segment;
    }
  };
  return path.split('/').filter(Boolean).map(decoded);
}

/** A CID by itself, `ipfs://CID`, `/ipfs/CID` with or without a gateway, or a subdomain gateway. */
const ipfsLink =
  /^(?:(?:ipfs:\/\/|(?:https?:\/\/[^/]+)?\/ipfs\/)?(\w{46,130})|https?:\/\/(\w+)\.ipfs\.[^/]+)(\/.*)?$/;

/** The node that an IPFS link names, or null. */
export function ipfsNodeOf(link: string): string | null {
  const [, inPath, inHost, path = ''] = ipfsLink.exec(link) ?? [];
  const cid = canonical(inPath ?? inHost ?? '');
  return cid === null ? null : nodeOf(cid, segmentsOf(path).join('/'));
}

/**
 * The node that a link in this file leads to: other IPFS content, or a path that exists in the same
 * pin. Returns null for any other link.
 */
export function linkTarget(
  link: string,
  file: { readonly cid: CidText; readonly path: string },
  paths: Pick<ReadonlySet<string>, 'has'>,
): string | null {
  const target = link.trim().replace(/[?#].*/s, '');
  const elsewhere = ipfsNodeOf(target);
  if (elsewhere !== null) return elsewhere;
  if (target === '' || /^([a-z][\w+.-]*:|\/\/)/i.test(target)) return null;
  const resolved = target.startsWith('/') ? [] : file.path.split('/').slice(0, -1);
  for (const segment of segmentsOf(target)) {
    if (segment === '..' && resolved.pop() === undefined) return null;
    if (segment !== '..' && segment !== '.') resolved.push(segment);
  }
  const path = resolved.join('/');
  return paths.has(path) ? nodeOf(file.cid, path) : null;
}
