/**
 * Proposes this process's commands exactly once. It opens a session with a log entry and numbers
 * its commands. It never has more unfinished commands than the catalog keeps results for, so a
 * command that is resent to a new leader is applied once. If the session was evicted, the affected
 * command fails and is never retried. Only later commands use a new session.
 */

import { randomBytes } from 'node:crypto';
import type { LogIndex, Ms, PeerId, SessionId } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { AgentError } from '#base/error.ts';
import { within } from '#base/system/deadline.ts';
import {
  type Command,
  type CommandResult,
  decodeResult,
  type Envelope,
  encodeEnvelope,
} from '#base/wire/cluster/command.ts';
import { errorCodeOf } from '#base/wire/encoding/frame.ts';
import { type Add, fitsAdd, simpleCommandsOf } from '#base/wire/files/adds-command.ts';
import type { Event, Outcome } from '../consensus/api.ts';
import type { AgentMetrics } from '../telemetry/metrics.ts';
import { traced } from '../telemetry/tracing.ts';
import { createAddGroups, type Send } from './add-groups.ts';
import { currentCallerCheck } from './caller-check.ts';
import { createWaiters } from './waiters.ts';

/** The limit on commands that wait for a sequence number or a result; then `overloaded`. */
const proposalsMax = 16_384;
const sessionOpenMsMax = 10_000;

export interface ProposeOptions {
  readonly idempotency: Envelope['idempotency'];
  readonly timeoutMs: Ms;
  /** The command is the batch of an add, and may share its entry with other adds. */
  readonly isAdd?: boolean;
}

export interface Proposer {
  propose(command: Command, options: ProposeOptions): Promise<CommandResult>;
  /** Opens the session now. If that fails, the first command opens one. */
  prepare(): void;
  outcome(ref: number, outcome: Outcome): void;
  /** Sent commands end as unknown. Unsent ones had no effect and fail with `error`. */
  stop(error: AgentError): void;
}

export interface ProposerDeps {
  readonly self: PeerId;
  readonly firstSession: SessionId;
  /** How many results per session the catalog keeps. */
  readonly windowMax: number;
  /** The catalog may evict a session that is idle for this many entries. */
  readonly idleEntriesMax: number;
  readonly appliedIndex: () => LogIndex;
  readonly clock: Clock;
  /** The wall time that decides whether a pin has expired. */
  readonly pinWallMs: () => Ms;
  readonly metrics: AgentMetrics;
  readonly post: (event: Event) => void;
}

const putsPin = (command: Command): boolean =>
  simpleCommandsOf(command).some(({ type }) => type === 'pin.put');

const hadNoQuorum = (outcome: Outcome): boolean =>
  outcome.type === 'unknown' ||
  (outcome.type === 'refused' && (outcome.code === 'no-quorum' || outcome.code === 'not-leader'));

/** One session's sequence numbers. A command is sent only while its number is in the window. */
interface Session {
  readonly id: SessionId;
  lastSeq: number;
  readonly unfinished: Set<number>;
  expired: boolean;
  /** The index of the session's newest entry. */
  usedIndex: LogIndex;
}

interface Numbered {
  readonly session: Session;
  readonly seq: number;
}

