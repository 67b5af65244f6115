/**
 * Gathers the waiting edits of a name and forwards them to one holder, as release 0.4 does. It is
 * used while a member runs that release, and knows no idempotency keys.
 */
import { LRUCache } from 'lru-cache';
import { present } from '../../base/assert.ts';
import type { Ms, PeerId } from '../../base/brand.ts';
import { AgentError, asAgentError } from '../../base/error.ts';
import { latestRead, localRead } from '../../pins/api.ts';
import { pinNow } from '../../pins/listing.ts';
import { createBatcher, type Waiting } from '../../system/batcher.ts';
import { editsMax } from '../../wire/edit-command.ts';
import type { Edit, EditOutcome, EditRequest } from '../../wire/edit-message.ts';
import type { NameDeps } from '../api.ts';
import { batchBytesMax, batchChangesMax, bytesOfEdit } from '../edit/queue.ts';
import { applyEdits } from './edit-batch.ts';

const editorTtlMs: Ms = 1000;
/** The holder may wait a minute for copies, after a batch before this one has done so. */
const forwardTimeoutMs: Ms = 150_000;

export interface LegacyEdits {
  submit(name: string, edit: Edit): Promise<EditOutcome>;
  /** Applies the edits that another node has forwarded. */
  take(request: EditRequest): Promise<EditOutcome[]>;
}

/** An edit that expects a version must see it unchanged, so it begins a batch. */
function choose<T>(waiting: Waiting<Edit, T>[]): [Waiting<Edit, T>[], Waiting<Edit, T>[]] {
  let bytes = 0;
  let changes = 0;
  const end = waiting.findIndex(({ item }, at) => {
    bytes += bytesOfEdit(item);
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

export function createLegacyEdits(deps: NameDeps, stop: AbortSignal): LegacyEdits {
  const editors = new LRUCache<string, PeerId>({ max: 1000, ttl: editorTtlMs });
  const applyHere = byName((name, edits) => applyEdits(deps, name, edits, stop));
  const take: LegacyEdits['take'] = ({ name, edits }) =>
    Promise.all(edits.map((edit) => applyHere(name, edit)));
  const recordOf = async (name: string, how = localRead) =>
    (await deps.query('names.get', { name }, how)).value;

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

  async function forward(request: EditRequest): Promise<EditOutcome[]> {
    const editor = await editorOf(request.name);
    if (editor === undefined || editor === (deps.peerId() ?? editor)) return take(request);
    return deps.passEdits(editor, request, forwardTimeoutMs).catch((cause: unknown) => {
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

  const submit = byName(async (name, edits) => {
    const outcomes = await forward({ name, edits });
    // The edits are committed even if this node fails to catch up with them.
    await recordOf(name, latestRead()).catch(() => null);
    return outcomes;
  });

  return { submit, take };
}
