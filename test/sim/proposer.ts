/**
 * Proposes commands in a session. Each command is retried with the same sequence, on any node that
 * answers, until it is applied or its attempts are used up.
 */

import type { LogIndex, Ms } from '#base/brand.ts';
import type { Prng } from '#base/prng.ts';
import { type Command, type CommandResult, decodeResult } from '#base/wire/cluster/command.ts';
import { type Answered, requestMs } from './client-checks.ts';
import { writeEnvelope } from './entry-contents.ts';
import type { EventQueue } from './event-queue.ts';
import type { SimNode } from './sim-node-api.ts';
import type { World } from './world.ts';

type OnAnswer = (answer: Answered) => void;

export interface Proposer {
  readonly session: string;
  /** The next sequence. */
  seq(): number;
  /** A running node, or null. */
  pick(): SimNode | null;
  later(run: () => void): void;
  /** `done` gets the result, or null if none of `tries` attempts was applied. */
  run(command: Command, tries: number, done: (result: CommandResult | null) => void): void;
}

const retryMsMin = 10;
const retryMsMax = 250;
/** How long after the deadline it still waits: nobody waits for a stopped process. */
const timeoutMs: Ms = 700;
/** Wall time of a simulation's beginning. */
export const epochStartMs: Ms = 1_700_000_000_000;

/** Passes on the first answer to a request, or `lost` if none comes in time. */
export function firstAnswer(queue: EventQueue, done: OnAnswer, limitMs: Ms = requestMs): OnAnswer {
  let over = false;
  const end = (answer: Answered): void => {
    if (!over) done(answer);
    over = true;
  };
  queue.in(limitMs + timeoutMs, () => end({ type: 'lost' }));
  return end;
}

/** The proposer stays with the epoch that is the newest now. `nodes` are those that it may ask. */
export function createSimProposer(
  { queue, clients: checks, log }: World,
  prng: Prng,
  nodes: () => readonly SimNode[],
  limitMs: Ms = requestMs,
): Proposer {
  const session = prng.hex(16);
  let seq = 0;
  let opened = false;

  const later = (run: () => void): void => {
    queue.in(prng.range(retryMsMin, retryMsMax), run);
  };

  function pick(): SimNode | null {
    const up = nodes().filter((node) => node.state() !== 'absent');
    return up.length === 0 ? null : prng.pick(up);
  }

  interface PendingRequest {
    readonly data: Uint8Array;
    readonly floor: LogIndex;
    readonly done: (result: CommandResult | null) => void;
  }

  function attempt(pending: PendingRequest, tries: number): void {
    if (tries <= 0) {
      pending.done(null);
      return;
    }
    const node = pick();
    if (node === null) {
      later(() => attempt(pending, tries - 1));
      return;
    }
    const onAnswer: OnAnswer = (answer) => {
      if (answer.type === 'applied') pending.done(decodeResult(answer.result));
      else later(() => attempt(pending, tries - 1));
    };
    const { data, floor } = pending;
    const done = firstAnswer(queue, onAnswer, limitMs);
    checks.send(node, { type: 'propose', data }, { floor, done, timeoutMs: limitMs });
  }

  function propose(
    command: Command,
    number: number,
    tries: number,
    done: PendingRequest['done'],
  ): void {
    const atMs = epochStartMs + Math.floor(queue.nowMs());
    const envelope = { v: 1 as const, session, seq: number, atMs, idempotency: null, command };
    const floor = log.acknowledged();
    attempt({ data: writeEnvelope(envelope), floor, done }, tries);
  }

  return {
    session,
    seq: () => seq + 1,
    pick,
    later,
    run: (command, tries, done) => {
      const next = (): void => {
        seq += 1;
        propose(command, seq, tries, done);
      };
      if (opened) next();
      else
        propose({ type: 'session.open', node: 'client' }, 0, tries, (result) => {
          opened ||= result?.ok === true;
          if (result === null) done(null);
          else next();
        });
    },
  };
}
