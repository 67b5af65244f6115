/**
 * This node's event history, newest last, for operators and `GET /v1/events`. A bounded ring in
 * memory answers at once. Behind it is the durable event store, which numbers the events. Events
 * from before the store opens are kept and numbered when they are stored. Listeners receive the
 * events in order.
 */

import { within } from '#base/system/deadline.ts';
import type { EmitEvent, TypedEvent } from '#base/wire/event.ts';
import type { StoredEvent } from '../log/event-line.ts';
import type { EventStore } from '../log/event-store.ts';
import { createEventThrottle } from './event-throttle.ts';

const ringMax = 2000;
/** A busy disk takes seconds. One that takes longer than this counts as hung. */
const diskMsMax = 30_000;

export type AgentEvent = TypedEvent & {
  readonly seq: number;
  /** RFC 3339. */
  readonly at: string;
};

/** The store returns what was appended to it; readers must ignore types that they don't know. */
const typed = (stored: StoredEvent): AgentEvent => stored as AgentEvent;

type Listener = (event: AgentEvent) => void;

export interface EventLog {
  /** Events that unauthenticated peers can cause are throttled (event-throttle.ts). */
  readonly append: EmitEvent;
  /** Empty until the store is open, because the sequence numbers change then. */
  after(seq: number, limit: number): AgentEvent[];
  /** Like `after`, but asynchronous for older events that only the store has. */
  since(seq: number, limit: number): AgentEvent[] | Promise<AgentEvent[]>;
  /** The number of the next event; null until the store is open, which gives the numbers. */
  nextSeq(): number | null;
  /** What is in memory, oldest first. */
  newest(): readonly AgentEvent[];
  /** Delivers each event at once, even before it has its final number. */
  onEvent(listener: Listener): () => void;
  /** Delivers each event once it has its final number. */
  onNumbered(listener: Listener): () => void;
  /** Stores what happened so far and, from now on, everything. */
  attach(store: EventStore): Promise<void>;
}

export function createEventLog(
  wallMs: () => number,
  isLogged = createEventThrottle(() => performance.now()),
): EventLog {
  let ring: AgentEvent[] = [];
  let store: Pick<EventStore, 'append' | 'nextSeq' | 'list'> | null = null;
  const listeners = new Set<Listener>();
  const numbered = new Set<Listener>();
  const listenIn = (those: Set<Listener>) => (listener: Listener) => {
    those.add(listener);
    return () => those.delete(listener);
  };
  const append: EventLog['append'] = (type, data) => {
    if (!isLogged(type, data)) return;
    const at = new Date(wallMs()).toISOString();
    const seq = (ring.at(-1)?.seq ?? 0) + 1;
    const event = typed(store?.append({ at, type, data }) ?? { seq, at, type, data });
    ring.push(event);
    if (ring.length > ringMax) ring = ring.slice(-ringMax / 2);
    for (const listener of listeners) listener(event);
    if (store !== null) for (const listener of numbered) listener(event);
  };

  const after: EventLog['after'] = (seq, limit) =>
    store === null ? [] : ring.filter((event) => event.seq > seq).slice(0, limit);

  return {
    append,
    after,
    since: (seq, limit) => {
      if (store === null || seq + 1 >= (ring[0]?.seq ?? 0)) return after(seq, limit);
      const fromDisk = store.list(seq, limit).then((found) => {
        const [first] = ring;
        return found.map(typed).filter((event) => first === undefined || event.seq < first.seq);
      });
      // If the disk has lost them or hangs, continue with what is in memory.
      return within(diskMsMax, 'older events', fromDisk).then(
        (older) => (older.length > 0 ? older : after(seq, limit)),
        () => after(seq, limit),
      );
    },
    nextSeq: () => store?.nextSeq() ?? null,
    newest: () => ring,
    onEvent: listenIn(listeners),
    onNumbered: listenIn(numbered),
    attach: async (opened) => {
      const earlier = await opened.list(Math.max(0, opened.lastSeq() - ringMax / 2), ringMax / 2);
      const stored = ring.map(({ at, type, data }) => typed(opened.append({ at, type, data })));
      ring = [...earlier.map(typed), ...stored];
      store = opened;
      for (const event of stored) for (const listener of numbered) listener(event);
      for (const note of opened.notes) append('event-store-note', { note });
    },
  };
}
