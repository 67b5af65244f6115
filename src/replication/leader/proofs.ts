/**
 * Has holders re-hash every block of their copies. A copy that passes is proved, which permits
 * deleting another copy of the pin, and ends any doubt about it. A copy that fails is in doubt, and
 * its node fetches what it lacks.
 */
import { assert } from '#base/assert.ts';
import type { CidText, Ms, PeerId } from '#base/brand.ts';
import type { AgentError, ErrorCode } from '#base/error.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import type { Outcome } from '../machine/api.ts';
import { attempt, type Procedure } from '../machine/runtime.ts';
import { causeOf, isCredibleClaim } from '../plan/copy-state.ts';
import { isStoring, type NodeEvidence } from '../plan/observed.ts';
import type { Copy, PinCopies } from '../plan/pin-copies.ts';
import { type LeaderContext, rehashMsMax } from './api.ts';
import { waitingPeersOf } from './surplus.ts';

/**
 * A proof lasts this long, plus the time that its re-hash took. So the proof of the slowest copy
 * outlasts a repeated re-hash of the others, however large the pin is.
 */
const proofLastsMs: Ms = 60_000;
const momentMs: Ms = 2000;
/** A re-hash may take a day. */
const ordersMax = 144;
/** After a failure the pin keeps its slot this long, which bounds the rate of retries. */
export const proofRetryMs: Ms = 1000;

/** These errors reveal nothing about the copy. */
const inconclusive: ReadonlySet<ErrorCode> = new Set([
  'timeout',
  'unavailable',
  'overloaded',
  'not-leader',
  'stopped',
]);

export const proofEndOf = (begunMs: Ms, endedMs: Ms): Ms =>
  endedMs + proofLastsMs + (endedMs - begunMs);

/** Whether the node's store worked a moment ago. An older proof shows only that it had a copy. */
export function isJustProved({ checks }: NodeEvidence, cid: CidText, nowMs: Ms): boolean {
  const check = checks.get(cid);
  return check?.type === 'passed' && nowMs < check.untilMs - proofLastsMs + momentMs;
}

/** Waits for the re-hash while its node is credible. Returns null if the node was not asked. */
export function* orderRehash(
  context: LeaderContext,
  peer: PeerId,
  cid: CidText,
): Procedure<Outcome<unknown> | null> {
  const order = { to: peer, order: { type: 'verify', cid }, timeoutMs: rehashMsMax } as const;
  const canRehash = (): boolean => {
    const node = context.cluster().nodes.get(peer);
    return node !== undefined && isCredibleClaim(node.claim);
  };
  let outcome: Outcome<unknown> | null = null;
  for (let orders = 0; orders < ordersMax && canRehash(); orders++) {
    outcome = yield* attempt(context.runtime.call('order', order));
    if (outcome.ok || outcome.error.code !== 'timeout') break;
  }
  return outcome;
}

export interface Proofs {
  /**
   * Queues the re-hash of these allocated copies, unless the pin has one under way. Returns false
   * if the queue is full.
   */
  ask(pin: PinRecord, peers: readonly PeerId[]): boolean;
}

