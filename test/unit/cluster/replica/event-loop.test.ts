import { afterEach, describe, expect, test, vi } from 'vitest';
import { InvariantError } from '#base/assert.ts';
import type { Consensus, Event, Ready } from '#cluster/consensus/api.ts';
import { createEventLoop, type EventLoopDeps } from '#cluster/replica/event-loop.ts';
import type { StorageQueues } from '#cluster/replica/storage-queues.ts';
import { createMetrics } from '#cluster/telemetry/metrics.ts';

const nothing: Ready = {
  persist: [],
  messages: [],
  apply: [],
  applySoon: false,
  outcomes: [],
  reads: [],
  orders: [],
  sendSnapshots: [],
  compactTo: null,
  facts: [],
};

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
const metrics = createMetrics();

/** A loop around a step machine whose `ready` the test decides. */
function setUp(
  options: { ready?: () => Ready; wakeMs?: () => number; snapshotArrives?: () => boolean } = {},
) {
  const steps: Event[][] = [];
  let current: Event[] = [];
  const told: string[] = [];
  const completions: {
    persisted: (id: number, last: number | null) => void;
    applied: (index: number, results: [], changed: boolean) => void;
  } = { persisted: () => undefined, applied: () => undefined };
  const consensus = {
    step: (_now: unknown, event: Event) => {
      current.push(event);
    },
    ready: () => {
      steps.push(current);
      current = [];
      return options.ready?.() ?? nothing;
    },
    nextWakeMs: () => options.wakeMs?.() ?? performance.now() + 60_000,
    snapshotMeta: (index: number) => ({ index }),
  } as unknown as Consensus;
  const storage = {
    persist: (job: { id: number }) => told.push(`persist ${job.id}`),
    apply: (entries: unknown[]) => told.push(`apply ${entries.length}`),
    compact: (meta: { index: number }) => told.push(`compact ${meta.index}`),
    onPersisted: (listener: typeof completions.persisted) => {
      completions.persisted = listener;
    },
    onApplied: (listener: typeof completions.applied) => {
      completions.applied = listener;
    },
    onFailed: () => undefined,
  } as unknown as StorageQueues;
  const deps: EventLoopDeps = {
    consensus,
    clock: { now: () => ({ monoMs: performance.now(), skippedMs: 0 }), wallMs: () => 0 },
    storage,
    metrics,
    send: (to) => told.push(`send ${to}`) > 0,
    onConsensusEvent: (fact) => told.push(`fact ${fact.type}`),
    onOutcome: (ref) => told.push(`outcome ${ref}`),
    onRead: (ref) => told.push(`read ${ref}`),
    onOrder: (ref) => told.push(`order ${ref}`),
    onSnapshotWanted: (want) => told.push(`snapshot ${want.to}`),
    snapshotArrives: options.snapshotArrives ?? (() => false),
    onChanged: () => told.push('changed'),
    onStoreFailed: (detail) => told.push(detail),
    onFatal: (error) => told.push(`fatal ${(error as Error).message}`),
  };
  const loop = createEventLoop(deps);
  return { loop, steps, told, completions };
}

const propose = (ref: number): Event => ({
  type: 'propose',
  ref,
  data: new Uint8Array(0),
  deadlineMs: 0,
});

let stop = (): void => undefined;
afterEach(() => {
  stop();
  vi.useRealTimers();
  vi.restoreAllMocks();
});

