/** Stores the uploads of both compatible ports with our own add, and lists what they made. */

import { Readable } from 'node:stream';
import type { CID } from 'multiformats/cid';
import { present } from '#base/assert.ts';
import { AgentError } from '#base/error.ts';
import type { PinFields } from '#base/wire/files/pin-fields.ts';
import type { AddEntry } from '#content/api.ts';
import { parseCid } from '#content/ipld/cid-text.ts';
import { childrenOf, sourceOf } from '#content/ipld/folder-entries.ts';
import { createHashing, type HashedTree, treeOf } from '#content/ipld/hash-only.ts';
import { type FileShape, kuboTree } from '#content/ipld/import-profile.ts';
import { loadEntry } from '#content/ipld/resolve-path.ts';
import type { Upload } from '#files/pins/adds.ts';
import { blockLoader } from '#files/pins/references.ts';
import type { Agent } from '../agent.ts';
import { noteSubjects } from '../server/audit-trail.ts';
import { reading, whenGone } from '../server/request-body.ts';
import type { Exchange } from '../server/route.ts';
import type { Preserved } from './go-attributes.ts';
import { filesOf, multipartType } from './multipart.ts';
import { malformed, type OptionRules, type Options, off, unsupported } from './options.ts';
import { mapItems } from './streams.ts';

type Deps = Pick<Agent, 'reads' | 'pinset'>;

/** The options of `add` that kubo and ipfs-cluster share. */
export const addRules: OptionRules = {
  known: [
    'cid-version',
    'raw-leaves',
    'wrap-with-directory',
    'recursive',
    'hidden',
    'progress',
    'chunker',
  ],
  fixed: { hash: ['sha2-256'], nocopy: off },
};

const rootsMax = 10_000;

const chunkBytes = { min: 1024, max: 1024 * 1024 };

function leafBytesOf(chunker = 'default'): number {
  if (chunker === 'default') return kuboTree.leafBytes;
  const bytes = Number(/^size-(\d{1,7})$/.exec(chunker)?.[1]);
  if (bytes >= chunkBytes.min && bytes <= chunkBytes.max) return bytes;
  const instead = `it takes size-${chunkBytes.min} to size-${chunkBytes.max}`;
  throw unsupported(`the option chunker=${chunker.slice(0, 200)}`, instead);
}

function preservedBy(options: Options): Preserved | undefined {
  const mode = options.flag('preserve-mode');
  const mtime = options.flag('preserve-mtime');
  return mode || mtime ? { mode, mtime } : undefined;
}

function shapeOf(options: Options): FileShape {
  const cidVersion = options.integer('cid-version') ?? 0;
  if (cidVersion !== 0 && cidVersion !== 1)
    throw malformed(`the option cid-version takes 0 or 1, not ${cidVersion}`);
  const preserves = preservedBy(options) !== undefined;
  const hasRawLeaves = options.flag('raw-leaves', cidVersion === 1 && !preserves);
  if (hasRawLeaves && preserves)
    throw malformed('a file with a mode or a time has no raw leaves; leave out raw-leaves');
  return { ...kuboTree, cidVersion, hasRawLeaves, leafBytes: leafBytesOf(options.text('chunker')) };
}

export function withFiles<T>(
  { request }: Exchange,
  use: (files: AsyncGenerator<AddEntry>) => Promise<T>,
  preserved?: Preserved,
): Promise<T> {
  const { body, headers } = request;
  if (!(body instanceof Readable))
    throw malformed(`the request has no file: send ${multipartType}`);
  return reading(body, async (own) => {
    const files = filesOf(own, headers['content-type'] ?? '', preserved);
    return use(files).finally(() => void files.return(null).catch(() => undefined));
  });
}

/** Without fields the content is not to be pinned. */
export const uploadOf = (fields: PinFields | null, { reply }: Exchange): Upload => ({
  signal: whenGone(reply),
  fields,
  place: 'pin',
  index: true,
});

export interface Added {
  readonly name: string;
  readonly cid: CID;
  /** The bytes of its blocks, counted as a link counts them. */
  readonly size: number;
}

/** One top-level entry of an upload. */
export interface AddedRoot extends HashedTree {
  readonly name: string;
  /** The paths of its folders as the client named them, its own included. */
  readonly folders: ReadonlySet<string>;
  /** The position of each path below it in the upload. */
  readonly positions: ReadonlyMap<string, number>;
  /** The length of each of its files, by path. */
  readonly fileBytes: ReadonlyMap<string, number>;
}

const topOf = (path: string): string => path.split('/', 1).join();

type Store = (entries: AsyncIterable<AddEntry>) => Promise<HashedTree>;
/** Stores a top-level entry in its own way. `pin` is the usual one. */
export type Placing = (
  name: string,
  entries: AsyncIterable<AddEntry>,
  pin: Store,
) => Promise<HashedTree>;

