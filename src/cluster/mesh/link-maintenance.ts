/**
 * Periodic maintenance of all links: measures round trips, drops unresponsive connections, closes
 * idle duplicates and repairs gossip. Gossipsub opens its stream only once per identify, so a peer
 * whose stream was lost is identified again.
 */
import type { Connection } from '@libp2p/interface';
import type { Ms, PeerId } from '#base/brand.ts';
import type { Asker } from './caller.ts';
import type { Host } from './host.ts';
import type { Links } from './links.ts';
import { type SilenceWatch, silentMsMin } from './pnet/silence-watch.ts';
import { watchedConnectionOf } from './pnet/watched-connection.ts';

const roundMs: Ms = 5000;
const pingTimeoutMs: Ms = 4000;
/** A timeout that fires later than this shows a local stall, which may also delay the answer. */
const lateMsMax: Ms = 250;
/** With more links than this they are measured in rotation; a leader has links to most members. */
const measuredMax = 16;
/** A minor link is pinged once in this many rounds, and by the smaller id whenever it is quiet. */
const minorRounds = 6;
/** Unanswered pings in a row until silent connections are given up. */
const silentRoundsMax = 2;
/** The limit while other bytes still arrive. On a slow link, a ping waits behind sent data. */
const slowRoundsMax = 20;
/** Longer than the pause between the probes of a peer that only receives. */
const advancesWithinMs: Ms = 8000;
/** An answer replaces a ping only on a link that has been quiet for at most this long. */
const answerLastsMs: Ms = 1000;
/** Rounds in a row that a peer may lack our gossip stream. */
const muteRoundsMax = 2;
/** A surplus connection is left alone while it is young: streams are still being opened on it. */
const surplusAgeMs: Ms = 10_000;

export interface Upkeep {
  start(): void;
  stop(): void;
  /** One round, for tests; otherwise every few seconds. */
  round(): Promise<void>;
  /** Gives a connection its deadline, also where it is not among those that are measured. */
  watch(connection: Connection): void;
  /** The peer has answered a request that takes it no time. That saves the next round's ping. */
  answered(peer: PeerId, rttMs: Ms): void;
  /** Whether nothing has arrived from the peer since a ping or a probe that is overdue. */
  isSilent(peer: PeerId): boolean;
  /** Peers that answered no ping, or took no gossip, in the last round. */
  oneSided(): ReadonlySet<PeerId>;
  /** Opens the gossip stream to every peer that lacks it, and returns those peers. */
  repairGossip(): Promise<PeerId[]>;
  stats(): { pings_lost_total: number; gossip_mended_total: number; surplus_closed_total: number };
}

export interface UpkeepDeps {
  readonly host: Host;
  readonly links: Links;
  readonly self: PeerId;
  readonly silence: SilenceWatch;
  readonly asker: (peer: PeerId) => Asker;
  readonly monoMs: () => Ms;
  /** Whether the pings of one side are enough to keep the link to this peer under watch. */
  readonly isMinor?: (peer: PeerId) => boolean;
  /** Other work that runs with every round. */
  readonly onRound?: (peers: readonly PeerId[]) => void;
}

