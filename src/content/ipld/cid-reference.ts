/**
 * Parses a CID as people paste it: in any multibase, bare or as `/ipfs/CID`, `ipfs://CID` or a
 * gateway URL, with white space around it. Every route and command uses this rule.
 */
import { bases } from 'multiformats/basics';
import { CID } from 'multiformats/cid';
import type { CidText } from '#base/brand.ts';
import { wrongField } from '#base/problem-error.ts';

/** Fits sha2-512 in base 2. The time to decode base58 grows with the square of the length. */
const cidCharactersMax = 600;

export interface CidReference {
  /** Version 1, in base32. */
  readonly cid: CidText;
  /** The CID as it was written. */
  readonly spelling: string;
  /** The path below the CID. */
  readonly names: readonly string[];
}

function decoded(text: string): CidText | null {
  const base = Object.values(bases).find(({ prefix }) => text.startsWith(prefix));
  try {
    return (base ? CID.decode(base.decode(text)) : CID.parse(text)).toV1().toString();
  } catch {
    return null;
  }
}

/** A `%` that starts no escape stands for itself, as in a browser. */
export function unescaped(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

/** The segments from the CID on. White space at the end of a plain path belongs to a file name. */
function segmentsOf(given: string): string[] {
  const text = given.trim();
  const [, scheme, rest = ''] = /^(https?|ipfs|dweb):\/+([^?#]*)/i.exec(text) ?? [];
  if (scheme === undefined) {
    const path = given.trimStart().replace(/^\/?(ipfs\/)?/, '');
    return path.replace(/\/[\r\n]+$/, '').split('/');
  }
  const [host = '', ...below] = rest.split('/').map(unescaped);
  if (!/^http/i.test(scheme)) return host === 'ipfs' ? below : [host, ...below];
  const [label = '', second] = host.split('.');
  if (second === 'ipfs' && decoded(label) !== null) return [label, ...below];
  return below.includes('ipfs') ? below.slice(below.indexOf('ipfs') + 1) : [];
}

/** Throws `bad-request` with the text as it was given. */
export function cidReferenceOf(text: string): CidReference {
  const segments = segmentsOf(text);
  // A CID in base64 may itself contain slashes.
  const segmentsMax = /^m/i.test(segments[0] ?? '') ? segments.length : 1;
  for (let count = 1; count <= segmentsMax; count++) {
    const spelling = segments.slice(0, count).join('/').trim();
    if (spelling.length > cidCharactersMax) break;
    const cid = decoded(spelling);
    if (cid !== null) return { cid, spelling, names: segments.slice(count).filter(Boolean) };
  }
  const takes = 'It takes a CID such as bafy... or Qm..., /ipfs/CID, ipfs://CID or a gateway URL';
  const isIpns = /^\s*(\/ipns\/|ipns:)/.test(text);
  throw wrongField('cid', text, isIpns ? `${takes}. For an IPNS name, use 'name follow'` : takes);
}

/**
 * Takes a line break after the last slash for a file's name. Where the result may be published, its
 * folder must not stand in for that file.
 */
export const exactReferenceOf = (text: string): CidReference =>
  cidReferenceOf(/\/[\r\n]+$/.test(text) ? `${text}/` : text);

/** Any CID without a path, as version 1 in base32; throws `bad-request`. */
export function cidOf(text: string): CidText {
  const { cid, names } = cidReferenceOf(text.trim());
  if (names.length === 0) return cid;
  throw wrongField('cid', text, `It takes a CID without a path; the whole folder is ${cid}`);
}
