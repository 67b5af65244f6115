/** Runs a step machine on a virtual clock. Its calls are answered at once, unless they are held. */
import { AgentError } from '#base/error.ts';
import type { TypedEvent } from '#base/wire/event.ts';
import type { ArgsOf, Input, Machine, Outcome, ResultOf } from '#replication/machine/api.ts';

export type Handlers<Calls> = {
  [Name in keyof Calls]: (args: ArgsOf<Calls[Name]>) => ResultOf<Calls[Name]>;
};

function outcomeOf(run: () => unknown): Outcome<unknown> {
  try {
    return { ok: true, value: run() };
  } catch (error) {
    if (error instanceof AgentError) return { ok: false, error };
    throw error;
  }
}

export function runMachine<Calls, Services, Event>(
  machine: Machine<Calls, Services, Event>,
  handlers: Handlers<Calls>,
  clock = { monoMs: 0, skippedMs: 0 },
) {
  const replies = new Map<number, Outcome<unknown>>();
  const holding = new Map<keyof Calls, () => boolean>();
  const held: Input<Services, Event>[] = [];
  const events: TypedEvent[] = [];
  const failures: string[] = [];
  let lastRef = 0;

  function feed(first: Input<Services, Event>): void {
    const inputs = [first];
    for (const input of inputs) {
      machine.step({ ...clock }, input);
      for (const output of machine.ready()) {
        if (output.type === 'event') events.push(output.event);
        else if (output.type === 'failure') failures.push(output.text);
        else if (output.type === 'reply') replies.set(output.ref, output.outcome);
        else if (output.type === 'call') {
          const { ref, name, args } = output.call;
          const outcome = outcomeOf(() => handlers[name](args));
          (holding.get(name)?.() ? held : inputs).push({ type: 'answer', ref, outcome });
        }
      }
    }
  }

  function pass(forMs: number): void {
    const endMs = clock.monoMs + forMs;
    feed({ type: 'tick' });
    while (machine.nextWakeMs() <= endMs) {
      clock.monoMs = Math.max(clock.monoMs, machine.nextWakeMs());
      feed({ type: 'tick' });
    }
    clock.monoMs = endMs;
  }

  /** Returns a function that gives the reply, or undefined while there is none. */
  function ask<Name extends keyof Services>(name: Name, args: ArgsOf<Services[Name]>) {
    const ref = ++lastRef;
    feed({ type: 'request', request: { ref, name, args } });
    return () => {
      const outcome = replies.get(ref);
      if (outcome?.ok === false) throw outcome.error;
      return outcome?.value as ResultOf<Services[Name]> | undefined;
    };
  }

  /** Gives the answers that have waited so far. Later ones are still held. */
  function answerHeld(): void {
    for (const answer of held.splice(0)) feed(answer);
  }

  return {
    clock,
    events,
    failures,
    pass,
    ask,
    post: (event: Event) => feed({ type: 'event', event }),
    /** Such calls are carried out. If `isHeld` is true then, the answer waits for `release`. */
    hold: (name: keyof Calls, isHeld = () => true) => void holding.set(name, isHeld),
    answerHeld,
    release: () => {
      holding.clear();
      answerHeld();
    },
  };
}
