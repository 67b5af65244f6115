/** The ways to cut files into blocks. The same bytes get another CID under each. */

/**
 * - `unixfs-v1-2025`, the default: CIDv1, raw leaves of 1 MiB, 1,024 links a node.
 * - `unixfs-v0-2015`, a plain `ipfs add`: CIDv0, dag-pb leaves of 256 KiB, 174 links a node.
 * - `kubo-cidv1`, `ipfs add --cid-version=1`: the same with CIDv1 and raw leaves.
 * - `kubo-raw-leaves`, `ipfs add --raw-leaves`: the same with CIDv0 above raw leaves.
 */
export const importProfiles = [
  'unixfs-v1-2025',
  'unixfs-v0-2015',
  'kubo-cidv1',
  'kubo-raw-leaves',
] as const;
export type ProfileName = (typeof importProfiles)[number];
/** A shape stands for the options of an `ipfs add`, so its folders are built as kubo's are. */
export type ImportProfile = ProfileName | FileShape;
export const importProfileDefault: ProfileName = 'unixfs-v1-2025';

export interface FileShape {
  /** The CID version of dag-pb nodes. A raw leaf always has a CIDv1. */
  readonly cidVersion: 0 | 1;
  readonly hasRawLeaves: boolean;
  readonly leafBytes: number;
  readonly linksMax: number;
}

export const kuboTree = { leafBytes: 256 * 1024, linksMax: 174 } as const;

export const fileShapes: Readonly<Record<ProfileName, FileShape>> = {
  'unixfs-v1-2025': { cidVersion: 1, hasRawLeaves: true, leafBytes: 1024 * 1024, linksMax: 1024 },
  'unixfs-v0-2015': { cidVersion: 0, hasRawLeaves: false, ...kuboTree },
  'kubo-cidv1': { cidVersion: 1, hasRawLeaves: true, ...kuboTree },
  'kubo-raw-leaves': { cidVersion: 0, hasRawLeaves: true, ...kuboTree },
};

export const shapeOf = (profile: ImportProfile = importProfileDefault): FileShape =>
  typeof profile === 'string' ? fileShapes[profile] : profile;

/** Whether a file of this size becomes one raw block that is not empty. */
export function isOneRawBlock(bytes: number, profile?: ImportProfile): boolean {
  const { hasRawLeaves, leafBytes } = shapeOf(profile);
  return hasRawLeaves && bytes > 0 && bytes <= leafBytes;
}
