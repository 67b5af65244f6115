/**
 * The edits that wait on this node, in one queue for each name and role. An edit that times out is
 * refused only if it can no longer take effect. Once it has been proposed or forwarded, its outcome
 * must be awaited.
 */
import type { Ms } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import { ProblemError } from '#base/problem-error.ts';
import { editsMax, type Ticket } from '#base/wire/files/edit-command.ts';
import {
  changesMax,
  type Edit,
  type EditOutcome,
  type EditRefusal,
} from '#base/wire/files/edit-message.ts';
import type { AttributedEdit } from '#base/wire/files/edit-protocol.ts';
import type { Procedure, Scheduler, Signal } from '#replication/machine/runtime.ts';
import { commitMsMin, logMsMax } from './api.ts';

export const batchBytesMax = 2 * 1024 * 1024;
export const batchChangesMax = 2 * changesMax;
const lingerMsMax: Ms = 50;
/** How long past its deadline a proposed or forwarded edit is awaited. It outlasts the commit. */
const overtimeMs: Ms = commitMsMin + 500;

export interface PendingEdit {
  readonly edit: AttributedEdit;
  readonly bytes: number;
  /** Set if another node has forwarded it. */
  readonly ticket: (Ticket & { readonly place: number }) | null;
  readonly deadlineMs: Ms;
  /** The edit is in a proposal or with another editor, and may take effect. */
  isSent: boolean;
  /** null: it has not been made and never will be, but may be tried anew. */
  outcome?: EditOutcome | null;
  /** The refusal to return on a timeout. It names what the edit is waiting for. */
  timeoutRefusal: () => EditRefusal;
  readonly decided: Signal;
}

export const bytesOfEdit = ({ blocks, changes }: Edit): number =>
  blocks.reduce((sum, { bytes }) => sum + bytes.length, 3 * JSON.stringify(changes).length);

export function refusalOf(thrown: unknown): EditRefusal {
  const { code, message } = asAgentError(thrown);
  return { code, message, members: thrown instanceof ProblemError ? thrown.members : {} };
}

export const notMade = (why: string, code = 'unavailable'): EditRefusal => ({
  code,
  message: `the edit was not made: ${why}`,
  members: {},
});

export const unknownOutcome = (why: string): EditRefusal => ({
  code: 'outcome-unknown',
  message: `${why}; the edit may still be made. Repeat it with its Idempotency-Key`,
  members: {},
});

export const outOfTime = notMade('its time was up before its turn came', 'timeout');

export function createPendingEdit(
  scheduler: Scheduler,
  given: Pick<PendingEdit, 'edit' | 'ticket' | 'deadlineMs'>,
): PendingEdit {
  const bytes = bytesOfEdit(given.edit);
  return {
    ...given,
    bytes,
    isSent: false,
    timeoutRefusal: () => outOfTime,
    decided: scheduler.signal(),
  };
}

export const isUndecided = ({ outcome }: PendingEdit): boolean => outcome === undefined;

/** Records the outcome, unless there is one. `notify` then wakes the caller. */
export function decide(pending: PendingEdit, outcome: EditOutcome | null): void {
  if (isUndecided(pending)) pending.outcome = outcome;
}

export function notify(batch: readonly PendingEdit[]): void {
  for (const { decided } of batch) decided.raise();
}

export function finish(batch: readonly PendingEdit[], outcome: EditOutcome | null): void {
  for (const pending of batch) decide(pending, outcome);
  notify(batch);
}

export function* outcomeOf(
  scheduler: Scheduler,
  pending: PendingEdit,
): Procedure<EditOutcome | null> {
  const { decided, deadlineMs } = pending;
  yield* decided.wait(deadlineMs - scheduler.nowMs());
  if (!pending.isSent) decide(pending, pending.timeoutRefusal());
  else yield* decided.wait(overtimeMs);
  decide(pending, unknownOutcome('no majority has answered in time'));
  return pending.outcome ?? null;
}

