/**
 * Applies the waiting edits of a name as one new state. The holders store it in one round, and once
 * `min` of them have it, one entry pins it and moves the name. If the name moved earlier, the loss
 * of one node could leave a version that nobody can read or edit.
 *
 * The entry is refused if the name has changed since it was read, so it also proves that the batch
 * saw every earlier write. A batch without an entry needs a catch-up for that.
 */
import { isDeepStrictEqual } from 'node:util';
import { backoffMs } from '../../base/backoff.ts';
import type { CidText, LogIndex, Ms } from '../../base/brand.ts';
import type { ErrorCode } from '../../base/error.ts';
import { isOpen } from '../../catalog/edit-rows.ts';
import { type NameRecord, writeName } from '../../catalog/names.ts';
import type { EditBase } from '../../catalog/query-edits.ts';
import { attempt, both, type Procedure } from '../../replication/machine/runtime.ts';
import type { CommandOf, SimpleCommand } from '../../wire/command.ts';
import { editsMax } from '../../wire/edit-command.ts';
import type { Edit, EditOutcome, Refusal } from '../../wire/edit-message.ts';
import type { Prepare } from '../../wire/edit-protocol.ts';
import { type AppliedTree, type EditContext, type Holders, settleMs } from './api.ts';
import type { Copying, Gathered } from './copies.ts';
import { planEntry } from './entry.ts';
import { place } from './holders.ts';
import { findHoles, inheritedHoles } from './holes.ts';
import {
  createQueues,
  decide,
  end,
  isUndecided,
  logTimeOf,
  notMade,
  type Queue,
  refusalOf,
  tell,
  unknownOutcome,
  type Waiting,
} from './queue.ts';
import { checkEdit, type Quota } from './rules.ts';

/** For this long after its own entry, the editor expects to know the name's current version. */
const currentForMs: Ms = 1000;
const retry = { firstMs: 100, maxMs: 1000 };
const namesMax = 1000;

/** After these errors the entry may be committed. */
const unknownCodes: readonly ErrorCode[] = ['outcome-unknown', 'session-expired', 'internal'];
/** One edit alone may be the cause of these. */
const ownFaults: readonly string[] = [
  'bad-request',
  'too-large',
  'not-found',
  'conflict',
  'disk-full',
];

const noQuorum = notMade('no leader with a majority has answered', 'no-quorum');

/** What the editor remembers of a name between its batches. */
interface Memory {
  /** The editor's last entry, unless something may have changed the name since. */
  committed: { readonly index: LogIndex; readonly atMs: Ms } | null;
  /** Halved after a failure that one edit may have caused, so that the others get through. */
  batchMax: number;
  failures: number;
  /** Those that the last search found, until a holder has a state whole. */
  holes: readonly CidText[];
}

/** One try of a batch. */
interface Round {
  readonly name: string;
  readonly queue: Queue;
  readonly memory: Memory;
  readonly batch: readonly Waiting[];
  readonly base: EditBase;
  readonly leaseIndex: LogIndex;
  /** The edits that the new state has. */
  readonly accepted: readonly Waiting[];
  /** The refusals of the others. They stand only if the base was current. */
  readonly refusals: ReadonlyMap<Waiting, Refusal>;
  readonly tree: AppliedTree;
}

/** What an edit was judged by. Other changes of the name's row do not concern it. */
const termsOf = (record: NameRecord | null): unknown =>
  record && [
    record.versions[0].version,
    record.settings.public,
    record.settings.follow,
    record.settings.copies,
    record.settings.quotaBytes,
  ];

/** Ends the edits that the catalog would refuse to claim. */
function endUnclaimable(batch: readonly Waiting[], base: EditBase): void {
  const tickets = [...base.tickets];
  const keys = [...base.keys];
  for (const waiting of batch) {
    const { edit, ticket } = waiting;
    const record = ticket && tickets.shift();
    const used = edit.idempotency && keys.shift();
    if (edit.token !== null && base.revoked.includes(edit.token))
      end([waiting], notMade(`the API token ${edit.token} was revoked`, 'unauthorized'));
    else if (used?.made && used.requestHash === edit.idempotency?.requestHash)
      end([waiting], used.made);
    else if (used)
      end([waiting], notMade('this idempotency key came with another request', 'conflict'));
    else if (record && (ticket.since < base.fence.tickets || !isOpen(record, ticket.place)))
      end([waiting], null);
  }
}

function claimOf(
  { accepted, leaseIndex }: Round,
  cid: CidText,
  version: LogIndex | null,
): CommandOf<'edit.claim'> {
  const passed = Map.groupBy(
    accepted.flatMap(({ ticket }) => ticket ?? []),
    ({ id }) => id,
  );
  const tickets = [...passed].map(([id, all]) => {
    return { id, since: all[0]?.since ?? 0, places: all.map(({ place }) => place) };
  });
  const keys = accepted.flatMap(({ edit }) => edit.idempotency ?? []);
  const tokens = [...new Set(accepted.flatMap(({ edit }) => edit.token ?? []))];
  return { type: 'edit.claim', leaseIndex, cid, version, tickets, keys, tokens };
}

