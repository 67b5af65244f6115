/**
 * Finds and replaces the entries of a stored folder. The result has the blocks that an import of
 * the same entries has, but of a sharded folder only the shards on the way are read and written.
 * The importer can only build a folder from all of its entries.
 */

import { murmur364 } from '@multiformats/murmur3';
import { AgentError } from '#base/error.ts';
import { badShard } from '../folder-entries.ts';
import { nameBytes } from '../link-names.ts';
import { type WrittenLink as Link, linkBytes } from '../usual-links.ts';
import {
  emptyBytes,
  type FolderBlock,
  type FolderBlocks,
  type Linked,
  linkNamed,
  linkTo,
  targetOfLink,
} from './folder-blocks.ts';

/** A folder whose flat block would be larger is sharded, as the default profile has it. */
const flatBytesMax = 256 * 1024;
/** A shard has at least two entries, and no link is shorter than ten bytes. */
const shardBytesMin = 20;

export const emptyFolder: FolderBlock = { isShard: false, links: [], attributes: {} };

/** New entries by name. null removes one. */
export type Replacements = ReadonlyMap<string, Linked | null>;

interface Replacement {
  readonly name: string;
  readonly hash: Uint8Array;
  /** The link's name has no bucket. */
  readonly entry: Link | null;
}

const hashOf = async (name: string): Promise<Uint8Array> => murmur364.encode(nameBytes(name));
export const leadsToShard = ({ name }: Link): boolean => name.length === 2;
const entryOf = (link: Link): Link => ({ ...link, name: link.name.slice(2) });

/** Of links with one name, UnixFS reads the first. */
function firstOfEach(links: readonly Link[]): Map<string, Link> {
  const byName = new Map<string, Link>();
  for (const link of links) if (!byName.has(link.name)) byName.set(link.name, link);
  return byName;
}

/** Each level of shards takes one byte of the name's hash. */
function bucketOf({ name, hash }: Pick<Replacement, 'name' | 'hash'>, depth: number): string {
  const byte = hash[depth];
  if (byte !== undefined) return byte.toString(16).toUpperCase().padStart(2, '0');
  const text = `the name ${JSON.stringify(name)} has the same hash as another in its large folder`;
  throw new AgentError('bad-request', text);
}

async function shardAt(blocks: FolderBlocks, link: Link): Promise<readonly Link[]> {
  const { cid } = targetOfLink(link);
  const block = await blocks.read(cid);
  if (block?.isShard) return block.links;
  throw badShard(cid);
}

export async function findEntry(
  blocks: FolderBlocks,
  folder: FolderBlock,
  name: string,
): Promise<Linked | null> {
  if (!folder.isShard) {
    const link = linkNamed(folder, name);
    return link === undefined ? null : targetOfLink(link);
  }
  const hash = await hashOf(name);
  for (let { links } = folder, depth = 0; ; depth++) {
    const bucket = bucketOf({ name, hash }, depth);
    const link = links.find((one) => one.name.startsWith(bucket));
    if (link === undefined || !leadsToShard(link))
      return link?.name === bucket + name ? targetOfLink(link) : null;
    links = await shardAt(blocks, link);
  }
}

/** Whether the folder has an entry with none of these names. It stops at the first one. */
export async function hasEntryBesides(
  blocks: FolderBlocks,
  { isShard, links }: FolderBlock,
  names: { has(name: string): boolean },
): Promise<boolean> {
  if (!isShard) return links.some(({ name }) => !names.has(name));
  if (links.some((link) => !leadsToShard(link) && !names.has(entryOf(link).name))) return true;
  for (const link of links.filter(leadsToShard)) {
    const inner = { ...emptyFolder, isShard, links: await shardAt(blocks, link) };
    if (await hasEntryBesides(blocks, inner, names)) return true;
  }
  return false;
}

/** All entries, or null as soon as their links take more than `bytesMax` in a flat block. */
async function entriesUpTo(
  blocks: FolderBlocks,
  top: readonly Link[],
  bytesMax: number,
): Promise<Link[] | null> {
  const entries: Link[] = [];
  const shards: Link[] = [];
  let bytes = 0;
  for (let links = top, read = 0; ; read++) {
    for (const link of links) {
      if (leadsToShard(link)) shards.push(link);
      else entries.push(entryOf(link));
      bytes += leadsToShard(link) ? shardBytesMin : linkBytes(entryOf(link));
    }
    if (bytes > bytesMax) return null;
    const next = shards[read];
    if (next === undefined) return entries;
    bytes -= shardBytesMin;
    links = await shardAt(blocks, next);
  }
}

