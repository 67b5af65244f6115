/**
 * Brings the content of an edit to the name's holders before the edit waits for its turn, so that a
 * large or slow upload delays no other edit. A small file travels with the edit. Anything else gets
 * a temporary pin.
 */
import { Readable } from 'node:stream';
import type { CID } from 'multiformats/cid';
import { present } from '../../base/assert.ts';
import type { CidText, LogIndex, Ms } from '../../base/brand.ts';
import { AgentError } from '../../base/error.ts';
import type { Holds } from '../../catalog/holds.ts';
import { type Copies, pinPut, replacing } from '../../catalog/pin-request.ts';
import type { PinRecord } from '../../catalog/query-pins.ts';
import type { AddEntry } from '../../content/api.ts';
import { parseCid } from '../../content/formats/cid-text.ts';
import { type Linked, linkedOf } from '../../content/formats/tree-edit/folder-blocks.ts';
import { importFileNode } from '../../content/formats/unixfs-import.ts';
import { commit, type Plan } from '../../node/replica/commit.ts';
import type { AddOptions, PlanAdd, StoredRoot } from '../../replication/add.ts';
import { isStoring } from '../../replication/plan/observed.ts';
import type { Edit } from '../../wire/edit-message.ts';
import { temporaryName } from '../../wire/reserved-keys.ts';
import { localRead, type PinsetDeps, plainWrite } from '../api.ts';
import { holdsOf, proposerOf } from '../pins/changes.ts';
import type { PlacedPin } from '../pins/placement.ts';
import { blockLoader, resolveTarget } from '../references.ts';

/** If its node dies, a temporary pin goes after this time. */
const temporaryMs: Ms = 86_400_000;
const smallBytesMax = 64 * 1024;
const smallBytesPerEditMax = 1024 * 1024;

export type EditContent =
  | { readonly file: AsyncIterable<Uint8Array> }
  /** The entries of an add. They must have one top-level entry. */
  | { readonly entries: AsyncIterable<AddEntry> }
  /** A CID or `@NAME`, with or without a path. */
  | { readonly source: string };

/** A pin that this request has made. */
export interface TemporaryPin {
  readonly cid: CidText;
  readonly version: LogIndex;
}

/** A name, with the pin of its current version if it has one. */
export interface Home {
  readonly name: string;
  readonly pin: PinRecord | null;
}

export const policyOf = (deps: PinsetDeps, { pin }: Home): PlacedPin => {
  const { min, max }: Copies = pin ?? deps.copiesDefault;
  return { min, max, on: pin?.on };
};

/** The name places the content on the holders of the current version. */
export const addOptionsOf = (deps: PinsetDeps, home: Home): AddOptions => ({
  ...policyOf(deps, home),
  name: home.name,
  keepsMetadata: true,
  bytesTotal: null,
  idempotencyKey: null,
});

export interface Pinned {
  readonly cid: CidText;
  readonly min: number;
  /** null if the content had a pin already. */
  readonly made: TemporaryPin | null;
}

async function planTemporary(
  deps: PinsetDeps,
  home: Home,
  root: Pick<StoredRoot, 'cid' | 'commands'> & Partial<StoredRoot>,
): Promise<Plan<Pinned>> {
  const { cid, commands, bytes = null, blocks = null } = root;
  const { pin }: Holds = await holdsOf(deps, cid, localRead);
  if (pin !== null) return { commands: [], result: () => ({ cid, min: pin.min, made: null }) };
  const expiresAtMs = deps.clusterWallMs() + temporaryMs;
  const request = { ...policyOf(deps, home), name: temporaryName, expiresAtMs };
  const put = pinPut(cid, request, { bytes, blocks, expectedVersion: 0 });
  return {
    commands: [home.pin === null ? put : replacing(put, home.pin.cid), ...commands],
    result: (index) => ({ cid, min: put.min, made: { cid, version: present(index, 'an entry') } }),
  };
}

export const temporaryPlanOf =
  (deps: PinsetDeps, home: Home): PlanAdd<Pinned> =>
  ([root]) =>
    planTemporary(deps, home, root);

