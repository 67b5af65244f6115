/**
 * The single queue and consumer around the consensus core. Events go in, persist, send and apply
 * work comes out, and completions return as events. Nothing is awaited between `step` and `ready`,
 * so heartbeats go out even while a write or an apply is running. All events of one event-loop tick
 * are stepped together and persisted as one batch. An exception from the core is a broken
 * invariant: `onFatal` is called once and the node sends nothing more.
 */
import type { PeerId } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import type { AgentError } from '#base/error.ts';
import { createAlarm } from '#base/system/alarm.ts';
import { encodeMessage, isBulk, type Message } from '#base/wire/cluster/consensus-message.ts';
import type {
  Consensus,
  ConsensusEvent,
  Event,
  Outcome,
  ReadOutcome,
  Ready,
} from '../consensus/api.ts';
import type { Lane } from '../mesh/api.ts';
import type { AgentMetrics } from '../telemetry/metrics.ts';
import { createStageTimings } from './stage-timings.ts';
import type { StorageQueues } from './storage-queues.ts';

/** The queue limit. Beyond it new frames from peers are dropped; the peers resend them. */
const eventsMax = 65_536;

export interface EventLoopDeps {
  readonly consensus: Consensus;
  readonly clock: Clock;
  readonly storage: StorageQueues;
  readonly metrics: AgentMetrics;
  readonly send: (to: PeerId, frame: Uint8Array, lane: Lane) => boolean;
  readonly onConsensusEvent: (event: ConsensusEvent) => void;
  readonly onOutcome: (ref: number, outcome: Outcome) => void;
  readonly onRead: (ref: number, outcome: ReadOutcome) => void;
  readonly onOrder: (ref: number, answer: { execute: boolean; fence: number }) => void;
  readonly onSnapshotWanted: (want: Ready['sendSnapshots'][number]) => void;
  /** Whether a snapshot is being received. No other is requested meanwhile. */
  readonly snapshotArrives: () => boolean;
  /** Entries were applied, and not only writes to the shared index. */
  readonly onChanged: () => void;
  readonly onStoreFailed: (detail: string, error: AgentError) => void;
  readonly onFatal: (error: unknown) => void;
}

export interface EventLoop {
  post(event: Event): void;
  start(): void;
  /** Accepts no more events. The storage queues finish the writes in progress. */
  stop(): void;
  waiting(): number;
}

export function createEventLoop(deps: EventLoopDeps): EventLoop {
  const { consensus, clock, storage, metrics } = deps;
  const timings = createStageTimings(metrics);
  let queue: Event[] = [];
  let oldestPostedMs = 0;
  let immediate: NodeJS.Immediate | null = null;
  const alarm = createAlarm(wake);
  /** A tick was due when the timer fired. */
  let isDue = false;
  let running = false;

  const post = (event: Event): void => {
    if (!running) return;
    if (queue.length >= eventsMax && event.type === 'message') {
      metrics.count('frames_dropped');
      return;
    }
    if (queue.length === 0) oldestPostedMs = performance.now();
    queue.push(event);
    immediate ??= setImmediate(consume);
  };

  storage.onPersisted((id, lastIndex) => {
    if (lastIndex !== null) timings.persisted(lastIndex, performance.now());
    post({ type: 'persisted', id });
  });
  storage.onApplied((index, results, changed) => {
    timings.applied(index, performance.now());
    post({ type: 'applied', index, results });
    if (changed) deps.onChanged();
  });
  storage.onFailed((detail, error) => {
    post({ type: 'store-failed', detail });
    deps.onStoreFailed(detail, error);
  });

  function stop(): void {
    running = false;
    queue = [];
    if (immediate !== null) clearImmediate(immediate);
    alarm.clear();
    immediate = null;
  }

  function consume(): void {
    immediate = null;
    const events = queue;
    queue = [];
    try {
      if (events.length > 0) metrics.stage('queue', performance.now() - oldestPostedMs);
      for (const event of events) consensus.step(clock.now(), event);
      // Tick last: after a stall, the leader's messages are read from the sockets first.
      if (isDue) consensus.step(clock.now(), { type: 'tick' });
      isDue = false;
      take(consensus.ready());
    } catch (error) {
      stop();
      deps.onFatal(error);
      return;
    }
    arm();
  }

  function take(ready: Ready): void {
    let last: Message | null = null;
    let frame: Uint8Array = new Uint8Array(0);
    for (const { to, message } of ready.messages) {
      if (message.type === 'snapshot-request' && deps.snapshotArrives()) continue;
      // The same append goes to several peers, one after the other.
      if (message !== last) frame = encodeMessage(message);
      last = message;
      const sent = deps.send(to, frame, isBulk(message) ? 'bulk' : 'urgent');
      metrics.count(sent ? 'frames_sent' : 'frames_dropped');
    }
    const nowMs = performance.now();
    for (const job of ready.persist) {
      const last = job.append.at(-1);
      if (last !== undefined) timings.appended(last.index, nowMs);
      storage.persist(job);
    }
    // The writes have started by now, so slow listeners don't delay them.
    for (const event of ready.facts) deps.onConsensusEvent(event);
    const lastApply = ready.apply.at(-1);
    if (lastApply !== undefined) timings.committed(lastApply.index, nowMs);
    if (lastApply !== undefined || ready.applySoon) storage.apply(ready.apply, ready.applySoon);
    for (const { ref, outcome } of ready.outcomes) deps.onOutcome(ref, outcome);
    for (const { ref, outcome } of ready.reads) deps.onRead(ref, outcome);
    for (const { ref, execute, fence } of ready.orders) deps.onOrder(ref, { execute, fence });
    for (const want of ready.sendSnapshots) deps.onSnapshotWanted(want);
    if (ready.compactTo !== null) {
      const meta = consensus.snapshotMeta(ready.compactTo);
      if (meta !== null) storage.compact(meta);
    }
  }

  function arm(): void {
    if (running) alarm.set(consensus.nextWakeMs(), clock.now().monoMs);
  }

  function wake(): void {
    isDue = consensus.nextWakeMs() <= clock.now().monoMs;
    if (isDue) immediate ??= setImmediate(consume);
    else arm();
  }

  return {
    post,
    start: () => {
      running = true;
      post({ type: 'tick' });
    },
    stop,
    waiting: () => queue.length,
  };
}
