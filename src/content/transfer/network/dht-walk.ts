/**
 * One walk towards a key of the DHT. It asks the closest peers that it has heard of, learns closer
 * ones from them, and ends when the closest have answered. It goes on past a peer that is slow to
 * connect, since a tenth or more of the listed peers never answer.
 */
import type { DhtAnswer, ListedPeer } from './dht-messages.ts';
import { closestCount, distanceOf } from './dht-position.ts';

/** Bounds a walk in which a malicious peer lists ever closer peers. */
const requestsMax = 200;

export interface DhtPeer {
  readonly id: string;
  readonly position: number;
  /** Multiaddrs that may be dialled, without the id. */
  readonly addresses: readonly string[];
}

/** Calls `onSlow` if the peer should no longer be waited for. */
export type Ask = (peer: DhtPeer, onSlow: () => void) => Promise<DhtAnswer>;

interface Candidate {
  readonly peer: DhtPeer;
  readonly distance: number;
  /** Whether another peer has listed it during this walk. */
  isListed: boolean;
  state: 'new' | 'asked' | 'slow' | 'failed' | 'answered';
}

export interface DhtWalk {
  add(peers: Iterable<DhtPeer>): void;
  /** Resolves when the `count` closest peers that are neither slow nor failed have answered. */
  run(count: number, ask: Ask): Promise<void>;
  /** The same, but it also waits for the slow ones among them. */
  finish(count: number, ask: Ask): Promise<void>;
  /** Lets the next run ask all peers again, with another request. */
  restart(): void;
  hasAnswer(): boolean;
  /** The peers that another node's walk would ask, even if they do not answer this node. */
  closest(): DhtPeer[];
}

/** `peerOf` returns null for a peer that can't be dialled. */
export function createDhtWalk(
  position: number,
  peerOf: (listed: ListedPeer) => DhtPeer | null,
  signal: AbortSignal,
): DhtWalk {
  const candidates = new Map<string, Candidate>();
  const parsed = new Set<string>();
  let requests = 0;
  let onChange = (): void => undefined;

  const sorted = (): Candidate[] =>
    [...candidates.values()].sort((a, b) => a.distance - b.distance);

  function add(peer: DhtPeer, isListed: boolean): void {
    const known = candidates.get(peer.id);
    const distance = distanceOf(position, peer.position);
    const hasMoved = known?.state === 'failed' && `${known.peer.addresses}` !== `${peer.addresses}`;
    if (known === undefined || hasMoved)
      candidates.set(peer.id, { peer, distance, isListed, state: 'new' });
    else known.isListed ||= isListed;
  }

  function learn(listed: ListedPeer): void {
    const key = Buffer.from(listed.id).toString('latin1');
    const peer = parsed.has(key) ? null : peerOf(listed);
    if (peer === null) return;
    parsed.add(key);
    add(peer, true);
  }

  async function visit(candidate: Candidate, ask: Ask): Promise<void> {
    function onSlow(): void {
      if (candidate.state === 'asked') candidate.state = 'slow';
      onChange();
    }
    requests += 1;
    candidate.state = 'asked';
    const answer = await ask(candidate.peer, onSlow).catch(() => null);
    candidate.state = answer === null ? 'failed' : 'answered';
    answer?.closer.forEach(learn);
    onChange();
  }

  const hasAnswer = (): boolean =>
    [...candidates.values()].some(({ state }) => state === 'answered');

  async function run(count: number, ask: Ask, waitsForSlow: boolean): Promise<void> {
    for (;;) {
      signal.throwIfAborted();
      const changed = Promise.withResolvers<void>();
      onChange = changed.resolve;
      const live = sorted().filter(({ state }) => state !== 'failed');
      const responsive = live.filter(({ state }) => state !== 'slow').slice(0, count);
      for (const one of responsive)
        if (one.state === 'new' && requests < requestsMax) void visit(one, ask);
      const awaited = waitsForSlow || !hasAnswer() ? live.slice(0, count) : responsive;
      if (!awaited.some(({ state }) => state === 'asked' || state === 'slow')) return;
      await changed.promise;
    }
  }

  return {
    add: (peers) => {
      for (const peer of peers) add(peer, false);
    },
    run: (count, ask) => run(count, ask, false),
    finish: (count, ask) => run(count, ask, true),
    restart: () => {
      requests = 0;
      // A request that is still under way changes only the old object.
      for (const [id, candidate] of candidates) candidates.set(id, { ...candidate, state: 'new' });
    },
    hasAnswer,
    closest: () =>
      sorted()
        .filter(({ isListed, state }) => isListed || state !== 'failed')
        .slice(0, closestCount)
        .map(({ peer }) => peer),
  };
}

/** A search asks all of the closest peers, so a few holders are enough to be found. */
const holdersMin = 5;

/**
 * How many of the closest peers must return a record: most of those that answer. Up to half of the
 * listed peers may be offline. The minimum shows that this node's own link works.
 */
export function confirmationsNeeded(closest: number, answering: number): number {
  const mostOf = (count: number): number => Math.floor(count / 2) + 1;
  return Math.max(mostOf(answering), Math.min(holdersMin, mostOf(closest)));
}