/** A pin that has changed since belongs to someone else. One that stays expires. */
export async function removeTemporary(deps: PinsetDeps, made: TemporaryPin | null): Promise<void> {
  if (made === null) return;
  const command = { type: 'pin.rm', cid: made.cid, expectedVersion: made.version } as const;
  await proposerOf(deps, plainWrite)(command, 1).catch(() => undefined);
}

/** A cluster with fewer nodes than `min` has a copy on each. Throws `timeout`. */
export async function waitForHolders(
  deps: PinsetDeps,
  { cid, min }: Pinned,
  { bytes, signal }: { readonly bytes: number; readonly signal: AbortSignal },
): Promise<void> {
  const members = await deps.stores().taggedMembers();
  const needed = Math.min(min, Math.max(1, members.filter(({ role }) => isStoring(role)).length));
  const timeoutMs = 60_000 + Math.ceil(bytes / 1000);
  await deps
    .waitForCopies({ cid, min: needed, isSmall: true, timeoutMs, signal })
    .catch((cause) => {
      if (!(cause instanceof AgentError) || cause.code !== 'timeout') throw cause;
      const why = cause.message.replace(/^.*? is stored and pinned, but /, '');
      throw new AgentError('unavailable', `the edit was not made: ${why}`, { cause });
    });
}

/** Reads as much as a small file has. `rest` is null if that was all. */
async function headOf(file: AsyncIterable<Uint8Array>, bytesMax: number) {
  const reader = file[Symbol.asyncIterator]();
  const head: Uint8Array[] = [];
  for (let bytes = 0; bytes <= bytesMax; ) {
    const { done, value } = await reader.next();
    if (done) return { head, rest: null };
    head.push(value);
    bytes += value.length;
  }
  return { head, rest: { [Symbol.asyncIterator]: () => reader } };
}

export interface Staging {
  /** Resolves once the content can be linked. */
  stage(content: EditContent): Promise<Linked>;
  readonly blocks: Edit['blocks'];
  /** Removes the temporary pins. */
  end(): Promise<unknown>;
}

export function createStaging(
  deps: PinsetDeps,
  homeOf: () => Promise<Home>,
  signal: AbortSignal,
): Staging {
  const blocks: Edit['blocks'] = [];
  const made: (TemporaryPin | null)[] = [];
  let smallBytes = 0;

  async function copied(pinned: Pinned, root: CID): Promise<Linked> {
    made.push(pinned.made);
    const linked = await linkedOf(root, blockLoader(deps, root));
    await waitForHolders(deps, pinned, { bytes: linked.size, signal });
    return linked;
  }

  async function upload(entries: AsyncIterable<AddEntry>): Promise<Linked> {
    const home = await homeOf();
    const { result } = await deps.add(
      entries,
      addOptionsOf(deps, home),
      temporaryPlanOf(deps, home),
    );
    return copied(result, parseCid(result.cid, 'cid'));
  }

  async function link(source: string): Promise<Linked> {
    const { cid, spelling } = await resolveTarget(deps, source, localRead);
    const home = await homeOf();
    const plan = () => planTemporary(deps, home, { cid, commands: [] });
    const root = parseCid(cid, 'cid');
    const pinned = await commit(proposerOf(deps, plainWrite), plan);
    return copied(pinned, spelling.startsWith('Qm') ? root.toV0() : root);
  }

  async function read(file: AsyncIterable<Uint8Array>): Promise<Linked> {
    const { head, rest } = await headOf(
      file,
      Math.min(smallBytesMax, smallBytesPerEditMax - smallBytes),
    );
    async function* content(): AsyncGenerator<Uint8Array> {
      yield* head;
      yield* rest ?? [];
    }
    if (rest !== null) return upload(Readable.from([{ path: 'file', content: content() }]));
    const keep = async (cid: CID, bytes: Uint8Array) => void blocks.push({ cid: `${cid}`, bytes });
    const { cid, size } = await importFileNode(keep, content());
    smallBytes += Number(size);
    return { cid, size: Number(size) };
  }

  return {
    blocks,
    stage: (content) => {
      if ('file' in content) return read(content.file);
      return 'entries' in content ? upload(content.entries) : link(content.source);
    },
    end: () => Promise.all(made.map((pin) => removeTemporary(deps, pin))),
  };
}
