/**
 * The editor's side of *turns*. Any change of a name compares and sets the row that each edit
 * writes, so a distant node loses every race against a busy name. During its turn the editor
 * commits no edit of that name.
 *
 * A turn only avoids conflicts. The catalog still checks the row's version, so no guarantee depends
 * on a turn. Turns end by themselves, and the edits that have waited go before the next one.
 */
import type { Ms } from '#base/brand.ts';
import type { TurnGranted, TurnWanted } from '#base/wire/files/edit-protocol.ts';
import type { Procedure, Scheduler } from '#replication/machine/runtime.ts';

/** Enough for several attempts over a long link, and less than a forwarder waits for an editor. */
export const turnMs: Ms = 3000;
/** The next turn waits this long for the edits that the last one has delayed. */
export const editsFirstMs: Ms = 1500;
const pollMs: Ms = 10;
const requestsMax = 1000;

/** Requests that overlap share a turn, and do not extend it. */
interface Turn {
  readonly ids: Set<string>;
  readonly untilMs: Ms;
}

export interface Turns {
  /** Begins or ends a turn. Answers once no entry of the name's edits is under way. */
  serve(request: TurnWanted): Procedure<TurnGranted>;
  isTaken(name: string): boolean;
  /** Runs a round of edits once the name's turn has ended. */
  after(name: string, round: Procedure): Procedure;
  /** Runs a proposal. A turn that begins meanwhile is granted after it. */
  proposing<T>(name: string, proposal: Procedure<T>): Procedure<T>;
}

export function createTurns(scheduler: Scheduler): Turns {
  const turns = new Map<string, Turn>();
  /** The requests that have no turn yet. */
  const waiting = new Set<string>();
  const editsFirstUntilMs = new Map<string, Ms>();
  const proposed = new Set<string>();

  function leftMsOf(name: string): Ms {
    const turn = turns.get(name);
    if (turn === undefined || turn.ids.size === 0) return 0;
    return Math.max(0, turn.untilMs - scheduler.nowMs());
  }

  const isTaken = (name: string): boolean => leftMsOf(name) > 0;

  function mayBegin(name: string): boolean {
    if (isTaken(name)) return leftMsOf(name) >= turnMs / 2;
    return scheduler.nowMs() >= (editsFirstUntilMs.get(name) ?? 0);
  }

  function requestCount(): number {
    for (const name of turns.keys()) if (!isTaken(name)) turns.delete(name);
    return [...turns.values()].reduce((sum, { ids }) => sum + ids.size, waiting.size);
  }

  function* begin({ name, id }: TurnWanted): Procedure<Ms> {
    if (requestCount() >= requestsMax) return 0;
    waiting.add(id);
    while (waiting.has(id) && !mayBegin(name)) yield* scheduler.sleep(pollMs);
    if (!waiting.delete(id)) return 0;
    if (!isTaken(name)) turns.set(name, { ids: new Set(), untilMs: scheduler.nowMs() + turnMs });
    turns.get(name)?.ids.add(id);
    while (proposed.has(name) && isTaken(name)) yield* scheduler.sleep(pollMs);
    return leftMsOf(name);
  }

  return {
    isTaken,
    *serve(request) {
      if (!request.isOver) return { forMs: yield* begin(request) };
      waiting.delete(request.id);
      turns.get(request.name)?.ids.delete(request.id);
      return { forMs: 0 };
    },
    *after(name, round) {
      while (isTaken(name)) {
        editsFirstUntilMs.set(name, scheduler.nowMs() + editsFirstMs);
        yield* scheduler.sleep(pollMs);
      }
      try {
        yield* round;
      } finally {
        editsFirstUntilMs.delete(name);
      }
    },
    *proposing(name, proposal) {
      proposed.add(name);
      try {
        return yield* proposal;
      } finally {
        proposed.delete(name);
      }
    },
  };
}
