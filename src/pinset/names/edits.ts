/**
 * Edits a name in place. Each node gathers its waiting edits of a name and sends them to one holder
 * of the current version, which applies those of all nodes together. That choice only avoids
 * conflicts and transfers: the name moves by compare-and-set, so any node may apply edits.
 */
import type { AsyncLocalStorage } from 'node:async_hooks';
import { LRUCache } from 'lru-cache';
import { present } from '../../base/assert.ts';
import type { Ms, PeerId } from '../../base/brand.ts';
import { AgentError, asAgentError } from '../../base/error.ts';
import { ProblemError } from '../../base/problem-error.ts';
import { type NameSettings, settingsDefault } from '../../catalog/names.ts';
import { readNames } from '../../content/formats/entry-path.ts';
import { nameReferenceOf } from '../../content/formats/name-reference.ts';
import { currentCallerCheck } from '../../node/access/caller-check.ts';
import { createBatcher, type Waiting } from '../../system/batcher.ts';
import {
  changesMax,
  type Edit,
  type EditOutcome,
  type EditRequest,
  editsMax,
  type TreeChange,
} from '../../wire/edit-message.ts';
import { errorCodeOf } from '../../wire/frame.ts';
import { latestRead, localRead, type PinsetDeps, timeoutMsDefault } from '../api.ts';
import { pinNow } from '../pins/listing.ts';
import { currentPinOf, type Moved, type NameChange } from './changes.ts';
import { applyEdits } from './edit-batch.ts';
import { createStaging, type EditContent, type Home } from './edit-content.ts';
import { checkEdit } from './rules.ts';

/** Edits on this node that upload or wait. Each keeps up to 1 MiB, and most far less. */
const activeMax = 1024;
const batchBytesMax = 2 * 1024 * 1024;
const batchChangesMax = 2 * changesMax;
const editorLastsMs: Ms = 1000;
/** The holder may wait a minute for copies, after a batch before this one has done so. */
const passedMsMax: Ms = 150_000;

type Put = Extract<TreeChange, { type: 'put' }>;

export type FileChange =
  | Exclude<TreeChange, Put>
  | (Omit<Put, 'cid' | 'size'> & { readonly content: EditContent });

export interface NameEdit extends NameChange {
  /** Lets the edit link content from elsewhere into a public name, which makes that public. */
  readonly confirmPublic?: boolean | undefined;
  /** Ends the wait for the copies of an upload. */
  readonly signal?: AbortSignal;
}

export interface Edits {
  /** Makes all of the changes or none. Resolves once this node has applied the new version. */
  edit(change: NameEdit, changes: readonly FileChange[]): Promise<Moved>;
  /** Applies the edits that another node has passed. */
  take(request: EditRequest): Promise<EditOutcome[]>;
}

type Settled = { readonly outcome: EditOutcome; readonly settings: NameSettings };

const bytesOf = ({ blocks, changes }: Edit): number =>
  blocks.reduce((sum, { bytes }) => sum + bytes.length, Buffer.byteLength(JSON.stringify(changes)));

/** An edit that expects a version must see it unchanged, so it begins a batch. */
function choose<T>(waiting: Waiting<Edit, T>[]): [Waiting<Edit, T>[], Waiting<Edit, T>[]] {
  let bytes = 0;
  let changes = 0;
  const end = waiting.findIndex(({ item }, at) => {
    bytes += bytesOf(item);
    changes += item.changes.length;
    const isFull = at >= editsMax || bytes > batchBytesMax || changes > batchChangesMax;
    return at > 0 && (isFull || item.expectedVersion !== null);
  });
  return end < 0 ? [waiting, []] : [waiting.slice(0, end), waiting.slice(end)];
}

/** One batcher for each name that has edits waiting. */
function byName<T>(run: (name: string, edits: Edit[]) => Promise<T[]>) {
  const queues = new Map<string, { count: number; add: (edit: Edit) => Promise<T> }>();
  const queueOf = (name: string) => ({
    count: 0,
    add: createBatcher<Edit, T>({
      choose,
      run: async (batch) => {
        const edits = batch.map(({ item }) => item);
        const results = await run(name, edits);
        for (const [at, { resolve }] of batch.entries())
          resolve(present(results[at], 'the outcome of an edit'));
      },
    }),
  });
  return (name: string, edit: Edit): Promise<T> => {
    const queue = queues.get(name) ?? queueOf(name);
    queues.set(name, queue);
    queue.count += 1;
    return queue.add(edit).finally(() => {
      queue.count -= 1;
      if (queue.count === 0) queues.delete(name);
    });
  };
}

