/**
 * Runs a step machine in a simulated process, as the agent's driver does. Inputs wait while the
 * process is stopped, and are lost once it has ended.
 */
import type { Ms } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type {
  ArgsOf,
  Input,
  Invocation,
  Machine,
  Outcome,
  ResultOf,
} from '#replication/machine/api.ts';
import type { SimNode } from '../sim-node-api.ts';
import type { World } from '../world.ts';
import { speedUp } from './settings.ts';

export type Done<T> = (outcome: Outcome<T>) => void;

export type Handlers<Calls> = {
  readonly [Name in keyof Calls]: (
    args: ArgsOf<Calls[Name]>,
    done: Done<ResultOf<Calls[Name]>>,
  ) => void;
};

export interface SimDriverDeps<Calls> {
  readonly world: World;
  readonly node: SimNode;
  /** For the trace. */
  readonly name: string;
  readonly isEnded: () => boolean;
  readonly handlers: Handlers<Calls>;
  /** Begins a call, now or later. */
  readonly onCall?: (name: keyof Calls, begin: () => void) => void;
}

export interface SimDriver<Services, Event> {
  post(event: Event): void;
  request<Name extends keyof Services>(
    name: Name,
    args: ArgsOf<Services[Name]>,
    done: Done<ResultOf<Services[Name]>>,
  ): void;
  stop(): void;
}

const wakePollMs: Ms = 10;

/** Calls that only read are too many for a trace. */
const quiet = /^(query|holdings|takers|store\.(usage|pins|pinsOf|prove|looseRoots)|scrub\.save)$/;

export function startSimDriver<Calls, Services, Event>(
  machine: Machine<Calls, Services, Event>,
  deps: SimDriverDeps<Calls>,
): SimDriver<Services, Event> {
  const { world, node } = deps;
  const { queue, trace } = world;
  const inputs: Input<Services, Event>[] = [];
  const requests = new Map<number, Done<never>>();
  const notLeader = new AgentError('not-leader', 'the machine has stopped');
  let lastRef = 0;
  let timerAtMs: Ms = Infinity;
  let isStopped = false;

  const log = (what: string, value: unknown): void =>
    trace.line(queue.nowMs(), () => `${node.id} ${deps.name} ${what} ${JSON.stringify(value)}`);

  function call({ ref, name, args }: Invocation<Calls>): void {
    const isShown = !quiet.test(String(name));
    trace.mix(queue.nowMs(), node.number, ref);
    if (isShown) log(`${ref} ${String(name)}`, args);
    const begin = (): void =>
      deps.handlers[name](args, (outcome) => {
        if (isShown) log(`${ref} ends:`, outcome.ok ? outcome.value : outcome.error.code);
        feed({ type: 'answer', ref, outcome });
      });
    if (deps.onCall === undefined) begin();
    else deps.onCall(name, begin);
  }

  function step(input: Input<Services, Event>): void {
    const { monoMs, skippedMs } = node.now();
    machine.step({ monoMs: monoMs * speedUp, skippedMs: skippedMs * speedUp }, input);
    for (const output of machine.ready()) {
      if (output.type === 'call') call(output.call);
      else if (output.type === 'reply') {
        requests.get(output.ref)?.(output.outcome as Outcome<never>);
        requests.delete(output.ref);
      } else if (output.type === 'event') log('event', output.event);
      else if (output.type === 'failure') log(output.text, output.error.code);
    }
  }

  function arm(): void {
    const dueMs = Math.max(queue.nowMs(), node.clock.trueMsOf(machine.nextWakeMs() / speedUp));
    if (dueMs + 0.01 >= timerAtMs) return;
    const atMs = dueMs + 0.01;
    timerAtMs = atMs;
    queue.at(atMs, () => {
      if (timerAtMs !== atMs) return;
      timerAtMs = Infinity;
      feed({ type: 'tick' });
    });
  }

  function work(): void {
    if (isStopped || deps.isEnded()) return;
    if (node.state() === 'stopped') {
      queue.in(wakePollMs, work);
      return;
    }
    for (const input of inputs) if (!isStopped) step(input);
    inputs.length = 0;
    arm();
  }

  function feed(input: Input<Services, Event>): void {
    if (!isStopped && !deps.isEnded() && inputs.push(input) === 1) work();
  }

  // Handlers may refer to this driver, so the first step comes after it is returned.
  queue.in(0, () => feed({ type: 'tick' }));
  return {
    post: (event) => {
      if ((event as { type: string }).type !== 'applied') log('<-', event);
      feed({ type: 'event', event });
    },
    request: (name, args, done) => {
      lastRef += 1;
      requests.set(lastRef, done);
      feed({ type: 'request', request: { ref: lastRef, name, args } });
    },
    stop: () => {
      isStopped = true;
      for (const done of requests.values()) done({ ok: false, error: notLeader });
    },
  };
}
