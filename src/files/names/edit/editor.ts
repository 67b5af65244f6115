/**
 * Applies the waiting edits of a name as one new state. The holders store it in one round, and once
 * `min` of them have it, one entry pins it and moves the name. If the name moved earlier, the loss
 * of one node could leave a version that nobody can read or edit.
 *
 * The entry is refused if the name has changed since it was read, so it also proves that the batch
 * saw every earlier write. A batch without an entry needs a catch-up for that.
 */
import { isDeepStrictEqual } from 'node:util';
import { backoffMs } from '#base/backoff.ts';
import type { CidText, LogIndex, Ms } from '#base/brand.ts';
import type { ErrorCode } from '#base/error.ts';
import type { CommandOf, SimpleCommand } from '#base/wire/cluster/command.ts';
import { editsMax } from '#base/wire/files/edit-command.ts';
import type { Edit, EditOutcome, EditRefusal } from '#base/wire/files/edit-message.ts';
import type { Prepare } from '#base/wire/files/edit-protocol.ts';
import { isOpen } from '#cluster/catalog/names/edit-rows.ts';
import { type NameRecord, writeName } from '#cluster/catalog/names/names.ts';
import type { EditBase } from '#cluster/catalog/names/query-edits.ts';
import { attempt, both, type Procedure } from '#replication/machine/runtime.ts';
import { isContentAtFault } from './answers.ts';
import { type AppliedTree, commitMsMin, type EditContext, type Holders } from './api.ts';
import { type Replicator, type StoredCopies, silentMs } from './copies.ts';
import { planEntry } from './entry.ts';
import { placeNextState } from './holders.ts';
import { findHoles, inheritedHoles } from './holes.ts';
import {
  createQueues,
  decide,
  finish,
  isUndecided,
  logTimeoutOf,
  notify,
  notMade,
  type PendingEdit,
  type Queue,
  refusalOf,
  unknownOutcome,
} from './queue.ts';
import { checkEdit, type Quota } from './rules.ts';
import type { Shortages } from './shortages.ts';
import type { Turns } from './turns.ts';

/** For this long after its own entry, the editor expects to know the name's current version. */
const currentForMs: Ms = 1000;
const retry = { firstMs: 100, maxMs: 1000 };
const namesMax = 1000;

/** After these errors the entry may be committed. */
const unknownOutcomeCodes: readonly ErrorCode[] = [
  'outcome-unknown',
  'session-expired',
  'internal',
];
/** Errors that a single edit of a batch may cause. */
const singleEditCodes: readonly string[] = [
  'bad-request',
  'too-large',
  'not-found',
  'conflict',
  'disk-full',
];

const noQuorum = notMade('no leader with a majority has answered', 'no-quorum');

/** What the editor remembers of a name between its batches. */
interface EditorState {
  /** The editor's last entry, unless something may have changed the name since. */
  committed: { readonly index: LogIndex; readonly atMs: Ms } | null;
  /** Halved after a failure that one edit may have caused, so that the others get through. */
  batchMax: number;
  failures: number;
  /** The holes that the last search found. Cleared once a holder has a complete state. */
  holes: readonly CidText[];
}

/** One attempt to commit a batch. */
interface Round {
  readonly name: string;
  readonly queue: Queue;
  readonly editorState: EditorState;
  readonly batch: readonly PendingEdit[];
  readonly base: EditBase;
  readonly leaseIndex: LogIndex;
  /** The edits that the new state has. */
  readonly accepted: readonly PendingEdit[];
  /** The refusals of the others. They are valid only if the base was current. */
  readonly refusals: ReadonlyMap<PendingEdit, EditRefusal>;
  readonly tree: AppliedTree;
}

/** The fields that the edits were checked against. If one changes, the batch is retried. */
const preconditionsOf = (record: NameRecord | null): unknown =>
  record && [
    record.versions[0].version,
    record.settings.public,
    record.settings.follow,
    record.settings.copies,
    record.settings.quotaBytes,
  ];