function checkChanges(changes: readonly FileChange[]): void {
  if (changes.length === 0 || changes.length > changesMax)
    throw new AgentError('bad-request', `an edit has 1 to ${changesMax} changes`);
  for (const change of changes)
    for (const path of 'path' in change ? [change.path] : [change.from, change.to]) readNames(path);
}

const linksOutside = (name: string, change: FileChange): boolean =>
  change.type === 'put' &&
  'source' in change.content &&
  nameReferenceOf(change.content.source)?.name !== name;

/** `outside` runs work without the context of a request, such as the check of its token. */
export function createEdits(
  deps: PinsetDeps,
  stop: AbortSignal,
  outside: ReturnType<typeof AsyncLocalStorage.snapshot>,
): Edits {
  const editors = new LRUCache<string, PeerId>({ max: 1000, ttl: editorLastsMs });
  const applyHere = byName((name, edits) => applyEdits(deps, name, edits, stop));
  const take: Edits['take'] = ({ name, edits }) =>
    Promise.all(edits.map((edit) => applyHere(name, edit)));
  const recordOf = async (name: string, how = localRead) =>
    (await deps.query('names.get', { name }, how)).value;
  let active = 0;

  /** All nodes choose the same holder, as long as they see the same copies. */
  async function editorOf(name: string): Promise<PeerId | undefined> {
    if (editors.has(name)) return editors.get(name);
    const record = await recordOf(name);
    const pin = record && (await pinNow(deps, record.versions[0].cid));
    const holders = pin?.copies.filter(({ verified, status }) => verified && status !== null);
    const [editor] = (holders ?? []).map(({ peerId }) => peerId).sort();
    if (editor !== undefined) editors.set(name, editor);
    return editor;
  }

  async function pass(request: EditRequest): Promise<EditOutcome[]> {
    const editor = await editorOf(request.name);
    if (editor === undefined || editor === (deps.peerId() ?? editor)) return take(request);
    return deps.passEdits(editor, request, passedMsMax).catch((cause: unknown) => {
      editors.delete(request.name);
      const { code, message } = asAgentError(cause);
      // An older release does not know the request. This node then says which members those are.
      if (code === 'not-built') return take(request);
      if (code === 'overloaded' || code === 'forbidden') throw cause;
      const advice = 'read the path before you repeat the edit';
      const text = `the holder that applies the edits gave no answer (${message}); ${advice}`;
      throw new AgentError('outcome-unknown', text, { cause });
    });
  }

  const submit = byName(async (name, edits): Promise<Settled[]> => {
    const outcomes = await pass({ name, edits });
    // The edits hold even if this node fails to catch up with them.
    const record = await recordOf(name, latestRead(timeoutMsDefault)).catch(() => null);
    const settings = record?.settings ?? settingsDefault;
    return outcomes.map((outcome) => ({ outcome, settings }));
  });

  async function stagedEdit(change: NameEdit, changes: readonly FileChange[]): Promise<Settled> {
    const { name, expectedVersion = null, signal = stop } = change;
    const mustStayPrivate = !change.confirmPublic && changes.some((one) => linksOutside(name, one));
    const terms = { expectedVersion, mustStayPrivate };
    async function homeOf(): Promise<Home> {
      // The edit is checked again in its turn. Here that saves an upload that would be refused.
      const record = await recordOf(name, latestRead(change.timeoutMs));
      checkEdit(name, record, terms);
      return { name, pin: await currentPinOf(deps, record) };
    }
    const staging = createStaging(deps, homeOf, signal);
    try {
      const staged: TreeChange[] = [];
      for (const one of changes) {
        if (one.type !== 'put') {
          staged.push(one);
          continue;
        }
        const { content, ...put } = one;
        const { cid, size } = await staging.stage(content);
        staged.push({ ...put, cid: `${cid}`, size });
      }
      const edit = { ...terms, changes: staged, blocks: staging.blocks };
      if (bytesOf(edit) > batchBytesMax)
        throw new AgentError('too-large', 'the paths of this edit are too long; split it');
      await currentCallerCheck()?.(change.timeoutMs);
      return await outside(submit, name, edit);
    } finally {
      await outside(staging.end);
    }
  }

  return {
    take,
    edit: async (change, changes) => {
      checkChanges(changes);
      if (active >= activeMax)
        throw new AgentError('overloaded', `${activeMax} edits are under way already; try later`);
      active += 1;
      const { outcome, settings } = await stagedEdit(change, changes).finally(() => {
        active -= 1;
      });
      if ('cid' in outcome) return { ...outcome, settings };
      throw new ProblemError(errorCodeOf(outcome.code), outcome.message, outcome.members);
    },
  };
}
