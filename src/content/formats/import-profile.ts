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
export type ImportProfile = (typeof importProfiles)[number];
export const importProfileDefault: ImportProfile = 'unixfs-v1-2025';