/** Ends the edits that the catalog would refuse to claim. */
function endUnclaimable(batch: readonly PendingEdit[], base: EditBase): void {
  const tickets = [...base.tickets];
  const keys = [...base.keys];
  for (const pending of batch) {
    const { edit, ticket } = pending;
    const record = ticket && tickets.shift();
    const used = edit.idempotency && keys.shift();
    if (edit.token !== null && base.revoked.includes(edit.token))
      finish([pending], notMade(`the API token ${edit.token} was revoked`, 'unauthorized'));
    else if (used?.made && used.requestHash === edit.idempotency?.requestHash)
      finish([pending], used.made);
    else if (used)
      finish([pending], notMade('this idempotency key came with another request', 'conflict'));
    else if (record && (ticket.since < base.fence.tickets || !isOpen(record, ticket.place)))
      finish([pending], null);
  }
}

function claimOf(
  { accepted, leaseIndex }: Round,
  cid: CidText,
  version: LogIndex | null,
): CommandOf<'edit.claim'> {
  const forwarded = Map.groupBy(
    accepted.flatMap(({ ticket }) => ticket ?? []),
    ({ id }) => id,
  );
  const tickets = [...forwarded].map(([id, all]) => {
    return { id, since: all[0]?.since ?? 0, places: all.map(({ place }) => place) };
  });
  const keys = accepted.flatMap(({ edit }) => edit.idempotency ?? []);
  const tokens = [...new Set(accepted.flatMap(({ edit }) => edit.token ?? []))];
  return { type: 'edit.claim', leaseIndex, cid, version, tickets, keys, tokens };
}

function decideAll({ batch, refusals }: Round, made: EditOutcome): void {
  for (const pending of batch) decide(pending, refusals.get(pending) ?? made);
}

interface EditorParts {
  readonly replicator: Replicator;
  readonly turns: Turns;
  readonly shortages: Shortages;
}

