/**
 * Watches who can reach the daemons from outside the cluster: removed machines with their keys,
 * and connected peers that belong to no member. It uses what probes and gossip have brought.
 */
import { LRUCache } from 'lru-cache';
import type { Ms, PeerId } from '#base/brand.ts';
import type { HealthGossip } from '#base/wire/cluster/health-record.ts';
import type { DaemonType } from '#base/wire/enums.ts';
import { networkKeyFingerprint, swarmKeyText } from '#base/wire/trust/network-key.ts';
import type { HealthWatch } from '#cluster/health/api.ts';
import type { Finding } from '#cluster/health/rules/score.ts';
import type { Node } from '#cluster/node/node.ts';
import type { DaemonView } from '#daemons/api.ts';
import { hasOldKey } from '#daemons/kubo/kubo.ts';
import type { Daemons } from '#daemons/local-daemons.ts';
import type { AgentFederation } from '../federation/federation.ts';
import type { KuboPeers } from '../federation/kubo-peering.ts';
import type { KeyExposure } from '../operations/removal-rotation.ts';
import {
  type KeyHolders,
  keyHoldersOf,
  rotationNeedOf,
  rotationObstacleOf,
  strangersAmong,
} from './rules/outsiders.ts';

/** Longer than a new member takes to name its daemons, and one that leaves to stop them. */
const strangerMs: Ms = 10_000;

export type OutsidersNode = Pick<Node, 'self' | 'directory' | 'trust' | 'networkKeys'>;

export interface OutsidersDeps {
  readonly node: () => OutsidersNode | null;
  readonly health: () => Pick<HealthWatch, 'of'> | null;
  readonly daemons: () => Pick<Daemons, 'one'>;
  readonly federation: Pick<AgentFederation, 'record' | 'ownDaemons' | 'hasOldSecret'>;
  readonly kuboPeers: () => KuboPeers;
  readonly hasPrivateKubo: boolean;
  /** Whether kubo is public and gets content, although no setting consents to that. */
  readonly isKuboExposed: () => boolean;
  readonly nowMs: () => Ms;
}

export type ExposedKeys = KeyHolders & KeyExposure;

export interface Outsiders {
  /** null before this node has joined. */
  exposure(): ExposedKeys | null;
  findings(): Finding[];
}

const runs = (record: HealthGossip | null, type: DaemonType): boolean =>
  record?.daemons.some((one) => one.type === type) ?? false;