/** Each top-level entry becomes a pin, unless the options wrap them in one folder. */
export function addFiles(
  agent: Deps,
  exchange: Exchange,
  options: Options,
  fields: PinFields | null,
  place: Placing = (_name, entries, pin) => pin(entries),
): Promise<AddedRoot[]> {
  const profile = shapeOf(options);
  async function store(entries: AsyncIterable<AddEntry>): Promise<HashedTree> {
    const upload = { ...uploadOf(fields, exchange), profile };
    const { item } = await agent.pinset.pins.add({ entries }, upload);
    noteSubjects(exchange.request, [item.cid]);
    const stored = parseCid(item.cid, 'cid');
    const cid = item.given === undefined ? stored : stored.toV0();
    const load = blockLoader(agent, cid);
    return treeOf(cid, await load(cid), load);
  }
  const treeFrom = options.flag('only-hash') ? createHashing(profile) : store;
  const wraps = options.flag('wrap-with-directory');
  async function storeAll(files: AsyncGenerator<AddEntry>): Promise<AddedRoot[]> {
    const roots: AddedRoot[] = [];
    let next = await files.next();

    async function* entriesOf(
      top: string,
      folders: Set<string>,
      { positions, fileBytes }: Record<'positions' | 'fileBytes', Map<string, number>>,
    ): AsyncGenerator<AddEntry> {
      let isFirst = true;
      for (; next.done !== true; next = await files.next()) {
        const entry = next.value;
        const { path } = entry;
        if (!isFirst && !wraps && !(top !== '' && path.startsWith(`${top}/`))) return;
        isFirst = false;
        const isFolder = entry.content === null && entry.link === undefined;
        if (wraps && path === '') throw unsupported('wrapping an entry that has no name');
        if (isFolder) folders.add(path);
        const parents = [...path.matchAll(/\//g)].map(({ index }) => path.slice(0, index));
        for (const parent of parents) folders.add(parent);
        for (const each of [...parents, path])
          if (!positions.has(each)) positions.set(each, positions.size);
        if (entry.content !== null) fileBytes.set(path, 0);
        const counted = (chunk: Uint8Array): Uint8Array => {
          fileBytes.set(path, (fileBytes.get(path) ?? 0) + chunk.length);
          return chunk;
        };
        const content = entry.content && mapItems(entry.content, counted);
        yield { ...entry, content, path: wraps ? `root/${path}` : `root${path.slice(top.length)}` };
      }
    }

    while (next.done !== true) {
      const name = wraps ? '' : topOf(next.value.path);
      if (name !== '' && roots.some((root) => root.name === name && root.folders.size > 0))
        throw new AgentError('bad-request', `the files of ${name} must follow each other`);
      if (roots.length === rootsMax)
        throw new AgentError('too-large', `over ${rootsMax} top-level entries; wrap them`);
      const folders = new Set(wraps ? [''] : []);
      const byPath = { positions: new Map<string, number>(), fileBytes: new Map<string, number>() };
      const tree = await place(name, entriesOf(name, folders, byPath), treeFrom);
      roots.push({ ...tree, name, folders, ...byPath });
    }
    return roots;
  }
  return withFiles(exchange, storeAll, preservedBy(options));
}

/** Lists an upload as kubo does: the files as they came, then the folders by name, inner first. */
export async function* addedIn(root: AddedRoot): AsyncGenerator<Added> {
  const { load } = root;
  const positionOf = ({ name }: Added): number => root.positions.get(name) ?? 0;

  async function* below(at: Added, wantsFolders: boolean): AsyncGenerator<Added> {
    const isFolder = root.folders.has(at.name);
    const entry = isFolder ? await loadEntry(at.cid, load) : null;
    if (entry?.type === 'directory') {
      const children: Added[] = [];
      for await (const { name, cid, bytes } of childrenOf(entry, sourceOf(load))) {
        const path = at.name === '' ? name : `${at.name}/${name}`;
        if (!wantsFolders || root.folders.has(path))
          children.push({ name: path, cid, size: present(bytes, 'the size in a new link') });
      }
      if (wantsFolders) children.sort((a, b) => (a.name < b.name ? -1 : 1));
      else children.sort((a, b) => positionOf(a) - positionOf(b));
      for (const child of children) yield* below(child, wantsFolders);
    }
    if (isFolder === wantsFolders) yield at;
  }

  const top = { name: root.name, cid: root.cid, size: root.size };
  // A file without a name is called by its CID.
  if (root.name === '' && root.folders.size === 0) return yield { ...top, name: `${root.cid}` };
  yield* below(top, false);
  yield* below(top, true);
}

/** Imports the CARs of an upload as one, and returns the CIDs of the roots. */
export async function addCars(
  agent: Deps,
  exchange: Exchange,
  fields: PinFields | null,
): Promise<{ name: string; roots: readonly string[] }> {
  let name: string | undefined;
  async function* named(files: AsyncIterable<AddEntry>): AsyncGenerator<AddEntry> {
    for await (const file of files) {
      name ??= file.path;
      yield file;
    }
  }
  const added = await withFiles(exchange, (files) =>
    agent.pinset.pins.add({ car: { files: named(files) } }, uploadOf(fields, exchange)),
  );
  const roots = added.roots.map(({ cid }) => cid);
  noteSubjects(exchange.request, roots);
  return { name: name ?? '', roots };
}
