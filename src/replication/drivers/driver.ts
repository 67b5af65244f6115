/**
 * Runs a step machine in the agent: it gives the machine the time, carries out its calls, and feeds
 * their outcomes back. It decides nothing. If a step throws, an invariant is broken and the process
 * ends, so that the node's lease expires and no copy is deleted on a wrong belief.
 */
import type { Clock } from '#base/clock.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import { createAlarm } from '#base/system/alarm.ts';
import { type LoopEntry, registerLoop } from '#base/system/loop-registry.ts';
import type { ReplicationDeps } from '../deps.ts';
import type {
  ArgsOf,
  Input,
  Invocation,
  Machine,
  Notice,
  Outcome,
  Output,
  ResultOf,
  RoundResult,
} from '../machine/api.ts';

export type Handlers<Calls> = {
  readonly [Name in keyof Calls]: (args: ArgsOf<Calls[Name]>) => Promise<ResultOf<Calls[Name]>>;
};

export interface DriverDeps<Calls> {
  readonly clock: Clock;
  readonly handlers: Handlers<Calls>;
  readonly onNotice: (notice: Notice) => void;
}

export interface Driver<Services, Event> {
  post(event: Event): void;
  request<Name extends keyof Services>(
    name: Name,
    args: ArgsOf<Services[Name]>,
  ): Promise<ResultOf<Services[Name]>>;
  /** Ends the machine without waiting for its calls. Open requests fail with this error. */
  stop(error: AgentError): void;
}

/** The machine takes its first step at once. */
export function startDriver<Calls, Services, Event>(
  machine: Machine<Calls, Services, Event>,
  { clock, handlers, onNotice }: DriverDeps<Calls>,
): Driver<Services, Event> {
  const inputs: Input<Services, Event>[] = [];
  const loops = new Map<string, LoopEntry>();
  const requests = new Map<number, (outcome: Outcome<unknown>) => void>();
  let lastRef = 0;
  const alarm = createAlarm(tick);
  let stopped: AgentError | null = null;

  async function call({ ref, name, args }: Invocation<Calls>): Promise<void> {
    let outcome: Outcome<unknown>;
    try {
      outcome = { ok: true, value: await handlers[name](args) };
    } catch (thrown) {
      outcome = { ok: false, error: asAgentError(thrown) };
    }
    feed({ type: 'answer', ref, outcome });
  }

  function recordRound({ name, tookMs, error }: RoundResult): void {
    const loop = loops.get(name) ?? registerLoop(name);
    loops.set(name, loop);
    if (error === null) loop.succeeded(tookMs);
    else loop.failed(tookMs, error);
  }

  function carryOut(output: Output<Calls>): void {
    if (output.type === 'call') void call(output.call);
    else if (output.type === 'round') recordRound(output.result);
    else if (output.type !== 'reply') onNotice(output);
    else {
      requests.get(output.ref)?.(output.outcome);
      requests.delete(output.ref);
    }
  }

  function tick(): void {
    feed({ type: 'tick' });
  }

  /** An input that arrives while outputs are carried out waits until they are done. */
  function feed(input: Input<Services, Event>): void {
    if (stopped !== null || inputs.push(input) > 1) return;
    try {
      for (const next of inputs) {
        machine.step(clock.now(), next);
        for (const output of machine.ready()) if (stopped === null) carryOut(output);
      }
    } catch (thrown) {
      stop(new AgentError('internal', 'replication has stopped', { cause: thrown }));
      // The caller may catch errors, so this one is thrown where nobody does.
      process.nextTick(() => {
        throw thrown;
      });
    }
    inputs.length = 0;
    if (stopped === null) alarm.set(machine.nextWakeMs(), clock.now().monoMs);
  }

  function stop(error: AgentError): void {
    stopped ??= error;
    alarm.clear();
    for (const loop of loops.values()) loop.remove();
    for (const settle of requests.values()) settle({ ok: false, error });
    requests.clear();
  }

  tick();
  return {
    post: (event) => feed({ type: 'event', event }),
    request: (name, args) =>
      new Promise((resolve, reject) => {
        if (stopped !== null) return reject(stopped);
        lastRef += 1;
        requests.set(lastRef, (outcome) => {
          if (outcome.ok) resolve(outcome.value as never);
          else reject(outcome.error);
        });
        feed({ type: 'request', request: { ref: lastRef, name, args } });
      }),
    stop,
  };
}

/** Turns a machine's notices into events, metrics and log lines. */
export const noticesTo =
  (deps: Pick<ReplicationDeps, 'event' | 'metrics' | 'onFailure'>) =>
  (notice: Notice): void => {
    if (notice.type === 'count') deps.metrics.count(notice.counter);
    else if (notice.type === 'failure') deps.onFailure(notice.text, notice.error);
    else deps.event(notice.event.type, notice.event.data);
  };