describe('event loop', () => {
  test('what arrives in one turn is stepped together, before one look at ready', async () => {
    const { loop, steps } = setUp();
    stop = loop.stop;
    loop.start();
    for (const ref of [1, 2, 3]) loop.post(propose(ref));
    expect(steps).toEqual([]);
    await turn();
    expect(steps.map((events) => events.map((event) => event.type))).toEqual([
      ['tick', 'propose', 'propose', 'propose'],
    ]);
  });

  test('what arrived while the process stood still is stepped before the tick', async () => {
    const wakeMs = performance.now() + 2;
    const { loop, steps } = setUp({ wakeMs: () => wakeMs });
    stop = loop.stop;
    loop.start();
    await turn();
    const arrived = new Promise<void>((resolve) => {
      setTimeout(() => {
        loop.post(propose(1));
        resolve();
      }, 6);
    });
    const endMs = performance.now() + 20;
    while (performance.now() < endMs);
    await arrived;
    await turn();
    expect(steps.at(1)?.map((event) => event.type)).toEqual(['propose', 'tick']);
  });

  test('nobody is asked for a snapshot while one arrives', async () => {
    const head = { v: 1, cluster: 'c', epoch: 'e', term: 1 };
    const messages = [
      { to: 'b', message: { ...head, type: 'snapshot-request' as const, id: 1 } },
      { to: 'c', message: { ...head, type: 'timeout-now' as const } },
    ];
    for (const arrives of [true, false]) {
      const readies: Ready[] = [{ ...nothing, messages }];
      const { loop, told } = setUp({
        ready: () => readies.shift() ?? nothing,
        snapshotArrives: () => arrives,
      });
      stop = loop.stop;
      loop.start();
      await turn();
      expect(told).toEqual(arrives ? ['send c'] : ['send b', 'send c']);
      loop.stop();
    }
  });

  test('messages leave before the writes of the same turn are begun', async () => {
    const message = {
      type: 'timeout-now' as const,
      v: 1,
      cluster: 'c',
      epoch: 'e',
      term: 1,
    };
    const job = { id: 7, hardState: null, cutBackTo: null, append: [], installSnapshot: null };
    const entry = { index: 1, term: 1, kind: 'empty' as const, data: new Uint8Array(0), hash: '' };
    const readies: Ready[] = [
      {
        ...nothing,
        messages: [{ to: 'b', message }],
        persist: [job],
        apply: [entry],
        outcomes: [{ ref: 4, outcome: { type: 'unknown' } }],
        reads: [{ ref: 5, outcome: { type: 'ready', index: 1 } }],
        orders: [{ ref: 6, execute: true, fence: 1 }],
        sendSnapshots: [{ to: 'c', requestId: 1, atLeast: 1 }],
        compactTo: 9,
        facts: [{ type: 'corruption', detail: '' }],
      },
    ];
    const { loop, told } = setUp({ ready: () => readies.shift() ?? nothing });
    stop = loop.stop;
    loop.start();
    await turn();
    expect(told).toEqual([
      'send b',
      'persist 7',
      'fact corruption',
      'apply 1',
      'outcome 4',
      'read 5',
      'order 6',
      'snapshot c',
      'compact 9',
    ]);
  });

  test('completions come back as events', async () => {
    const { loop, steps, completions, told } = setUp();
    stop = loop.stop;
    loop.start();
    await turn();
    completions.persisted(3, 12);
    completions.applied(12, [], false);
    expect(told).toEqual([]);
    completions.applied(13, [], true);
    await turn();
    expect(steps[1]).toEqual([
      { type: 'persisted', id: 3 },
      { type: 'applied', index: 12, results: [] },
      { type: 'applied', index: 13, results: [] },
    ]);
    expect(told).toEqual(['changed']);
  });

  test('a tick comes by the instant that the machine asked for', async () => {
    const askedMs = performance.now() + 20;
    const wakeMs = (): number => (steps.length < 2 ? askedMs : askedMs + 60_000);
    const { loop, steps } = setUp({ wakeMs });
    stop = loop.stop;
    loop.start();
    await vi.waitFor(() => expect(steps).toHaveLength(2), { timeout: 60_000 });
    expect(performance.now()).toBeGreaterThanOrEqual(askedMs);
    expect(steps[1]).toEqual([{ type: 'tick' }]);
  });

  test('a distant instant that moves on costs no timer for each event; an earlier one is kept', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
    const startMs = performance.now();
    let wakeMs = 1050;
    let nextMs = 1050;
    const { loop, steps } = setUp({
      wakeMs: () => startMs + wakeMs,
      ready: () => {
        wakeMs = nextMs;
        return nothing;
      },
    });
    stop = loop.stop;
    const timers = vi.spyOn(globalThis, 'setTimeout');
    // Other code in this process may set a timer meanwhile.
    const made = () => timers.mock.calls.filter(([callback]) => callback.name === 'ring').length;
    loop.start();
    await turn();
    for (const later of [1060, 1070, 1080]) {
      nextMs = later;
      loop.post(propose(later));
      await turn();
    }
    expect([steps.length, made()]).toEqual([4, 1]);
    // It comes too early, and the next one on time.
    vi.advanceTimersByTime(1079);
    await turn();
    expect([steps.length, made()]).toEqual([4, 2]);
    vi.advanceTimersByTime(1);
    nextMs = 1500;
    await turn();
    expect(steps.slice(4)).toEqual([[{ type: 'tick' }]]);
    nextMs = 1100;
    loop.post(propose(1));
    await turn();
    vi.advanceTimersByTime(20);
    nextMs = 1500;
    await turn();
    expect(steps.slice(6)).toEqual([[{ type: 'tick' }]]);
    const pending = vi.getTimerCount();
    loop.stop();
    expect(vi.getTimerCount()).toBe(pending - 1);
  });

  test('a broken invariant is reported once and ends the loop, which then sends nothing', async () => {
    const { loop, told, steps } = setUp({
      ready: () => {
        throw new InvariantError('broken');
      },
    });
    stop = loop.stop;
    loop.start();
    await turn();
    loop.post(propose(1));
    await turn();
    expect(told).toEqual(['fatal broken']);
    expect(steps).toHaveLength(1);
  });

  test('a full queue drops frames of peers and keeps everything else', async () => {
    const { loop, steps } = setUp();
    stop = loop.stop;
    loop.start();
    const message = { type: 'message', from: 'b', certificate: null } as unknown as Event;
    for (let i = 0; i < 70_000; i++) loop.post(message);
    loop.post(propose(1));
    expect(loop.waiting()).toBe(65_537);
    await turn();
    expect(steps[0]?.at(-1)?.type).toBe('propose');
  });
});
