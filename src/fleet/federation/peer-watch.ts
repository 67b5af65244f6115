/**
 * Compares a daemon with those of the other members: whether it is connected to them, and has
 * their pins. It uses what probes and gossip have brought, and asks nobody. Only the side that
 * is cut off reports it. A daemon that is down or restarts as planned is not missed.
 */
import type { Ms } from '#base/brand.ts';
import type { DaemonType } from '#base/wire/enums.ts';
import { listOf, plural } from '#base/words.ts';
import type { MemberHealth } from '#cluster/health/api.ts';
import { type DaemonView, type Problem, pinsetBehind } from '#daemons/api.ts';
import type { FederationPeer } from '#daemons/cluster/federation.ts';
import { restAfterListing } from '#daemons/listing-pace.ts';

const namedMax = 3;
const kuboApartMs: Ms = 9000;
const managedApartMs: Ms = 20_000;
/** By default, ipfs-cluster's peers announce themselves every 15 s, and miss one after 30 s. */
const externalApartMs: Ms = 18_000;
/** Longer than a managed peer takes to hear of a change that it has missed. */
const behindMs: Ms = 35_000;
/** A large pinset is counted less often. */
const behindMsPerPin: Ms = 10;

export interface PeerWatchDeps {
  readonly node: () => {
    readonly self: string;
    readonly directory: { nameOf(peer: string): string };
  } | null;
  readonly health?: () => {
    of(peer: string): Pick<MemberHealth, 'state' | 'record' | 'recordAgeMs'>;
  } | null;
  readonly failsToFetch?: (peer: DaemonView) => boolean;
  readonly nowMs: () => Ms;
}

/** The pin counts of this node's peer and of a service that it is connected to. */
interface Lag {
  readonly own: number;
  readonly wanted: number;
  /** The own count has been lower for too long. */
  readonly hasLasted: boolean;
}

/** A restart that was requested for a process that lacked so many pins. */
interface LagRestart {
  readonly pid: number | null;
  readonly lacking: number;
  readonly atMs: Ms;
}

export interface PeerWatch {
  /** `missing` are the members whose kubos it could reach, while it hears none of them. */
  ofKubo(view: DaemonView, missing: readonly string[]): Problem[];
  /** `leader` is the peer id of the leader's service. */
  ofClusterPeer(
    view: DaemonView,
    peers: readonly FederationPeer[],
    leader: string | null,
  ): Problem[];
  /**
   * Why a managed ipfs-cluster peer needs a restart to get its missing pins, or null. Until boxo
   * 0.43, bitswap overlooks a connection that opens while the daemon starts, and never fetches over
   * it. ipfs-cluster 1.1.6 has boxo 0.39. Only a new connection helps.
   */
  whyRestart(view: DaemonView, peers: readonly FederationPeer[], coolDownMs: Ms): string | null;
}

/** The peer ids that an ipfs-cluster peer has reported at its last probe, or null. */
function connectedTo({ state, checkError, finding }: DaemonView): Set<string> | null {
  const list = state === 'running' && checkError === null && finding?.facts.cluster_peers;
  return typeof list === 'string' ? new Set(list.split(' ')) : null;
}

const pinsOf = (health: Pick<MemberHealth, 'record'> | undefined): number =>
  health?.record?.figures?.cluster_pins ?? 0;

const lagText = ({ own, wanted }: Lag, whose = 'a connected service'): string =>
  `it knows ${own} of ${whose}'s ${plural(wanted, 'pin')}`;