export function createProposer(deps: ProposerDeps): Proposer {
  const { clock, metrics } = deps;
  const waiters = createWaiters<Outcome>('proposals', proposalsMax);
  let opening: Promise<Session> | null = null;
  /** The last opened session. Most commands use it without waiting. */
  let opened: Session | null = null;
  let stopped: AgentError | null = null;
  let nextId: SessionId = deps.firstSession;
  /** Whether the entry that was settled last had no quorum. */
  let lacksQuorum = false;
  const blocked: { deadlineMs: Ms; resolve: (number: Numbered | null) => void }[] = [];

  /** The error of a command whose deadline passed while it waited for those before it. */
  const queuedTooLong = (): AgentError =>
    lacksQuorum
      ? new AgentError('no-quorum', 'the command was not sent: no quorum confirmed those before it')
      : new AgentError('overloaded', 'the command was still queued at its deadline');

  const send = (envelope: Envelope, deadlineMs: Ms): Promise<Outcome> => {
    if (stopped !== null) return Promise.reject(stopped);
    const data = encodeEnvelope(envelope);
    return waiters.open((ref) => deps.post({ type: 'propose', ref, data, deadlineMs }));
  };

  async function openSession(): Promise<Session> {
    const id = nextId;
    nextId = randomBytes(16).toString('hex');
    const outcome = await send(
      {
        v: 1,
        session: id,
        seq: 0,
        atMs: clock.wallMs(),
        idempotency: null,
        command: { type: 'session.open', node: deps.self },
      },
      clock.now().monoMs + sessionOpenMsMax,
    );
    const usedIndex = resultOf(outcome).index;
    opened = { id, lastSeq: 0, unfinished: new Set(), expired: false, usedIndex };
    return opened;
  }

  /** Returns the open session or waits for one. A failed attempt is not cached. */
  async function session(deadlineMs: Ms): Promise<Session> {
    for (;;) {
      opening ??= openSession();
      const attempt = opening;
      try {
        const leftMs = deadlineMs - clock.now().monoMs;
        const current = await within(leftMs, 'opening a session', attempt);
        if (!current.expired) return current;
        if (opening === attempt) opening = null;
      } catch (error) {
        // The caller timed out, though the attempt may go on. This command was never sent.
        if (error instanceof AgentError && error.code === 'timeout')
          throw new AgentError('no-quorum', 'no session could be opened before the deadline');
        if (opening === attempt) opening = null;
        if (!(error instanceof AgentError) || error.code !== 'outcome-unknown') throw error;
      }
    }
  }

  const hasFreeNumber = (of: Session): boolean => {
    const oldest: number | undefined = of.unfinished.values().next().value;
    return oldest === undefined || of.lastSeq + 1 - oldest < deps.windowMax;
  };

  function take(from: Session): Numbered {
    from.lastSeq += 1;
    from.unfinished.add(from.lastSeq);
    return { session: from, seq: from.lastSeq };
  }

  /** Whether the session is idle and the catalog may have evicted it, or soon will. */
  const isForgotten = ({ unfinished, usedIndex }: Session): boolean =>
    unfinished.size === 0 && deps.appliedIndex() - usedIndex > deps.idleEntriesMax / 2;

  async function takeNumber(deadlineMs: Ms): Promise<Numbered> {
    for (;;) {
      if (opened !== null && isForgotten(opened)) opened.expired = true;
      const current = opened?.expired === false ? opened : await session(deadlineMs);
      if (blocked.length === 0 && hasFreeNumber(current)) return take(current);
      if (blocked.length >= proposalsMax)
        throw new AgentError('overloaded', `${proposalsMax} commands wait already; try later`);
      const number = await new Promise<Numbered | null>((resolve) =>
        blocked.push({ deadlineMs, resolve }),
      );
      if (number !== null) return number;
      if (clock.now().monoMs >= deadlineMs) throw queuedTooLong();
    }
  }

  /** Hands free numbers to the longest waiters. An expired session has none. */
  function serveBlocked(from: Session): void {
    const nowMs = clock.now().monoMs;
    if (from.expired) {
      for (const { resolve } of blocked.splice(0)) resolve(null);
      return;
    }
    while (blocked.length > 0 && hasFreeNumber(from)) {
      const next = blocked.shift();
      next?.resolve(nowMs >= next.deadlineMs ? null : take(from));
    }
  }

  const sendNumbered: Send = async (command, idempotency, deadlineMs) => {
    const number = await takeNumber(deadlineMs);
    const { id, unfinished } = number.session;
    try {
      const atMs = putsPin(command) ? deps.pinWallMs() : clock.wallMs();
      const envelope = { v: 1 as const, session: id, seq: number.seq, atMs, idempotency, command };
      const result = resultOf(await send(envelope, deadlineMs));
      if (!result.ok && result.code === 'session-expired') {
        number.session.expired = true;
        throw new AgentError('session-expired', result.detail);
      }
      number.session.usedIndex = Math.max(number.session.usedIndex, result.index);
      return result;
    } finally {
      unfinished.delete(number.seq);
      serveBlocked(number.session);
    }
  };
  const sendAdd = createAddGroups(sendNumbered, () => clock.now().monoMs, queuedTooLong);

  /** Returns the command as an add that can share an entry, or null. */
  function addOf(command: Command, { idempotency, isAdd }: ProposeOptions): Add | null {
    if (!isAdd || command.type !== 'batch') return null;
    const { commands } = command;
    return commands.every(fitsAdd) ? { idempotency, commands } : null;
  }

  async function propose(command: Command, options: ProposeOptions): Promise<CommandResult> {
    const startedMs = performance.now();
    const deadlineMs = clock.now().monoMs + options.timeoutMs;
    metrics.count('proposals');
    try {
      const checkCaller = currentCallerCheck();
      if (checkCaller !== null) await checkCaller(options.timeoutMs);
      const add = addOf(command, options);
      const result = await (add === null
        ? sendNumbered(command, options.idempotency, deadlineMs)
        : sendAdd({ add, deadlineMs }));
      metrics.stage('answer', performance.now() - startedMs);
      return result;
    } catch (error) {
      metrics.count('proposals_failed');
      throw error;
    }
  }

  return {
    propose: (command, options) =>
      traced(
        `write ${command.type}`,
        { 'bellwether.command': command.type },
        () => propose(command, options),
        ({ ok, index }) => ({ 'bellwether.applied': ok, 'bellwether.log.index': index }),
      ),
    prepare: () => {
      opening ??= openSession();
      const attempt = opening;
      attempt.catch(() => {
        if (opening === attempt) opening = null;
      });
    },
    outcome: (ref, outcome) => {
      lacksQuorum = hadNoQuorum(outcome);
      waiters.settle(ref, outcome);
    },
    stop: (error) => {
      stopped = error;
      // As these settle, blocked commands get their numbers and are then refused.
      waiters.settleAll({ type: 'unknown' });
    },
  };
}

/** Returns the outcome's result. Throws if it was refused or is unknown. */
function resultOf(outcome: Outcome): CommandResult {
  switch (outcome.type) {
    case 'applied': {
      const result = decodeResult(outcome.result);
      // A newer leader may use error codes that this version does not know.
      return result.ok ? result : { ...result, code: errorCodeOf(result.code) };
    }
    case 'refused':
      throw new AgentError(outcome.code, outcome.detail);
    case 'unknown':
      throw new AgentError(
        'outcome-unknown',
        'no quorum has confirmed the command: it may have been committed, or may still be',
      );
  }
}
