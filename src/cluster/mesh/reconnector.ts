/**
 * Keeps the required links open. When one closes, two redials follow at once, and their failure
 * tells consensus that the process is dead. Later redials back off with jitter. A dial has failed
 * if no connection exists afterwards. The total dial rate is bounded, however many addresses are
 * dead.
 */

import { type Backoff, backoffMs } from '#base/backoff.ts';
import type { Ms, PeerId } from '#base/brand.ts';
import type { Prng } from '#base/prng.ts';
import { refill, type TokenBucket } from '#base/token-bucket.ts';

/** Two immediate redials after a close, the second of them this much after the first failed. */
const fastRedials = 2;
const backoff: Backoff = { firstMs: 100, maxMs: 5000 };
/** The first redial of a link that can wait comes as late as after this many failures. */
const patientFailures = 6;
/** A link that closes sooner than this is flapping, and gets few immediate redials. */
const steadyMs = 1000;
/** A flapping link gets its fast redials this many times, then once per `msPerFlap`. */
const flapsBurstMax = 5;
const msPerFlap: Ms = 500;
/** A first dial waits for the other side if its id is the smaller one: one connection, not two. */
const courtesyMs = 250;
/** For all dials that are not the immediate redials after a close. */
const dialsBurstMax = 60;
const msPerDial: Ms = 500;

export interface ReconnectorDeps {
  readonly self: PeerId;
  readonly prng: Prng;
  readonly monoMs: () => Ms;
  readonly connected: (peer: PeerId) => boolean;
  /**
   * Settles when the dial is over; its error is only counted. `urgent`: consensus waits for what
   * comes of it. `refused`: the peer's port is closed.
   */
  readonly dial: (peer: PeerId, urgent: boolean) => Promise<'refused' | undefined>;
  /** Whether a link that has just closed can wait for its redial. @default false */
  readonly canWait?: () => boolean;
  readonly onFailed: (peer: PeerId) => void;
}

export interface Reconnector {
  /** Replaces the set of peers to stay linked with; new ones are dialled soon. */
  setTargets(peers: readonly PeerId[]): void;
  /** New addresses are known: dial without waiting for the back-off. */
  hurry(peer: PeerId): void;
  /** Dials every peer without a link at once, and returns those peers. */
  hurryAll(): PeerId[];
  opened(peer: PeerId): void;
  closed(peer: PeerId): void;
  stop(): void;
  stats(): { dials_total: number; dials_failed_total: number; dials_deferred_total: number };
}

interface Target {
  timer: NodeJS.Timeout | null;
  dialing: boolean;
  /** Failed dials since the link was last open. */
  failures: number;
  openedMs: Ms | null;
  /** Immediate redials left. */
  fast: number;
  readonly flaps: TokenBucket;
}

/** The wait before dial number `failures` + 1: doubling, capped, spread by half. */
export function redialMs(failures: number, prng: Prng): Ms {
  return backoffMs(backoff, failures + 1) * prng.range(0.5, 1);
}

export function createReconnector(deps: ReconnectorDeps): Reconnector {
  const targets = new Map<PeerId, Target>();
  const counts = { dials_total: 0, dials_failed_total: 0, dials_deferred_total: 0 };
  const dials = { tokens: dialsBurstMax, countedMs: deps.monoMs() };
  let stopped = false;

  function takeToken(): boolean {
    refill(dials, { capacity: dialsBurstMax, intervalMs: msPerDial }, deps.monoMs());
    if (dials.tokens < 1) return false;
    dials.tokens -= 1;
    return true;
  }

  function schedule(peer: PeerId, target: Target, waitMs: Ms): void {
    if (target.timer !== null) clearTimeout(target.timer);
    target.timer = setTimeout(() => {
      target.timer = null;
      attempt(peer, target);
    }, waitMs);
    target.timer.unref();
  }

  function attempt(peer: PeerId, target: Target): void {
    if (stopped || target.dialing || targets.get(peer) !== target || deps.connected(peer)) return;
    const urgent = target.fast > 0;
    if (urgent) target.fast -= 1;
    else if (!takeToken()) {
      counts.dials_deferred_total += 1;
      schedule(peer, target, deps.prng.range(backoff.maxMs / 2, backoff.maxMs));
      return;
    }
    target.dialing = true;
    counts.dials_total += 1;
    void deps.dial(peer, urgent).then((end) => settled(peer, target, end === 'refused'));
  }

  function settled(peer: PeerId, target: Target, isRefused: boolean): void {
    target.dialing = false;
    if (stopped || deps.connected(peer)) return;
    target.failures += 1;
    counts.dials_failed_total += 1;
    deps.onFailed(peer);
    // A closed port would refuse the next redial too, and an election waits for that.
    for (; isRefused && target.fast > 0; target.fast -= 1) {
      target.failures += 1;
      deps.onFailed(peer);
    }
    if (targets.get(peer) !== target) return;
    if (target.fast > 0) attempt(peer, target);
    else schedule(peer, target, redialMs(target.failures, deps.prng));
  }

  function hurry(peer: PeerId): void {
    const target = targets.get(peer);
    if (target && !target.dialing && !deps.connected(peer)) schedule(peer, target, 0);
  }

  return {
    setTargets(peers) {
      const wanted = new Set(peers.filter((peer) => peer !== deps.self));
      for (const [peer, target] of targets) {
        if (wanted.has(peer)) continue;
        if (target.timer !== null) clearTimeout(target.timer);
        targets.delete(peer);
      }
      for (const peer of wanted) {
        if (targets.has(peer)) continue;
        const openedMs = deps.connected(peer) ? deps.monoMs() : null;
        const flaps = { tokens: flapsBurstMax, countedMs: deps.monoMs() };
        const target: Target = {
          timer: null,
          dialing: false,
          failures: 0,
          openedMs,
          fast: 0,
          flaps,
        };
        targets.set(peer, target);
        if (openedMs === null) schedule(peer, target, deps.self < peer ? 0 : courtesyMs);
      }
    },
    hurry,
    hurryAll: () => {
      const away = [...targets.keys()].filter((peer) => !deps.connected(peer));
      away.forEach(hurry);
      return away;
    },
    opened(peer) {
      const target = targets.get(peer);
      if (!target) return;
      if (target.timer !== null) clearTimeout(target.timer);
      target.timer = null;
      target.openedMs = deps.monoMs();
    },
    closed(peer) {
      const target = targets.get(peer);
      if (!target || stopped) return;
      const steady = target.openedMs !== null && deps.monoMs() - target.openedMs >= steadyMs;
      target.openedMs = null;
      refill(target.flaps, { capacity: flapsBurstMax, intervalMs: msPerFlap }, deps.monoMs());
      if (deps.canWait?.()) {
        target.failures = patientFailures;
        schedule(peer, target, redialMs(target.failures, deps.prng));
      } else if (steady || target.flaps.tokens >= 1) {
        if (!steady) target.flaps.tokens -= 1;
        target.failures = 0;
        target.fast = fastRedials;
        attempt(peer, target);
      } else {
        target.failures += 1;
        schedule(peer, target, redialMs(target.failures, deps.prng));
      }
    },
    stop() {
      stopped = true;
      for (const target of targets.values()) if (target.timer !== null) clearTimeout(target.timer);
      targets.clear();
    },
    stats: () => ({ ...counts }),
  };
}