export function createPeerWatch(deps: PeerWatchDeps): PeerWatch {
  const restarts = new Map<DaemonType, LagRestart>();
  const seen = new Map<string, { readonly value: string; readonly sinceMs: Ms }>();

  /** For how long `what` has had this value; 0 for null. */
  function unchangedMs(what: string, value: string | null): Ms {
    if (value === null) seen.delete(what);
    else if (seen.get(what)?.value !== value) seen.set(what, { value, sinceMs: deps.nowMs() });
    return value === null ? 0 : deps.nowMs() - (seen.get(what)?.sinceMs ?? 0);
  }

  /** The mode of a member's daemon if it runs and no restart is planned, or null. */
  function steadyMode(member: string, type: DaemonType): string | null {
    const { state, record } = deps.health?.()?.of(member) ?? {};
    if (state !== 'alive' || !record) return null;
    if (record.reasons.some((one) => one.component === type && one.code === 'daemon-restarting'))
      return null;
    return record.daemons.find((one) => one.type === type && one.state === 'running')?.mode ?? null;
  }

  function cutOff(
    { type, pid, ports }: DaemonView,
    missing: readonly string[],
    afterMs: Ms,
  ): Problem[] {
    const node = deps.node();
    const isApart = node !== null && missing.length > 0 && steadyMode(node.self, type) !== null;
    if (unchangedMs(`${type} apart`, isApart ? `${pid}` : null) < afterMs) return [];
    const names = missing.map((member) => node?.directory.nameOf(member) ?? member).sort();
    const more = names.length > namedMax ? [plural(names.length - namedMax, 'other')] : [];
    const whom = listOf([...names.slice(0, namedMax), ...more]);
    const port = ports.swarm ?? ports.cluster;
    const where = port === undefined ? 'its swarm port' : `its swarm port ${port}`;
    return [{ code: 'cut-off', text: `${where} has no connection to ${whom}` }];
  }

  /** The other trusted services that run steadily. Managed and external ones form two clusters. */
  function servicesFor(view: DaemonView, peers: readonly FederationPeer[]): FederationPeer[] {
    return (connectedTo(view) === null ? [] : peers).filter(
      ({ trusted, node, kind }) =>
        trusted && node !== deps.node()?.self && steadyMode(node, kind) === view.mode,
    );
  }

  /** The services that a peer gets changes from. Without kubo, their counts go stale. */
  function sourcesFor(view: DaemonView, peers: readonly FederationPeer[]): FederationPeer[] {
    const connected = connectedTo(view);
    return servicesFor(view, peers).filter(
      ({ peerId, node }) => connected?.has(peerId) && steadyMode(node, 'ipfs') !== null,
    );
  }

  /**
   * Compares with the largest source. Changes in transit explain a lower count only while that
   * count moves and the peer's fetches succeed.
   */
  function lagOf(what: string, view: DaemonView, sources: readonly FederationPeer[]): Lag | null {
    const facts = view.finding?.facts;
    const own = facts?.pins_count ?? facts?.pin_count;
    const [health] = sources
      .map(({ node }) => deps.health?.()?.of(node))
      .sort((a, b) => pinsOf(b) - pinsOf(a));
    const wanted = pinsOf(health);
    const lacks = typeof own === 'number' && own < wanted;
    const fails = lacks && deps.failsToFetch?.(view);
    const forMs = Math.max(
      unchangedMs(`${view.type} ${what} still`, lacks ? `${view.pid} ${own}` : null),
      unchangedMs(`${view.type} ${what} failing`, fails ? `${view.pid}` : null),
    );
    if (typeof own !== 'number' || health === undefined) return null;
    const countedMs = wanted * behindMsPerPin + restAfterListing(wanted);
    const ownAgeMs = Number(facts?.counted_seconds_ago ?? 0) * 1000;
    const ageMs = Math.max(ownAgeMs, (health.recordAgeMs ?? 0) + countedMs);
    return { own, wanted, hasLasted: forMs - ageMs >= behindMs };
  }

  /** The lasting lag behind any source, unless a restart has shown this peer to be sound. */
  function stallOf(view: DaemonView, peers: readonly FederationPeer[]): Lag | null {
    const lag = lagOf('stalled', view, sourcesFor(view, peers));
    if (lag === null) return null;
    const lacking = lag.wanted - lag.own;
    const last = restarts.get(view.type);
    if (last !== undefined && lacking <= 0) restarts.set(view.type, { ...last, lacking: 0 });
    // A killed service can have entries that no peer ever hears of, and no restart changes that.
    const hasNotHelped = last !== undefined && last.pid !== view.pid && lacking <= last.lacking;
    return lag.hasLasted && (!hasNotHelped || deps.failsToFetch?.(view)) ? lag : null;
  }

  function behind(
    view: DaemonView,
    peers: readonly FederationPeer[],
    leader: string | null,
  ): Problem[] {
    const leaders = sourcesFor(view, peers).filter(({ peerId }) => peerId === leader);
    const lag = lagOf('behind', view, leaders);
    if (lag?.hasLasted) return [{ code: pinsetBehind, text: lagText(lag, 'the leader') }];
    const stall = stallOf(view, peers);
    return stall === null ? [] : [{ code: pinsetBehind, text: lagText(stall) }];
  }

  function whyRestart(
    view: DaemonView,
    peers: readonly FederationPeer[],
    coolDownMs: Ms,
  ): string | null {
    const { type, pid } = view;
    const stall = view.mode === 'managed' ? stallOf(view, peers) : null;
    if (stall === null) return null;
    const last = restarts.get(type);
    const isRestarted = last !== undefined && last.pid !== pid;
    if (isRestarted && deps.nowMs() - last.atMs < coolDownMs) return null;
    restarts.set(type, { pid, lacking: stall.wanted - stall.own, atMs: deps.nowMs() });
    return lagText(stall);
  }

  return {
    whyRestart,
    ofKubo: (view, missing) =>
      cutOff(
        view,
        missing.filter((member) => steadyMode(member, 'ipfs') !== null),
        kuboApartMs,
      ),
    ofClusterPeer: (view, peers, leader) => {
      const connected = connectedTo(view);
      const services = servicesFor(view, peers);
      const missing = services
        .filter(({ peerId }) => !connected?.has(peerId))
        .map(({ node }) => node);
      const reached = services.length - missing.length;
      // A follower needs one service. A service must be on the larger side of a split.
      const isFollower = view.type === 'ipfs_cluster_follow';
      const isApart = isFollower ? reached === 0 : reached < missing.length;
      const apartMs = view.mode === 'managed' ? managedApartMs : externalApartMs;
      return [...cutOff(view, isApart ? missing : [], apartMs), ...behind(view, peers, leader)];
    },
  };
}
