/**
 * Compares this node's wall clock with those of linked members. Gossip only raises a suspicion,
 * because a record may be old, and a refused certificate stops gossip altogether. The member is
 * then asked for its time, which needs no certificate. While all clocks agree, nothing is asked.
 */

import type { Ms, PeerId } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { pause } from '#base/system/deadline.ts';
import { createReconcileLoop } from '#base/system/reconcile-loop.ts';
import {
  decodeNodeMessage,
  encodeNodeMessage,
  timeAnswerSchema,
  timeRequest,
} from '#base/wire/cluster/node-message.ts';
import { clockToleranceMs, isEarly, isTimely } from '#base/wire/trust/certificate.ts';
import type { Mesh } from '../mesh/api.ts';
import type { Directory } from '../replica/peer-directory.ts';
import type { RequestServer } from './api.ts';
import { apartMsMax, isClockConfirmed, majorityAheadMs, provenAheadMs } from './rules/clocks.ts';
import type { Verifier } from './verifier.ts';

const roundMs: Ms = 5000;
const askTimeoutMs: Ms = 2000;
/** After a start, the links to running voters are open within this time. */
const linksMsMax: Ms = 10_000;
const askAgainMs: Ms = 250;

export interface ClockWatchDeps {
  readonly clock: Clock;
  readonly mesh: Pick<Mesh, 'links' | 'request'>;
  readonly directory: Pick<Directory, 'self' | 'configuration' | 'isMember' | 'wallTimeOf'>;
  readonly trust: Pick<Verifier, 'own' | 'judge'>;
  readonly peers: RequestServer;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface ClockDifference {
  readonly peer: PeerId;
  /** Negative if its clock is behind this node's. */
  readonly aheadMs: Ms;
  /** One of the two refuses the other's certificate. */
  readonly isRefused: boolean;
}

export interface ClockWatch {
  start(): void;
  stop(): Promise<void>;
  /** The linked members whose clocks differ from this one. */
  differences(): ClockDifference[];
  /** How far the clocks of most voters are ahead of this one; 0 unless they contradict it. */
  majorityAheadMs(): Ms;
  /** Asks the voters whether most would refuse what this clock dates. It waits for their links. */
  isContradicted(): Promise<boolean>;
  /** Whether this node's certificate has not begun, by a clock that most voters have confirmed. */
  isMisdated(): boolean;
  /** One listener, which is called in every round while that is so. */
  onMisdated(listener: () => void): void;
}

export function createClockWatch(deps: ClockWatchDeps): ClockWatch {
  const { clock, mesh, directory, trust } = deps;
  let readings = new Map<PeerId, Ms>();
  /** By peer, the clock difference in its gossip at the last question, which is not repeated. */
  let explained = new Map<PeerId, Ms>();
  let wasMisdated = false;
  let onMisdated = (): void => undefined;
  const stopping = new AbortController();

  const voters = (): readonly PeerId[] => directory.configuration().voters;

  const linked = (): PeerId[] =>
    mesh
      .links()
      .flatMap(({ peerId, connected }) => (connected && directory.isMember(peerId) ? peerId : []));

  function gossipedAheadMs(peer: PeerId): Ms {
    const theirMs = directory.wallTimeOf(peer, clock.now().monoMs);
    return theirMs === null ? 0 : theirMs - clock.wallMs();
  }

  const isOwnEarly = (): boolean => isEarly(trust.own().claims, clock.wallMs());
  const isMisdated = (): boolean => wasMisdated && isOwnEarly();

  function isSuspect(peer: PeerId): boolean {
    if (readings.get(peer) || trust.judge(peer).refusal !== null) return true;
    if (isOwnEarly() && voters().includes(peer)) return true;
    const aheadMs = gossipedAheadMs(peer);
    const isNews = Math.abs(aheadMs - (explained.get(peer) ?? 0)) > roundMs;
    return Math.abs(aheadMs) > apartMsMax && isNews;
  }

  async function ask(peer: PeerId): Promise<void> {
    const sentMs = clock.now().monoMs;
    const sentWallMs = clock.wallMs();
    try {
      const how = { timeoutMs: askTimeoutMs, linkedOnly: true };
      const answer = await mesh.request(peer, timeRequest, new Uint8Array(0), how);
      const { wallMs: theirMs } = decodeNodeMessage('time', timeAnswerSchema, answer);
      const roundTripMs = clock.now().monoMs - sentMs;
      const receivedMs = clock.wallMs();
      // This clock was set or the machine slept meanwhile, so the answer proves nothing.
      if (Math.abs(receivedMs - sentWallMs - roundTripMs) > askTimeoutMs) return;
      readings.set(peer, provenAheadMs({ theirMs, receivedMs, roundTripMs }));
      explained.set(peer, gossipedAheadMs(peer));
    } catch {
      // The peer is slow. An earlier reading stays.
    }
  }

  async function round(): Promise<undefined> {
    const wasEarly = isOwnEarly();
    const peers = linked();
    const suspects = peers.filter(isSuspect);
    readings = new Map([...readings].filter(([peer, aheadMs]) => aheadMs && peers.includes(peer)));
    explained = new Map([...explained].filter(([peer]) => peers.includes(peer)));
    await Promise.all(suspects.map(ask));
    wasMisdated = wasEarly && isClockConfirmed(readings, voters(), directory.self);
    if (isMisdated()) onMisdated();
  }

  async function isContradicted(): Promise<boolean> {
    const endMs = clock.now().monoMs + linksMsMax;
    while (!stopping.signal.aborted) {
      const all = voters();
      await Promise.all(linked().flatMap((peer) => (all.includes(peer) ? ask(peer) : [])));
      if (Math.abs(majorityAheadMs(readings, all)) > clockToleranceMs) return true;
      const mayDiffer = all.filter(
        (peer) =>
          peer !== directory.self && Math.abs(readings.get(peer) ?? Infinity) > clockToleranceMs,
      );
      if (2 * mayDiffer.length <= all.length || clock.now().monoMs >= endMs) return false;
      await pause(askAgainMs, stopping.signal);
    }
    return true;
  }

  const rounds = createReconcileLoop({
    name: 'compare-clocks',
    periodMs: roundMs,
    run: round,
    onFailure: (error) => deps.onFailure('the clocks were not compared', error),
  });
  deps.peers.serve(timeRequest, 'nothing', async () =>
    encodeNodeMessage({ wallMs: clock.wallMs() }),
  );

  return {
    start: rounds.start,
    stop: () => {
      stopping.abort();
      return rounds.stop();
    },
    isContradicted,
    isMisdated,
    onMisdated: (listener) => {
      onMisdated = listener;
    },
    differences: () =>
      [...readings]
        .filter(([, aheadMs]) => aheadMs !== 0)
        .map(([peer, aheadMs]) => {
          const isAccepted = isTimely(trust.own().claims, clock.wallMs() + aheadMs);
          return { peer, aheadMs, isRefused: !isAccepted || trust.judge(peer).refusal !== null };
        }),
    majorityAheadMs: () => majorityAheadMs(readings, voters()),
  };
}
