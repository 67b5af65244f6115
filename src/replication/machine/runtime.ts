/**
 * Runs the procedures of a step machine. A procedure is a generator that stops at each call, sleep
 * or signal, and goes on in the step that brings the answer or the time. The same inputs therefore
 * give the same outputs. Between two stops a procedure runs alone, so a decision and the call that
 * carries it out see the same state.
 *
 * A failed call throws an AgentError into its procedure. Any other exception is a bug, and leaves
 * `step`.
 */
import { assert, present, unreachable } from '#base/assert.ts';
import type { Ms } from '#base/brand.ts';
import type { Now } from '#base/clock.ts';
import { AgentError } from '#base/error.ts';
import type { EmitEvent, TypedEvent } from '#base/wire/event.ts';
import type {
  ArgsOf,
  Counter,
  Invocation,
  Machine,
  Operations,
  Outcome,
  Output,
  ResultOf,
  RoundResult,
} from './api.ts';

/** A gap of this length between wall time and the monotonic clock shows a suspended machine. */
const suspendedMsMin: Ms = 1000;

type Resume = (outcome: Outcome<unknown>) => void;
export type Procedure<T = void> = Generator<(resume: Resume) => void, T, unknown>;

/** A procedure that has its result already. */
export function* immediately<T>(result: T): Procedure<T> {
  yield* [];
  return result;
}

/** A flag that one procedure waits for. */
export interface Signal {
  raise(): void;
  clear(): void;
  /** Returns whether the flag was raised in time. It stays raised. */
  wait(timeoutMs: Ms): Procedure<boolean>;
}

export interface Scheduler {
  /** The monotonic time of the current step. */
  nowMs(): Ms;
  sleep(forMs: Ms): Procedure;
  signal(): Signal;
  /** Runs a procedure beside the others. If it fails, that is reported under `text`. */
  spawn(text: string, procedure: Procedure<unknown>): void;
  /** Runs the procedures side by side, and waits until all have ended. */
  all<T>(procedures: readonly Procedure<T>[]): Procedure<Outcome<T>[]>;
  readonly event: EmitEvent;
  count(counter: Counter): void;
  failure(text: string, error: AgentError): void;
  roundEnded(result: RoundResult): void;
}

export interface Runtime<Calls> extends Scheduler {
  call<Name extends keyof Calls>(
    name: Name,
    args: ArgsOf<Calls[Name]>,
  ): Procedure<ResultOf<Calls[Name]>>;
}

export interface Behaviour<Services, Event> {
  /** Runs in the first step. */
  start(): void;
  onEvent(event: Event): void;
  /** The machine was suspended, so its monotonic clock understates the age of what it knows. */
  onSuspended(): void;
  readonly services: {
    readonly [Name in keyof Services]: (
      args: ArgsOf<Services[Name]>,
    ) => Procedure<ResultOf<Services[Name]>>;
  };
}

/** Runs a procedure, and returns its failure instead of throwing it. */
export function* attempt<T>(procedure: Procedure<T>): Procedure<Outcome<T>> {
  try {
    return { ok: true, value: yield* procedure };
  } catch (thrown) {
    if (thrown instanceof AgentError) return { ok: false, error: thrown };
    throw thrown;
  }
}

/** Runs two procedures side by side. If one fails, that is thrown once both have ended. */
export function* both<A, B>(
  scheduler: Scheduler,
  one: Procedure<A>,
  other: Procedure<B>,
): Procedure<[A, B]> {
  const values: unknown[] = [];
  for (const outcome of yield* scheduler.all<A | B>([one, other])) {
    if (!outcome.ok) throw outcome.error;
    values.push(outcome.value);
  }
  return values as [A, B];
}

const done = (value: unknown): Outcome<unknown> => ({ ok: true, value });