export function createUpkeep(deps: UpkeepDeps): Upkeep {
  const { host, links } = deps;
  const silent = new Map<PeerId, number>();
  const mute = new Map<PeerId, number>();
  const answeredInMs = new Map<PeerId, Ms>();
  const counts = { pings_lost_total: 0, gossip_mended_total: 0, surplus_closed_total: 0 };
  let timer: NodeJS.Timeout | null = null;
  let nextToMeasure = 0;
  let roundsRun = 0;

  const quietMsOf = (peer: PeerId): Ms => deps.silence.quietMsOf(peer) ?? Infinity;

  function watch(connection: Connection): void {
    const watched = watchedConnectionOf(connection);
    const probe = (): void => {
      watched.probe();
      // The muxer sends no further ping while the answer to its last waits on a slow link.
      if (connection === links.connection(watched.peer))
        deps
          .asker(watched.peer)
          .ping(pingTimeoutMs)
          .catch(() => undefined);
    };
    deps.silence.add({ ...watched, probe });
  }

  function isDue(peer: PeerId): boolean {
    if (deps.isMinor?.(peer) !== true) return true;
    if (deps.self < peer && quietMsOf(peer) >= roundMs) return true;
    const state = links.state(peer);
    const isUsual = !silent.has(peer) && state?.rttMs !== null && state?.connections.length === 1;
    return !isUsual || roundsRun % minorRounds === 0;
  }

  /** Picks the peers to measure in this round. */
  function next(peers: readonly PeerId[]): PeerId[] {
    if (peers.length <= measuredMax) return [...peers];
    const from = nextToMeasure % peers.length;
    nextToMeasure = from + measuredMax;
    const exclusive = [...peers.slice(from), ...peers.slice(0, from)].slice(0, measuredMax);
    // A lost ping is retried at once, and so is a peer whose first connection may be dead.
    const urgent = peers.filter(
      (peer) => silent.has(peer) || (links.state(peer)?.connections.length ?? 0) > 1,
    );
    return [...new Set([...urgent, ...exclusive])];
  }

  async function measure(peer: PeerId): Promise<void> {
    const rttMs = answeredInMs.get(peer);
    const isSound = !silent.has(peer) && links.state(peer)?.connections.length === 1;
    if (rttMs !== undefined && isSound && quietMsOf(peer) <= answerLastsMs)
      return links.setRtt(peer, rttMs);
    const startedMs = deps.monoMs();
    try {
      await deps.asker(peer).ping(pingTimeoutMs);
      links.setRtt(peer, deps.monoMs() - startedMs);
      silent.delete(peer);
    } catch {
      counts.pings_lost_total += 1;
      // This process was stalled, so the reply may be waiting unread.
      if (deps.monoMs() - startedMs > pingTimeoutMs + lateMsMax) return;
      const rounds = (silent.get(peer) ?? 0) + 1;
      silent.set(peer, rounds);
      if (rounds < (quietMsOf(peer) < advancesWithinMs ? slowRoundsMax : silentRoundsMax)) return;
      silent.delete(peer);
      for (const connection of links.state(peer)?.connections ?? [])
        connection.abort(new Error(`no answer to ${rounds} pings`));
    }
  }

  /** After a read error gossipsub forgets the peer, although its streams still read as open. */
  const isKnownToGossip = (peer: PeerId): boolean =>
    host.services.pubsub.getPeers().some((known) => known.toString() === peer);

  const takesGossip = (peer: PeerId): boolean =>
    isKnownToGossip(peer) &&
    (links.state(peer)?.connections ?? []).some((connection) =>
      connection.streams.some(
        (stream) => stream.direction === 'outbound' && stream.protocol.startsWith('/meshsub/'),
      ),
    );

  async function reopenGossip(peer: PeerId): Promise<void> {
    if (takesGossip(peer)) {
      mute.delete(peer);
      return;
    }
    const rounds = (mute.get(peer) ?? 0) + 1;
    mute.set(peer, rounds);
    if (rounds >= muteRoundsMax) await identifyAnew(peer);
  }

  async function identifyAnew(peer: PeerId): Promise<void> {
    const connection = links.connection(peer);
    if (connection === null) return;
    mute.delete(peer);
    counts.gossip_mended_total += 1;
    try {
      await host.services.identify.identify(connection);
    } catch {
      // The link broke meanwhile; the next connection is identified anyway.
      mute.delete(peer);
    }
  }

  /** Only the smaller id closes, or both sides could close a different one of two. */
  function closeSurplus(peer: PeerId): void {
    const connections = links.state(peer)?.connections ?? [];
    if (connections.length < 2 || deps.self > peer) return;
    const surplus = connections.slice(1).find(isIdle);
    if (!surplus) return;
    counts.surplus_closed_total += 1;
    surplus.close().catch((error: Error) => surplus.abort(error));
  }

  function isIdle(connection: Connection): boolean {
    return connection.streams.length === 0 && Date.now() - connection.timeline.open > surplusAgeMs;
  }

  async function round(): Promise<void> {
    const peers = links.peers();
    for (const seen of [silent, mute])
      for (const peer of seen.keys()) if (!peers.includes(peer)) seen.delete(peer);
    for (const peer of peers) closeSurplus(peer);
    deps.onRound?.(peers);
    roundsRun += 1;
    const measuring = next(peers.filter(isDue)).map(measure);
    answeredInMs.clear();
    await Promise.all([...measuring, ...peers.map(reopenGossip)]);
  }

  function schedule(): void {
    timer = setTimeout(() => {
      void round().finally(() => {
        if (timer !== null) schedule();
      });
    }, roundMs);
    timer.unref();
  }

  return {
    start: schedule,
    stop() {
      if (timer !== null) clearTimeout(timer);
      timer = null;
      deps.silence.stop();
    },
    round,
    watch,
    answered: (peer, rttMs) => void answeredInMs.set(peer, rttMs),
    isSilent: (peer) => quietMsOf(peer) >= (silent.has(peer) ? advancesWithinMs : silentMsMin),
    oneSided: () => new Set([...silent.keys(), ...mute.keys()]),
    repairGossip: async () => {
      const lacking = links.peers().filter((peer) => !takesGossip(peer));
      await Promise.all(lacking.map(identifyAnew));
      return lacking;
    },
    stats: () => ({ ...counts }),
  };
}