export function createOutsiders(deps: OutsidersDeps): Outsiders {
  const { federation } = deps;
  let seenMs = new Map<string, Ms>();
  /** The ipfs-cluster peers of the members, also of those that have been removed since. */
  const onceManaged = new LRUCache<string, true>({ max: 2000 });
  const recordOf = (peer: PeerId): HealthGossip | null => deps.health()?.of(peer).record ?? null;
  const membersOf = ({ directory }: OutsidersNode): PeerId[] =>
    directory.configuration().members.map(({ peerId }) => peerId);

  function exposureOf(node: OutsidersNode): ExposedKeys {
    const key = node.networkKeys.keys().sending;
    const { members, departed = [] } = node.directory.configuration();
    const isPrivate = (peer: PeerId): boolean => recordOf(peer)?.setup?.isPrivate === true;
    const facts = {
      key,
      departed: departed.filter(({ peerId }) => !members.some((one) => one.peerId === peerId)),
      isRevoked: node.trust.isRevoked,
      // An external service reports no addresses, and has its operator's secret.
      hasFederation: federation.record()?.peers.some((one) => one.addresses.length > 0) ?? false,
      hasPrivateKubo: deps.hasPrivateKubo || membersOf(node).some(isPrivate),
    };
    const reports = members.map(({ name, peerId }) => ({ name, record: recordOf(peerId) }));
    return {
      ...keyHoldersOf(facts),
      ...rotationNeedOf(facts),
      obstacle: rotationObstacleOf(reports, facts),
      key: networkKeyFingerprint(key),
    };
  }

  function previousKeyFindings(node: OutsidersNode): Finding[] {
    if (exposureOf(node).shutOut.length === 0) return [];
    const { pid, folder, mode, title } = deps.daemons().one('ipfs').view();
    const key = swarmKeyText(node.networkKeys.keys().sending);
    const usesKey = deps.hasPrivateKubo && mode === 'managed' && pid !== null;
    const isOld = usesKey && folder !== null && hasOldKey(folder, key);
    const others = federation.ownDaemons().filter(({ type }) => federation.hasOldSecret(type));
    const titles = [...(isOld ? [title] : []), ...others.map((view) => view.title)];
    const detail = `not restarted since the rotation: ${titles.join(', ')}`;
    return titles.length === 0 ? [] : [{ code: 'previous-key', detail }];
  }

  /** A public kubo is meant to have other peers. */
  function kuboStrangers(node: OutsidersNode): string[] {
    const { state, finding } = deps.daemons().one('ipfs').view();
    if (!deps.hasPrivateKubo || state !== 'running' || !finding?.facts.private_network) return [];
    const { connected, idsOfMembers } = deps.kuboPeers();
    const mayRun = (peer: PeerId): boolean =>
      recordOf(peer) === null || runs(recordOf(peer), 'ipfs');
    const unnamed = membersOf(node).filter(
      (peer) => peer !== node.self && !idsOfMembers.has(peer) && mayRun(peer),
    );
    return strangersAmong(connected, new Set(idsOfMembers.values()), unnamed.length);
  }

  /** The catalog does not list the follower of a member that also runs a service. */
  function clusterStrangers(node: OutsidersNode): string[] {
    const peersOf = ({ finding }: DaemonView): string[] =>
      String(finding?.facts.cluster_peers ?? '').match(/\S+/g) ?? [];
    const known = new Set(federation.record()?.peers.map(({ peerId }) => peerId));
    for (const id of known) onceManaged.set(id, true);
    const connected = new Set(federation.ownDaemons().flatMap(peersOf));
    if (connected.size === 0) return [];
    const unnamed = membersOf(node)
      .map(recordOf)
      .filter((one) => runs(one, 'ipfs_cluster_service') && runs(one, 'ipfs_cluster_follow'));
    return strangersAmong(connected, known, unnamed.length);
  }

  /** The detail is short, so it names one peer of each kind. */
  function strangerFindings(node: OutsidersNode): Finding[] {
    const nowMs = deps.nowMs();
    const ofCluster = clusterStrangers(node);
    const kinds = Object.entries({ kubo: kuboStrangers(node), 'ipfs-cluster': ofCluster });
    seenMs = new Map(kinds.flatMap(([, ids]) => ids.map((id) => [id, seenMs.get(id) ?? nowMs])));
    const hasLasted = (id: string): boolean => nowMs - (seenMs.get(id) ?? nowMs) >= strangerMs;
    const named = kinds.flatMap(([kind, ids]) => {
      const [first, ...rest] = ids.filter(hasLasted);
      const more = rest.length === 0 ? '' : ` and ${rest.length} more`;
      return first === undefined ? [] : `${kind} ${first}${more}`;
    });
    if (named.length === 0) return [];
    const unmanaged = ofCluster.find((id) => hasLasted(id) && !onceManaged.has(id));
    const findings: Finding[] = [{ code: 'unknown-peer', detail: named.join(', ') }];
    return unmanaged ? [...findings, { code: 'unmanaged-peer', detail: unmanaged }] : findings;
  }

  function consentFindings(): Finding[] {
    const detail = 'kubo is on the public IPFS network, where anybody can fetch what it stores';
    return deps.isKuboExposed() ? [{ code: 'kubo-public', detail }] : [];
  }

  return {
    exposure: () => {
      const node = deps.node();
      return node && exposureOf(node);
    },
    findings: () => {
      const node = deps.node();
      if (node === null) return [];
      return [...consentFindings(), ...previousKeyFindings(node), ...strangerFindings(node)];
    },
  };
}
