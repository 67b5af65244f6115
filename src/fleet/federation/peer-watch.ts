/**
 * Compares a daemon with those of the other members: whether it is connected to them, and has the
 * leader's pinset. It uses what probes and gossip have brought, and asks nobody. Only the side that
 * is cut off reports it. A daemon that is down or restarts as planned is not missed.
 */
import type { Ms } from '../../base/brand.ts';
import { listOf, plural } from '../../base/words.ts';
import type { DaemonView, Problem } from '../../daemons/api.ts';
import type { FederationPeer } from '../../daemons/cluster/federation.ts';
import { restAfterListing } from '../../daemons/listing-pace.ts';
import type { MemberHealth } from '../../health/api.ts';
import type { DaemonType } from '../../wire/enums.ts';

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
  readonly nowMs: () => Ms;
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
}

export function createPeerWatch(deps: PeerWatchDeps): PeerWatch {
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

  /** Counts that differ while neither changes are not explained by a change in transit. */
  function behind({ type, finding }: DaemonView, leader: FederationPeer | undefined): Problem[] {
    const own = finding?.facts.pins_count ?? finding?.facts.pin_count;
    const health = leader && deps.health?.()?.of(leader.node);
    const wanted = health?.record?.figures?.cluster_pins ?? 0;
    const lacks = typeof own === 'number' && own < wanted;
    const forMs = unchangedMs(`${type} behind`, lacks ? `${own} ${wanted}` : null);
    const countedMs = wanted * behindMsPerPin + restAfterListing(wanted);
    if (forMs - (health?.recordAgeMs ?? 0) < behindMs + countedMs) return [];
    return [
      { code: 'pinset-behind', text: `it knows ${own} of the leader's ${plural(wanted, 'pin')}` },
    ];
  }

  return {
    ofKubo: (view, missing) =>
      cutOff(
        view,
        missing.filter((member) => steadyMode(member, 'ipfs') !== null),
        kuboApartMs,
      ),
    ofClusterPeer: (view, peers, leader) => {
      const { type, mode, state, checkError, finding } = view;
      const list = state === 'running' && checkError === null && finding?.facts.cluster_peers;
      const connected = new Set(typeof list === 'string' ? list.split(' ') : []);
      // Managed and external services form different clusters.
      const services = (typeof list === 'string' ? peers : []).filter(
        ({ trusted, node, kind }) =>
          trusted && node !== deps.node()?.self && steadyMode(node, kind) === mode,
      );
      const missing = services
        .filter(({ peerId }) => !connected.has(peerId))
        .map(({ node }) => node);
      const reached = services.length - missing.length;
      // A follower needs one service. A service must be on the larger side of a split.
      const isApart = type === 'ipfs_cluster_follow' ? reached === 0 : reached < missing.length;
      const isManaged = mode === 'managed';
      const source = services.find(({ peerId }) => peerId === leader && connected.has(peerId));
      return [
        ...cutOff(view, isApart ? missing : [], isManaged ? managedApartMs : externalApartMs),
        ...behind(view, isManaged ? source : undefined),
      ];
    },
  };
}