/** `onCopies`: the re-hashes of these pins have ended. */
export function createProofs(
  context: LeaderContext,
  onCopies: (cids: readonly CidText[]) => void,
): Proofs {
  const { runtime, observed, limits } = context;
  const queue = new Map<CidText, { pin: PinRecord; peers: readonly PeerId[] }>();
  const running = new Set<CidText>();
  /** The copies whose failure has been recorded as an event, so that a retry adds none. */
  const reported = new WeakSet<object>();

  function failed(cid: CidText, peer: PeerId, error: AgentError): void {
    observed.doubt(peer, cid, runtime.nowMs());
    runtime.count('challenges_failed');
    const doubt = observed.node(peer)?.checks.get(cid);
    if (doubt === undefined || reported.has(doubt)) return;
    reported.add(doubt);
    const detail = `${error.code}: ${error.message}`;
    runtime.event('possession-failed', { cid, node: context.nameOf(peer), detail });
  }

  /** Returns whether every block was found whole. */
  function* rehash({ cid, allocation }: PinRecord, peer: PeerId): Procedure<boolean> {
    const begunMs = runtime.nowMs();
    const { pass, end } = observed.beginRehash(peer, cid);
    const outcome = yield* orderRehash(context, peer, cid);
    if (outcome?.ok) {
      const untilMs = proofEndOf(begunMs, runtime.nowMs());
      pass({ type: 'passed', untilMs, version: allocation.version });
      runtime.count('challenges_passed');
    } else if (outcome && !inconclusive.has(outcome.error.code)) failed(cid, peer, outcome.error);
    end();
    return outcome?.ok ?? false;
  }

  function* prove(pin: PinRecord, peers: readonly PeerId[]): Procedure {
    const { cid } = pin;
    const outcomes = yield* runtime.all(peers.map((peer) => rehash(pin, peer)));
    if (!outcomes.every((outcome) => outcome.ok && outcome.value)) {
      onCopies([cid]);
      yield* runtime.sleep(proofRetryMs);
    }
    running.delete(cid);
    onCopies([cid]);
    pump();
  }

  function pump(): void {
    for (const [cid, { pin, peers }] of queue) {
      if (running.size >= limits.proofsRunning) return;
      queue.delete(cid);
      running.add(cid);
      runtime.spawn('copies were not re-hashed', prove(pin, peers));
    }
  }

  return {
    ask: (pin, peers) => {
      const isAllocated = (peer: PeerId): boolean => pin.allocation.peers.includes(peer);
      assert(peers.every(isAllocated), 'only allocated copies are proved');
      if (peers.length === 0 || running.has(pin.cid)) return true;
      if (queue.size >= limits.proofsQueued && !queue.has(pin.cid)) return false;
      queue.set(pin.cid, { pin, peers });
      pump();
      return true;
    },
  };
}

/** Whether a passed re-hash would make this a copy that a deletion can rely on. */
function isProvable({ node, state }: Copy): boolean {
  if (node === null || !isStoring(node.role) || node.draining || !isCredibleClaim(node.claim))
    return false;
  const cause = causeOf(state);
  if (cause === null) return state.type === 'proved' || state.type === 'vouched';
  return cause === 'starting' || cause === 'overflow';
}

/** The copies that stay when others are deleted; none if no deletion is waiting for them. */
function stayingOf(copies: PinCopies, reliesOn: readonly PeerId[] | null): readonly Copy[] {
  if (reliesOn !== null) return copies.copies.filter(({ peer }) => reliesOn.includes(peer));
  const { pin, verified, strays } = copies;
  const provable = copies.copies.filter(isProvable);
  const needed = Math.max(1, pin.min);
  if (provable.length < needed) return [];
  // Nodes with too many exceptions vouch for nothing, and only deletions shorten their lists.
  const hasSpare = strays.length > 0 || pin.allocation.peers.length > pin.max;
  const isBlocked = hasSpare && verified.length < needed;
  return isBlocked || waitingPeersOf(copies).length > 0 ? provable : [];
}

/**
 * Decides which copies of a pin the leader must have re-hashed now. `reliesOn`: the copies that a
 * planned trim or release relies on, or null. While the cluster is paused nothing is deleted, so
 * only doubts are settled.
 */
export function peersToProve(
  copies: PinCopies,
  { reliesOn, paused }: { reliesOn: readonly PeerId[] | null; paused: boolean },
): PeerId[] {
  const staying = paused ? [] : stayingOf(copies, reliesOn);
  const isUnproved = (copy: Copy): boolean =>
    staying.includes(copy) && copy.state.type !== 'proved';
  return copies.copies
    .filter((copy) => causeOf(copy.state) === 'doubted' || isUnproved(copy))
    .map(({ peer }) => peer);
}