export function createRuntime<Calls extends Operations<Calls>>() {
  const runnable: (() => void)[] = [];
  const calls = new Map<number, Resume>();
  const timers = new Map<() => void, Ms>();
  let outputs: Output<Calls>[] = [];
  let now: Now | null = null;
  let lastRef = 0;

  const nowMs = (): Ms => present(now, 'the time of a step').monoMs;

  function run<T>(procedure: Procedure<T>, onEnd: (outcome: Outcome<T>) => void): void {
    const guarded = attempt(procedure);
    const resume: Resume = (outcome) => {
      runnable.push(() => {
        const next = outcome.ok ? guarded.next(outcome.value) : guarded.throw(outcome.error);
        if (next.done) onEnd(next.value);
        else next.value(resume);
      });
    };
    resume(done(undefined));
  }

  function signal(): Signal {
    let isRaised = false;
    let wake: (() => void) | null = null;
    return {
      raise: () => {
        isRaised = true;
        wake?.();
      },
      clear: () => {
        isRaised = false;
      },
      *wait(timeoutMs) {
        assert(wake === null, 'one procedure waits for a signal');
        if (isRaised) return true;
        yield (resume) => {
          const end = (): void => {
            timers.delete(end);
            wake = null;
            resume(done(undefined));
          };
          wake = end;
          timers.set(end, nowMs() + timeoutMs);
        };
        return isRaised;
      },
    };
  }

  const runtime: Runtime<Calls> = {
    nowMs,
    signal,
    *sleep(forMs) {
      if (forMs > 0) yield* signal().wait(forMs);
    },
    spawn: (text, procedure) =>
      run(procedure, (outcome) => {
        if (!outcome.ok) runtime.failure(text, outcome.error);
      }),
    *all<T>(procedures: readonly Procedure<T>[]) {
      const outcomes: Outcome<T>[] = [];
      let left = procedures.length;
      if (left === 0) return outcomes;
      yield (resume) => {
        for (const [i, procedure] of procedures.entries())
          run(procedure, (outcome) => {
            outcomes[i] = outcome;
            left -= 1;
            if (left === 0) resume(done(undefined));
          });
      };
      return outcomes;
    },
    *call<Name extends keyof Calls>(name: Name, args: ArgsOf<Calls[Name]>) {
      const result = yield (resume) => {
        lastRef += 1;
        calls.set(lastRef, resume);
        outputs.push({ type: 'call', call: { ref: lastRef, name, args } });
      };
      return result as ResultOf<Calls[Name]>;
    },
    event: (type, data) => {
      outputs.push({ type: 'event', event: { type, data } as TypedEvent });
    },
    count: (counter) => {
      outputs.push({ type: 'count', counter });
    },
    failure: (text, error) => {
      outputs.push({ type: 'failure', text, error });
    },
    roundEnded: (result) => {
      outputs.push({ type: 'round', result });
    },
  };

  function machineOf<Services, Event>(
    behaviour: Behaviour<Services, Event>,
  ): Machine<Calls, Services, Event> {
    function serve({ ref, name, args }: Invocation<Services>): void {
      run(behaviour.services[name](args), (outcome) => {
        outputs.push({ type: 'reply', ref, outcome });
      });
    }

    return {
      step: (time, input) => {
        const before = now;
        now = time;
        if (before === null) behaviour.start();
        else if (time.skippedMs - before.skippedMs >= suspendedMsMin) behaviour.onSuspended();
        if (input.type === 'event') behaviour.onEvent(input.event);
        else if (input.type === 'request') serve(input.request);
        else if (input.type === 'answer') {
          present(calls.get(input.ref), `call ${input.ref}`)(input.outcome);
          calls.delete(input.ref);
        } else if (input.type === 'tick') {
          for (const [end, dueMs] of timers) if (dueMs <= time.monoMs) end();
        } else unreachable(input);
        // The list grows while it is worked off.
        for (const next of runnable) next();
        runnable.length = 0;
      },
      ready: () => {
        const taken = outputs;
        outputs = [];
        return taken;
      },
      nextWakeMs: () => Math.min(...timers.values()),
    };
  }

  return { runtime, machineOf };
}