function decideAll({ batch, refusals }: Round, made: EditOutcome): void {
  for (const waiting of batch) decide(waiting, refusals.get(waiting) ?? made);
}

export function createEditor(
  context: EditContext,
  copying: Copying,
): (name: string, edits: readonly Waiting[]) => void {
  const { runtime, query } = context;
  const memories = new Map<string, Memory>();

  function memoryOf(name: string): Memory {
    const memory = memories.get(name) ?? {
      committed: null,
      batchMax: editsMax,
      failures: 0,
      holes: [],
    };
    if (!memories.has(name) && memories.size >= namesMax) memories.clear();
    memories.set(name, memory);
    return memory;
  }

  function fail(memory: Memory, batch: readonly Waiting[], refusal: Refusal, isOwn: boolean): void {
    if (isOwn && batch.length > 1) memory.batchMax = Math.ceil(batch.length / 2);
    else end(batch, refusal);
  }

  function* readBase(name: string, batch: readonly Waiting[]): Procedure<EditBase> {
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

  function* applyTree(name: string, batch: readonly Waiting[], { record }: EditBase) {
    const refusals = new Map<Waiting, Refusal>();
    for (const waiting of batch)
      try {
        checkEdit(name, record, waiting.edit);
      } catch (thrown) {
        refusals.set(waiting, refusalOf(thrown));
      }
    const allowed = batch.filter((waiting) => !refusals.has(waiting));
    const base = record?.versions[0].cid ?? null;
    const edits = allowed.map(({ edit }) => edit);
    const quota = yield* quotaOf(record, edits);
    const tree = yield* runtime.call('tree.apply', { name, base, edits, quota });
    for (const [at, waiting] of allowed.entries()) {
      const refusal = tree.refusals[at];
      if (refusal) refusals.set(waiting, refusal);
    }
    return { tree, refusals, accepted: batch.filter((waiting) => !refusals.has(waiting)) };
  }

  /** Returns null if the holders have not stored the DAG. The batch may then be tried again. */
  function* store(
    round: Round,
    dag: Pick<Prepare, 'cid' | 'wantedBy'>,
    holders: Holders,
  ): Procedure<Gathered | null> {
    const { name, queue, memory, batch, accepted, tree } = round;
    const edits = accepted.map(({ edit }) => edit);
    const blocks = [...edits.flatMap((edit) => edit.blocks), ...tree.blocks];
    const holes = inheritedHoles(memory.holes, edits);
    const goesOn = (shortfall: Refusal): boolean => {
      queue.obstacle = shortfall;
      return accepted.every(isUndecided);
    };
    const gathered = yield* copying.gather({
      stream: name,
      request: { ...dag, blocks, ...(holes.length > 0 && { holes }) },
      holders,
      goesOn,
    });
    if ('confirmed' in gathered) {
      memory.holes = gathered.withHoles.length < gathered.confirmed.length ? [] : holes;
      return gathered;
    }
    memory.failures += 1;
    memory.committed = null;
    const known = memory.holes;
    if (gathered.mayLackBlock) memory.holes = yield* findHoles(context, round.base);
    if (memory.holes.some((hole) => !known.includes(hole))) return null;
    if (gathered.isFinal) fail(memory, batch, gathered.refusal, true);
    else if (accepted.every(isUndecided)) yield* runtime.sleep(backoffMs(retry, memory.failures));
    return null;
  }

  function* commit(
    round: Round,
    cid: CidText,
    version: LogIndex | null,
    commands: SimpleCommand[],
  ): Procedure {
    const { name, queue, memory, batch, accepted } = round;
    // The state has the changes of an edit that was refused meanwhile, or is about to be.
    const isOver = (one: Waiting): boolean =>
      !isUndecided(one) || one.deadlineMs <= runtime.nowMs();
    if (accepted.some(isOver)) return;
    for (const waiting of batch) waiting.isSent = true;
    memory.committed = null;
    queue.obstacle = noQuorum;
    const command = {
      type: 'batch' as const,
      commands: [claimOf(round, cid, version), ...commands],
    };
    const timeoutMs = logTimeOf(runtime, batch);
    const outcome = yield* attempt(runtime.call('propose', { command, timeoutMs }));
    if (!outcome.ok) {
      const isUnknown = unknownCodes.includes(outcome.error.code);
      return end(
        batch,
        isUnknown ? unknownOutcome(outcome.error.message) : refusalOf(outcome.error),
      );
    }
    const result = outcome.value;
    if (!result.ok) {
      queue.obstacle = notMade(`too many changes of name ${name} came between`, 'overloaded');
      return end(batch, result.code === 'conflict' ? null : notMade(result.detail, result.code));
    }
    decideAll(round, { cid, version: version ?? result.index, moved: version === null });
    memory.committed = { index: result.index, atMs: runtime.nowMs() };
    memory.batchMax = Math.min(editsMax, 2 * memory.batchMax);
    memory.failures = 0;
    // The client's next read must see its edit. The edit holds even if this fails.
    if (context.appliedIndex() < result.index)
      yield* attempt(runtime.call('catalog.catchUp', { timeoutMs: settleMs }));
    tell(batch);
  }

  function* move(round: Round, cid: CidText): Procedure {
    const { name, base, leaseIndex, tree } = round;
    const { policy, holders, allocationOf } = yield* place(context, name, base);
    const storing = store(round, { cid, wantedBy: { name, index: leaseIndex } }, holders);
    const [gathered, rows] = yield* both(runtime, storing, query('edits.rows', { name, cid }));
    if (gathered === null) return;
    if (!isDeepStrictEqual(termsOf(rows.record), termsOf(base.record)))
      return end(round.batch, null);
    const { bytesDone: bytes, blocks, lacksOnlyHoles } = gathered.copy;
    const types = round.accepted.flatMap(({ edit }) => edit.changes.map(({ type }) => type));
    const isDeletion = tree.hasLoss && types.includes('delete');
    const hasRemoval = isDeletion || types.includes('remove') || types.includes('move');
    const state = {
      name,
      cid,
      ...(lacksOnlyHoles ? { bytes: null, blocks: null } : { bytes, blocks }),
      policy,
      allocation: allocationOf(cid, gathered, copying),
      hasLoss: tree.hasLoss,
      hasRemoval,
      isDeletion,
      isNewBucket: round.accepted.some(({ edit }) => edit.bucket === 'new'),
    };
    const moment = { wallMs: context.wallMs(), isSearchEnabled: context.isSearchEnabled() };
    yield* commit(
      round,
      cid,
      null,
      planEntry(state, rows, { ...moment, inUse: copying.inUse(name) }),
    );
  }

  /** The state stays. A put still promises `min` whole copies, and mends its file on them. */
  function* stay(round: Round, record: NameRecord): Procedure {
    const { name, base, accepted } = round;
    const [{ cid, version }] = record.versions;
    if (accepted.some(({ edit }) => edit.changes.some(({ type }) => type === 'put'))) {
      const { holders } = yield* place(context, name, base);
      if ((yield* store(round, { cid, wantedBy: { upload: name, forMs: 0 } }, holders)) === null)
        return;
    }
    // A repeat with the same key must not be made once the name has changed.
    if (accepted.some(({ edit }) => edit.idempotency !== null)) {
      const { versions, settings } = record;
      return yield* commit(round, cid, version, writeName(name, record, { versions, settings }));
    }
    round.memory.failures = 0;
    decideAll(round, { cid, version, moved: false });
    tell(round.batch);
  }

  function* tryBatch(
    name: string,
    queue: Queue,
    memory: Memory,
    taken: readonly Waiting[],
  ): Procedure {
    const { committed } = memory;
    const isExpected =
      committed !== null &&
      committed.index <= context.appliedIndex() &&
      runtime.nowMs() - committed.atMs < currentForMs;
    if (!isExpected) {
      if (memory.failures === 0) queue.obstacle = noQuorum;
      yield* runtime.call('catalog.catchUp', { timeoutMs: logTimeOf(runtime, taken) });
    }
    const appliedIndex = context.appliedIndex();
    const base = yield* readBase(name, taken);
    endUnclaimable(taken, base);
    const batch = taken.filter(isUndecided);
    if (batch.length === 0) return;
    if (memory.failures === 0)
      queue.obstacle = notMade(`the folders of ${name} were not read in time`);
    const { record, fence } = base;
    const leaseIndex = Math.max(appliedIndex, record?.rowVersion ?? 0, fence.leases);
    const round = {
      name,
      queue,
      memory,
      batch,
      base,
      leaseIndex,
      ...(yield* applyTree(name, batch, base)),
    };
    if (round.tree.root !== null) return yield* move(round, round.tree.root);
    if (isExpected) memory.committed = null;
    else if (record !== null) yield* stay(round, record);
    else for (const [waiting, refusal] of round.refusals) end([waiting], refusal);
  }

  function* work(name: string, queue: Queue): Procedure {
    const memory = memoryOf(name);
    const wasExpected = memory.committed !== null;
    const batch = queue.batch(memory.batchMax);
    const outcome = yield* attempt(tryBatch(name, queue, memory, batch));
    if (outcome.ok) return;
    memory.committed = null;
    // The failure may come from a base that is no longer current.
    if (wasExpected && outcome.error.code !== 'no-quorum') return;
    fail(memory, batch, refusalOf(outcome.error), ownFaults.includes(outcome.error.code));
  }

  return createQueues(runtime, work);
}