/** How long a call to the log may take for these edits. */
export function logTimeoutOf(scheduler: Scheduler, batch: readonly PendingEdit[]): Ms {
  const leftMs = Math.max(...batch.map(({ deadlineMs }) => deadlineMs)) - scheduler.nowMs();
  return Math.min(logMsMax, Math.max(commitMsMin, leftMs));
}

/** One name's waiting edits, as the procedure that processes them sees them. */
export interface Queue {
  /**
   * The first edits that can share a state, up to `count`. They stay in the queue until they are
   * decided or released. An edit that expects a version must see it unchanged, so it begins a
   * batch.
   */
  batch(count?: number): PendingEdit[];
  /** Takes all edits out of the queue. */
  release(): PendingEdit[];
  /** What the edits of this queue are refused with if they time out now. */
  timeoutRefusal: EditRefusal;
}

function createQueue(list: PendingEdit[], scheduler: Scheduler): Queue {
  const queue: Queue = {
    timeoutRefusal: outOfTime,
    release: () => list.splice(0).filter(isUndecided),
    batch: (count = editsMax) => {
      // After a freeze, this may run before the timers that end these edits.
      const late = list.filter(({ deadlineMs }) => deadlineMs <= scheduler.nowMs());
      finish(late, queue.timeoutRefusal);
      list.splice(0, list.length, ...list.filter(isUndecided));
      const keys = new Set<string | undefined>();
      let bytes = 0;
      let changes = 0;
      const after = list.findIndex(({ edit, bytes: own }, at) => {
        const key = edit.idempotency?.key;
        const isRepeat = key !== undefined && keys.has(key);
        keys.add(key);
        bytes += own;
        changes += edit.changes.length;
        const isFull = at >= count || bytes > batchBytesMax || changes > batchChangesMax;
        return at > 0 && (isFull || isRepeat || edit.expectedVersion !== null);
      });
      return list.slice(0, after < 0 ? undefined : after);
    },
  };
  return queue;
}

interface Running {
  readonly list: PendingEdit[];
  readonly queue: Queue;
  readonly grown: Signal;
}

/** Returns the function that queues edits. `work` is called repeatedly while a name has edits. */
export function createQueues(
  scheduler: Scheduler,
  work: (name: string, queue: Queue) => Procedure,
): (name: string, edits: readonly PendingEdit[]) => void {
  const queues = new Map<string, Running>();

  /**
   * Clients that were just answered usually send their next edits at once. Without this wait they
   * would split into two groups that take turns, and each round would make half as many edits.
   */
  function* linger({ list, grown }: Running, forMs: Ms): Procedure {
    const expected = Math.min(editsMax, list.length);
    const endMs = scheduler.nowMs() + forMs;
    while (list.filter(isUndecided).length < expected && scheduler.nowMs() < endMs) {
      grown.clear();
      yield* grown.wait(endMs - scheduler.nowMs());
    }
  }

  function* drain(name: string, running: Running): Procedure {
    try {
      while (running.queue.batch(1).length > 0) {
        const begunMs = scheduler.nowMs();
        yield* work(name, running.queue);
        yield* linger(running, Math.min(lingerMsMax, (scheduler.nowMs() - begunMs) / 2));
      }
    } finally {
      queues.delete(name);
    }
  }

  function start(name: string): Running {
    const list: PendingEdit[] = [];
    const running = { list, queue: createQueue(list, scheduler), grown: scheduler.signal() };
    queues.set(name, running);
    scheduler.spawn(`the edits of ${name} have stopped`, drain(name, running));
    return running;
  }

  return (name, edits) => {
    const { list, queue, grown } = queues.get(name) ?? start(name);
    for (const pending of edits) pending.timeoutRefusal = () => queue.timeoutRefusal;
    list.push(...edits);
    grown.raise();
  };
}
