/**
 * Makes the content of an edit ready to be linked. A small file travels with the edit. Anything
 * else is brought to the name's holders first, so that a large or slow upload delays no other edit.
 */
import { Readable } from 'node:stream';
import type { CID } from 'multiformats/cid';
import type { CidText } from '#base/brand.ts';
import type { Edit } from '#base/wire/files/edit-message.ts';
import type { NameRecord } from '#cluster/catalog/names/names.ts';
import type { AddEntry } from '#content/api.ts';
import { parseCid } from '#content/ipld/cid-text.ts';
import type { BuiltFile } from '#content/ipld/objects/joined-file.ts';
import { encodeObjectNode, type ObjectFacts } from '#content/ipld/objects/object-node.ts';
import type { Linked } from '#content/ipld/tree-edit/folder-blocks.ts';
import { importSmallFile } from '#content/ipld/unixfs-import.ts';
import type { AddOptions } from '#replication/add.ts';
import { localRead } from '../pins/api.ts';
import type { PlacedPin } from '../pins/placement.ts';
import { resolveTarget } from '../pins/references.ts';
import type { NameDeps, PolicyDeps } from './api.ts';
import { policyOfName, ruleOf } from './changes.ts';

export const smallBytesMax = 64 * 1024;
const smallBytesPerEditMax = 1024 * 1024;

export type EditContent =
  | { readonly file: AsyncIterable<Uint8Array> }
  /** The entries of an add. They must have one top-level entry. */
  | { readonly entries: AsyncIterable<AddEntry> }
  /** A CID or `@NAME`, with or without a path. `isOwn`: the API has read the CID in this name. */
  | { readonly source: string; readonly isOwn?: boolean }
  /** New nodes above blocks that the cluster has. */
  | { readonly built: BuiltFile };

/** The name that content is staged for. */
export interface StagingTarget {
  readonly name: string;
  readonly policy: PlacedPin;
  /** The CID of its current version, if it has one. */
  readonly current: CidText | null;
}

export async function stagingTargetOf(
  deps: PolicyDeps,
  name: string,
  record: NameRecord | null,
): Promise<StagingTarget> {
  const policy = await policyOfName(deps, record);
  const current = record?.versions[0].cid ?? null;
  return { name, policy: { ...policy, on: ruleOf(policy) }, current };
}

/** Places the content on the holders of the current version. */
export const addOptionsOf = ({ name, policy, current }: StagingTarget): AddOptions => ({
  ...policy,
  name,
  // Equal versions, such as those of empty buckets, share a pin that has only one of their names.
  replaces: current ?? undefined,
  keepsMetadata: true,
  bytesTotal: null,
  idempotencyKey: null,
});

/** Keeps content on `min` of a name's holders until `end`. */
export interface StagingStore {
  upload(target: StagingTarget, entries: AsyncIterable<AddEntry>): Promise<Linked>;
  link(target: StagingTarget, root: CID): Promise<Linked>;
  store(target: StagingTarget, built: BuiltFile): Promise<Linked>;
  end(): Promise<unknown>;
}

/** Reads until the file ends or exceeds `bytesMax`. `rest` is null if it has ended. */
async function readHead(file: AsyncIterable<Uint8Array>, bytesMax: number) {
  const reader = file[Symbol.asyncIterator]();
  const head: Uint8Array[] = [];
  for (let bytes = 0; bytes <= bytesMax;) {
    const { done, value } = await reader.next();
    if (done) return { head, rest: null };
    head.push(value);
    bytes += value.length;
  }
  return { head, rest: { [Symbol.asyncIterator]: () => reader } };
}

export interface ContentStager {
  /** Resolves once the content can be linked. */
  stage(content: EditContent): Promise<Linked>;
  /** Makes staged content an S3 object. */
  wrap(content: Linked, facts: ObjectFacts): Linked;
  readonly blocks: Edit['blocks'];
}

export function createStaging(
  deps: NameDeps,
  stagingStore: StagingStore,
  readTarget: () => Promise<StagingTarget>,
): ContentStager {
  const blocks: Edit['blocks'] = [];
  let smallBytes = 0;

  const upload = async (entries: AsyncIterable<AddEntry>): Promise<Linked> =>
    stagingStore.upload(await readTarget(), entries);

  async function link(source: string): Promise<Linked> {
    const target = await readTarget();
    const { cid, spelling } = await resolveTarget(deps, source, localRead);
    const root = parseCid(cid, 'cid');
    return stagingStore.link(target, spelling.startsWith('Qm') ? root.toV0() : root);
  }

  async function read(file: AsyncIterable<Uint8Array>): Promise<Linked> {
    const { head, rest } = await readHead(
      file,
      Math.min(smallBytesMax, smallBytesPerEditMax - smallBytes),
    );
    async function* content(): AsyncGenerator<Uint8Array> {
      yield* head;
      yield* rest ?? [];
    }
    if (rest !== null) return upload(Readable.from([{ path: 'file', content: content() }]));
    const keep = async (cid: CID, bytes: Uint8Array) => void blocks.push({ cid: `${cid}`, bytes });
    // A pooled buffer would be copied to the content thread with its whole pool.
    const bytes = new Uint8Array(Buffer.concat(head));
    const { root } = await importSmallFile(keep, { path: 'file', bytes });
    smallBytes += bytes.length;
    return { cid: root, size: bytes.length };
  }

  return {
    blocks,
    wrap: (content, facts) => {
      const { block, ...linked } = encodeObjectNode(content, facts);
      blocks.push({ cid: `${linked.cid}`, bytes: block });
      return linked;
    },
    stage: async (content) => {
      if ('file' in content) return read(content.file);
      if ('built' in content) return stagingStore.store(await readTarget(), content.built);
      return 'entries' in content ? upload(content.entries) : link(content.source);
    },
  };
}
