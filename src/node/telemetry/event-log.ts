/**
 * What happened on this node, newest last, for people and for `GET /v1/events`: a bounded ring in
 * memory that answers at once, and behind it the durable event store, which numbers the events.
 * What happens before the store is open is kept, and has its number when it is stored. Listeners
 * hear each event in order.
 */

import type { StoredEvent } from '../../store/event-line.ts';
import type { EventStore } from '../../store/event-store.ts';
import { within } from '../../system/deadline.ts';
import type { EmitEvent, TypedEvent } from '../../wire/event.ts';
import { createEventThrottle } from './event-throttle.ts';

const ringMax = 2000;
/** A busy disk takes seconds; one that takes longer hangs. */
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
  /** What strangers can cause is told less often than it happens (foreign-events.ts). */
  readonly append: EmitEvent;
  /** None until the store is open: a number from before means another event afterwards. */
  after(seq: number, limit: number): AgentEvent[];
  /** The same from further back: at once what is in memory, later what only the store has. */
  since(seq: number, limit: number): AgentEvent[] | Promise<AgentEvent[]>;
  /** The number of the next event; null until the store is open, which gives the numbers. */
  nextSeq(): number | null;
  /** What is in memory, oldest first. */
  newest(): readonly AgentEvent[];
  /** Hears what happens at once, also what has no number yet. */
  onEvent(listener: Listener): () => void;
  /** Hears what happens once it has its number. */
  onNumbered(listener: Listener): () => void;
  /** Stores what happened so far and, from now on, everything. */
  attach(store: EventStore): Promise<void>;
}

export function createEventLog(
  wallMs: () => number,
  isTold = createEventThrottle(() => performance.now()),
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
    if (!isTold(type, data)) return;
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
      // Where the disk has lost them, or hangs, it goes on with what is in memory.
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
