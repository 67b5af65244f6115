/**
 * Caches what the consensus events report about leadership, so that callers need no full status
 * from the core: state, term, leader, since when it leads, and the age of its last message.
 */
import type { Ms, PeerId, Term } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import type { Answer } from '#base/wire/answers/answer.ts';
import type { ConsensusEvent, NodeState } from '../consensus/api.ts';

/** At start, deferrable work waits up to this long so that the election goes first. */
const electionFirstMs: Ms = 2000;

/**
 * After a leader's death, deferrable work waits this long, so that the election and the waiting
 * writes go first. The next leader can't act sooner anyway.
 */
export const failoverFirstMs: Ms = 200;

export interface LeaderView {
  readonly state: NodeState;
  readonly term: Term;
  readonly leader: PeerId | null;
  /** RFC 3339: since when this leader is known here. */
  readonly since: string | null;
  readonly reason: string | null;
}

export interface Leadership {
  view(): LeaderView;
  apply(event: ConsensusEvent): void;
  /** A replica answered that this node is not a member, and no leader has been seen since. */
  denied(): boolean;
  /** A frame came from this peer. */
  heard(from: PeerId): void;
  /** Age of the last message from a leader; 0 if this node leads; null if there was none. */
  staleMs(): Ms | null;
  onChange(listener: (view: LeaderView) => void): void;
}

export function createLeadership(self: PeerId, clock: Clock): Leadership {
  let view: LeaderView = { state: 'learner', term: 0, leader: null, since: null, reason: null };
  let heardMs: Ms | null = null;
  let denied = false;
  const listeners: ((view: LeaderView) => void)[] = [];

  function notify(): void {
    for (const listener of listeners) listener(view);
  }

  return {
    view: () => view,
    denied: () => denied,
    apply: (event) => {
      if (event.type === 'not-a-member') denied = view.leader === null;
      if (event.type !== 'state-changed') return;
      const { state, term, leader, reason } = event;
      if (leader !== null) denied = false;
      const same = leader !== null && leader === view.leader && term === view.term;
      if (view.leader === self && leader !== self) heardMs = clock.now().monoMs;
      const since = same ? view.since : new Date(clock.wallMs()).toISOString();
      view = { state, term, leader, since: leader === null ? null : since, reason };
      if (!same && leader !== null && leader !== self) heardMs = clock.now().monoMs;
      // A new leader's first frames leave from a microtask, and must not wait for its services.
      if (state === 'leader') queueMicrotask(notify);
      else notify();
    },
    heard: (from) => {
      if (from === view.leader) heardMs = clock.now().monoMs;
    },
    staleMs: () => {
      if (view.leader === self) return 0;
      return heardMs === null ? null : Math.max(0, clock.now().monoMs - heardMs);
    },
    onChange: (listener) => {
      listeners.push(listener);
    },
  };
}

/** Resolves once a leader is known here, or after two seconds. */
export function leaderKnown(leadership: Leadership): Promise<void> {
  if (leadership.view().leader !== null) return Promise.resolve();
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, electionFirstMs);
    leadership.onChange(({ leader }) => {
      if (leader === null) return;
      clearTimeout(timer);
      resolve();
    });
  });
}

export type LeaderAnswer = Answer<'Leadership'>;