export function createEditor(
  context: EditContext,
  { replicator, turns, shortages }: EditorParts,
): (name: string, edits: readonly PendingEdit[]) => void {
  const { runtime, query } = context;
  const editorStates = new Map<string, EditorState>();

  function editorStateOf(name: string): EditorState {
    const editorState = editorStates.get(name) ?? {
      committed: null,
      batchMax: editsMax,
      failures: 0,
      holes: [],
    };
    if (!editorStates.has(name) && editorStates.size >= namesMax) editorStates.clear();
    editorStates.set(name, editorState);
    return editorState;
  }

  function fail(
    editorState: EditorState,
    batch: readonly PendingEdit[],
    refusal: EditRefusal,
    mayBeOneEdit: boolean,
  ): void {
    if (mayBeOneEdit && batch.length > 1) editorState.batchMax = Math.ceil(batch.length / 2);
    else finish(batch, refusal);
  }

  function* readBase(name: string, batch: readonly PendingEdit[]): Procedure<EditBase> {
    return yield* query('edits.base', {
      name,
      tickets: batch.flatMap(({ ticket }) => ticket ?? []),
      keys: batch.flatMap(({ edit }) => edit.idempotency?.key ?? []),
      tokens: [...new Set(batch.flatMap(({ edit }) => edit.token ?? []))],
    });
  }

  /** The parts of the uploads that these edits complete count as files, and not a second time. */
  function* quotaOf(record: NameRecord | null, edits: readonly Edit[]): Procedure<Quota | null> {
    const quotaBytes = record?.settings.quotaBytes;
    if (!quotaBytes) return null;
    const without = edits.flatMap(({ completes }) => completes ?? []);
    const partBytes = yield* query('uploads.partBytes', { name: record.name, without });
    return { quotaBytes, partBytes };
  }

  function* applyTree(name: string, batch: readonly PendingEdit[], { record }: EditBase) {
    const refusals = new Map<PendingEdit, EditRefusal>();
    for (const pending of batch)
      try {
        checkEdit(name, record, pending.edit);
      } catch (thrown) {
        refusals.set(pending, refusalOf(thrown));
      }
    const allowed = batch.filter((pending) => !refusals.has(pending));
    const base = record?.versions[0].cid ?? null;
    const edits = allowed.map(({ edit }) => edit);
    const quota = yield* quotaOf(record, edits);
    const tree = yield* runtime.call('tree.apply', { name, base, edits, quota });
    for (const [at, pending] of allowed.entries()) {
      const refusal = tree.refusals[at];
      if (refusal) refusals.set(pending, refusal);
    }
    return { tree, refusals, accepted: batch.filter((pending) => !refusals.has(pending)) };
  }

  /** Returns null if the holders have not stored the DAG. The batch may then be tried again. */
  function* store(
    round: Round,
    dag: Pick<Prepare, 'cid' | 'wantedBy'>,
    holders: Holders,
  ): Procedure<StoredCopies | null> {
    const { name, queue, editorState, batch, accepted, tree } = round;
    const edits = accepted.map(({ edit }) => edit);
    const blocks = [...edits.flatMap((edit) => edit.blocks), ...tree.blocks];
    const holes = inheritedHoles(editorState.holes, edits);
    const begunMs = runtime.nowMs();
    const keepWaiting = (refusal: EditRefusal): boolean => {
      if (runtime.nowMs() - begunMs >= silentMs) shortages.note(name, round.base, refusal, begunMs);
      queue.timeoutRefusal = refusal;
      return accepted.every(isUndecided);
    };
    const copies = yield* replicator.replicate({
      stream: name,
      request: { ...dag, blocks, ...(holes.length > 0 && { holes }) },
      holders,
      keepWaiting,
    });
    if ('confirmed' in copies || isContentAtFault(copies)) shortages.clear(name);
    else shortages.note(name, round.base, copies.refusal, begunMs);
    if ('confirmed' in copies) {
      editorState.holes = copies.withHoles.length < copies.confirmed.length ? [] : holes;
      return copies;
    }
    editorState.failures += 1;
    editorState.committed = null;
    const known = editorState.holes;
    if (copies.mayLackBlock) editorState.holes = yield* findHoles(context, round.base);
    if (editorState.holes.some((hole) => !known.includes(hole))) return null;
    if (copies.isFinal) fail(editorState, batch, copies.refusal, true);
    else if (accepted.every(isUndecided))
      yield* runtime.sleep(backoffMs(retry, editorState.failures));
    return null;
  }

  function* commit(
    round: Round,
    cid: CidText,
    version: LogIndex | null,
    commands: SimpleCommand[],
  ): Procedure {
    const { name, queue, editorState, batch, accepted } = round;
    // The state has the changes of an edit that was refused meanwhile, or is about to be.
    const hasExpired = (one: PendingEdit): boolean =>
      !isUndecided(one) || one.deadlineMs <= runtime.nowMs();
    if (accepted.some(hasExpired)) return;
    if (turns.isTaken(name)) return;
    for (const pending of batch) pending.isSent = true;
    editorState.committed = null;
    queue.timeoutRefusal = noQuorum;
    const command = {
      type: 'batch' as const,
      commands: [claimOf(round, cid, version), ...commands],
    };
    const timeoutMs = logTimeoutOf(runtime, batch);
    const proposal = runtime.call('propose', { command, timeoutMs });
    const outcome = yield* attempt(turns.proposing(name, proposal));
    if (!outcome.ok) {
      const isUnknown = unknownOutcomeCodes.includes(outcome.error.code);
      return finish(
        batch,
        isUnknown ? unknownOutcome(outcome.error.message) : refusalOf(outcome.error),
      );
    }
    const result = outcome.value;
    if (!result.ok) {
      queue.timeoutRefusal = notMade(`too many changes of name ${name} came between`, 'overloaded');
      return finish(batch, result.code === 'conflict' ? null : notMade(result.detail, result.code));
    }
    decideAll(round, { cid, version: version ?? result.index, moved: version === null });
    editorState.committed = { index: result.index, atMs: runtime.nowMs() };
    editorState.batchMax = Math.min(editsMax, 2 * editorState.batchMax);
    editorState.failures = 0;
    // The client's next read must see its edit. The edit is committed even if this fails.
    if (context.appliedIndex() < result.index)
      yield* attempt(runtime.call('catalog.catchUp', { timeoutMs: commitMsMin }));
    notify(batch);
  }

  function* move(round: Round, cid: CidText): Procedure {
    const { name, base, leaseIndex, tree } = round;
    const { policy, holders, allocationOf } = yield* placeNextState(context, name, base);
    const storing = store(round, { cid, wantedBy: { name, index: leaseIndex } }, holders);
    const [copies, rows] = yield* both(runtime, storing, query('edits.rows', { name, cid }));
    if (copies === null) return;
    if (!isDeepStrictEqual(preconditionsOf(rows.record), preconditionsOf(base.record)))
      return finish(round.batch, null);
    const { bytesDone: bytes, blocks, lacksOnlyHoles } = copies.copy;
    const types = round.accepted.flatMap(({ edit }) => edit.changes.map(({ type }) => type));
    const isDeletion = tree.hasLoss && types.includes('delete');
    const hasRemoval = isDeletion || types.includes('remove') || types.includes('move');
    const newState = {
      name,
      cid,
      ...(lacksOnlyHoles ? { bytes: null, blocks: null } : { bytes, blocks }),
      policy,
      allocation: allocationOf(cid, copies, replicator),
      hasLoss: tree.hasLoss,
      hasRemoval,
      onlyRemoves: types.every((type) => type === 'remove' || type === 'delete'),
      isDeletion,
      isNewBucket: round.accepted.some(({ edit }) => edit.bucket === 'new'),
    };
    const entryContext = { wallMs: context.wallMs(), isSearchEnabled: context.isSearchEnabled() };
    yield* commit(
      round,
      cid,
      null,
      planEntry(newState, rows, { ...entryContext, inUse: replicator.inUse(name) }),
    );
  }

  /**
   * Answers a batch that has changed nothing. A put still guarantees `min` complete copies, so its
   * blocks are sent to the holders, which also repairs a damaged file.
   */
  function* confirmUnchanged(round: Round, record: NameRecord): Procedure {
    const { name, base, accepted } = round;
    const [{ cid, version }] = record.versions;
    if (accepted.some(({ edit }) => edit.changes.some(({ type }) => type === 'put'))) {
      const { holders } = yield* placeNextState(context, name, base);
      if ((yield* store(round, { cid, wantedBy: { upload: name, forMs: 0 } }, holders)) === null)
        return;
    }
    // Record the idempotency key, or a retry would be applied after the name has changed.
    if (accepted.some(({ edit }) => edit.idempotency !== null)) {
      const { versions, settings } = record;
      return yield* commit(round, cid, version, writeName(name, record, { versions, settings }));
    }
    round.editorState.failures = 0;
    decideAll(round, { cid, version, moved: false });
    notify(round.batch);
  }

  function* tryBatch(
    name: string,
    queue: Queue,
    editorState: EditorState,
    taken: readonly PendingEdit[],
  ): Procedure {
    const { committed } = editorState;
    const isBaseCurrent =
      committed !== null &&
      committed.index <= context.appliedIndex() &&
      runtime.nowMs() - committed.atMs < currentForMs;
    if (!isBaseCurrent) {
      if (editorState.failures === 0) queue.timeoutRefusal = noQuorum;
      yield* runtime.call('catalog.catchUp', { timeoutMs: logTimeoutOf(runtime, taken) });
    }
    const appliedIndex = context.appliedIndex();
    const base = yield* readBase(name, taken);
    endUnclaimable(taken, base);
    const batch = taken.filter(isUndecided);
    if (batch.length === 0) return;
    if (editorState.failures === 0)
      queue.timeoutRefusal = notMade(`the folders of ${name} were not read in time`);
    const { record, fence } = base;
    const leaseIndex = Math.max(appliedIndex, record?.rowVersion ?? 0, fence.leases);
    const round = {
      name,
      queue,
      editorState,
      batch,
      base,
      leaseIndex,
      ...(yield* applyTree(name, batch, base)),
    };
    if (round.tree.root !== null) return yield* move(round, round.tree.root);
    if (isBaseCurrent) editorState.committed = null;
    else if (record !== null) yield* confirmUnchanged(round, record);
    else for (const [pending, refusal] of round.refusals) finish([pending], refusal);
  }

  function* work(name: string, queue: Queue): Procedure {
    const editorState = editorStateOf(name);
    const wasBaseAssumed = editorState.committed !== null;
    const batch = queue.batch(editorState.batchMax);
    if (batch.length === 0) return;
    const outcome = yield* attempt(tryBatch(name, queue, editorState, batch));
    if (outcome.ok) return;
    editorState.committed = null;
    // The failure may come from a base that is no longer current.
    if (wasBaseAssumed && outcome.error.code !== 'no-quorum') return;
    const mayBeOneEdit = singleEditCodes.includes(outcome.error.code);
    fail(editorState, batch, refusalOf(outcome.error), mayBeOneEdit);
  }

  function* workBetweenTurns(name: string, queue: Queue): Procedure {
    if (turns.isTaken(name)) {
      const editorState = editorStateOf(name);
      editorState.committed = null;
      if (editorState.failures === 0)
        queue.timeoutRefusal = notMade(`another change of name ${name} came first`, 'overloaded');
    }
    yield* turns.after(name, work(name, queue));
  }

  return createQueues(runtime, workBetweenTurns);
}