/** The flat size of the entries behind links to shards. An edit keeps most of those links. */
const knownBytes = new WeakMap<Link, number>();
const hashBytes = 8;

/** The bytes that a shard's entries take in a flat block. The count stops beyond `bytesMax`. */
async function flatBytesOf(
  blocks: FolderBlocks,
  links: readonly Link[],
  bytesMax: number,
  depth = 0,
): Promise<number> {
  let bytes = 0;
  for (const link of depth < hashBytes ? links : []) {
    let own = leadsToShard(link) ? knownBytes.get(link) : linkBytes(entryOf(link));
    own ??= await flatBytesOf(blocks, await shardAt(blocks, link), bytesMax - bytes, depth + 1);
    bytes += own;
    if (bytes > bytesMax) break;
    if (leadsToShard(link)) knownBytes.set(link, own);
  }
  return Math.max(bytes, shardBytesMin);
}

/** The links of about a million entries. */
const listedBytesMax = 64 * 1024 * 1024;

export async function allEntries(
  blocks: FolderBlocks,
  { isShard, links }: FolderBlock,
): Promise<ReadonlyMap<string, Link>> {
  const entries = isShard ? await entriesUpTo(blocks, links, listedBytesMax) : links;
  if (entries !== null) return firstOfEach(entries);
  throw new AgentError('too-large', 'the folder has too many entries to be merged into another');
}

/** The links of a shard after the replacements, all of which belong into it. */
async function replaceInShard(
  blocks: FolderBlocks,
  links: readonly Link[],
  replacements: readonly Replacement[],
  depth: number,
): Promise<Link[]> {
  const buckets = new Map(links.map((link) => [link.name.slice(0, 2), link]));

  /** The bucket's link, or null if it is empty. One entry alone gets no shard. */
  async function fill(bucket: string, group: Replacement[]): Promise<Link | null> {
    const old = buckets.get(bucket);
    const inner = old !== undefined && leadsToShard(old) ? await shardAt(blocks, old) : null;
    const staying = old !== undefined && inner === null ? entryOf(old) : null;
    if (staying !== null && !group.some(({ name }) => name === staying.name))
      group.push({ name: staying.name, hash: await hashOf(staying.name), entry: staying });
    const [first, second] = group.filter(({ entry }) => entry !== null);
    if (inner === null && second === undefined)
      return first?.entry ? { ...first.entry, name: bucket + first.name } : null;
    const below = await replaceInShard(blocks, inner ?? [], group, depth + 1);
    const [only, other] = below;
    if (only === undefined) return null;
    if (other === undefined && !leadsToShard(only))
      return { ...only, name: bucket + entryOf(only).name };
    return linkTo(bucket, await blocks.write({ ...emptyFolder, isShard: true, links: below }));
  }

  for (const [bucket, group] of Map.groupBy(replacements, (one) => bucketOf(one, depth))) {
    const link = await fill(bucket, group);
    if (link === null) buckets.delete(bucket);
    else buckets.set(bucket, link);
  }
  return [...buckets.values()];
}

async function hashed(
  replacements: readonly (readonly [string, Link | null])[],
): Promise<Replacement[]> {
  const all: Replacement[] = [];
  for (const [name, entry] of replacements) all.push({ name, hash: await hashOf(name), entry });
  return all;
}

/** Writes the folder with these replacements. It becomes sharded or flat as its size demands. */
export async function replaceEntries(
  blocks: FolderBlocks,
  folder: FolderBlock,
  replacements: Replacements,
): Promise<Linked> {
  const { isShard, links } = folder;
  const roomBytes = flatBytesMax - emptyBytes(folder);
  const added = [...replacements].map(([name, to]) => [name, to && linkTo(name, to)] as const);
  if (isShard) {
    const top = await replaceInShard(blocks, links, await hashed(added), 0);
    const fits = (await flatBytesOf(blocks, top, roomBytes)) <= roomBytes;
    const flat = fits ? await entriesUpTo(blocks, top, roomBytes) : null;
    return blocks.write({ ...folder, isShard: flat === null, links: flat ?? top });
  }
  const entries = links.filter(({ name }) => !replacements.has(name));
  for (const [, link] of added) if (link !== null) entries.push(link);
  if (entries.reduce((sum, link) => sum + linkBytes(link), 0) <= roomBytes)
    return blocks.write({ ...folder, isShard: false, links: entries });
  const all = await hashed([...firstOfEach(entries)]);
  const top = await replaceInShard(blocks, [], all, 0);
  return blocks.write({ ...folder, isShard: true, links: top });
}
