/**
 * The shape of replication's two step machines, the holder and the leader. The time and an input go
 * into `step`, and `ready` hands out what must be done. A machine does no I/O: it asks the catalog,
 * the store or a peer with a `call`, and the answer is a later input. The agent and the simulator
 * each have one driver that runs both machines.
 */
import type { Ms } from '#base/brand.ts';
import type { Now } from '#base/clock.ts';
import type { AgentError } from '#base/error.ts';
import type { TypedEvent } from '#base/wire/event.ts';

export type Outcome<T> =
  { readonly ok: true; readonly value: T } | { readonly ok: false; readonly error: AgentError };

/** Operations by name, each with one argument. */
export type Operations<Table> = { [Name in keyof Table]: (args: never) => unknown };
export type ArgsOf<F> = F extends (args: infer Args) => unknown ? Args : never;
export type ResultOf<F> = F extends (args: never) => infer Result ? Result : never;

/** One use of an operation. Its outcome carries the same `ref`. */
export type Invocation<Table> = {
  [Name in keyof Table]: {
    readonly ref: number;
    readonly name: Name;
    readonly args: ArgsOf<Table[Name]>;
  };
}[keyof Table];

export type Input<Services, Event> =
  | { readonly type: 'tick' }
  | { readonly type: 'event'; readonly event: Event }
  | { readonly type: 'answer'; readonly ref: number; readonly outcome: Outcome<unknown> }
  | { readonly type: 'request'; readonly request: Invocation<Services> };

export type Counter = 'plan_rounds' | 'plan_actions' | 'challenges_passed' | 'challenges_failed';

/** An output that only informs people. */
export type Notice =
  | { readonly type: 'event'; readonly event: TypedEvent }
  | { readonly type: 'count'; readonly counter: Counter }
  | { readonly type: 'failure'; readonly text: string; readonly error: AgentError };

/** How a round of background work has ended (rounds.ts). */
export interface RoundResult {
  readonly name: string;
  readonly tookMs: Ms;
  readonly error: AgentError | null;
}

export type Output<Calls> =
  | { readonly type: 'call'; readonly call: Invocation<Calls> }
  | { readonly type: 'reply'; readonly ref: number; readonly outcome: Outcome<unknown> }
  | { readonly type: 'round'; readonly result: RoundResult }
  | Notice;

export interface Machine<Calls, Services, Event> {
  /** Throws only if an invariant is broken. The machine must not be used after that. */
  step(now: Now, input: Input<Services, Event>): void;
  /** The outputs since the last call. Calls must be started in this order, without delay. */
  ready(): Output<Calls>[];
  /** The monotonic time at which the machine needs a `tick`; may be Infinity. */
  nextWakeMs(): Ms;
}
