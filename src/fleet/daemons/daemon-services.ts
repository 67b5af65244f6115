/**
 * Wires this node's daemons to those of the other nodes: the ipfs-cluster that the agents run (the
 * federation), the leader's mirror of the catalog's pins into it, and the configuration that
 * ipfs-cluster followers start from.
 */

import { readFileSync } from 'node:fs';
import { present } from '#base/assert.ts';
import type { CidText, PeerId } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { AgentError } from '#base/error.ts';
import { pause } from '#base/system/deadline.ts';
import type { Answer } from '#base/wire/answers/answer.ts';
import type { EmitEvent } from '#base/wire/event.ts';
import type { Leftovers } from '#base/wire/replication/adoption-rows.ts';
import type { AuditLog } from '#cluster/access/api.ts';
import type { PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import type { Config } from '#cluster/config/config.ts';
import { putsContentInKubo } from '#cluster/config/engine.ts';
import type { DataFolder } from '#cluster/datadir/data-folder.ts';
import type { HealthWatch } from '#cluster/health/api.ts';
import type { Finding } from '#cluster/health/rules/score.ts';
import { askPeerId } from '#cluster/mesh/ask-peer-id.ts';
import type { Node } from '#cluster/node/node.ts';
import { sendingKeyText } from '#cluster/trust/network-key-ring.ts';
import { CauseError } from '#daemons/cause.ts';
import { federationName } from '#daemons/cluster/federation.ts';
import { createForeignPeers } from '#daemons/cluster/foreign-peers.ts';
import {
  type FollowTemplate,
  federationTemplate,
  foreignTemplate,
} from '#daemons/cluster/template.ts';
import { openTemplatePort, type TemplatePort } from '#daemons/cluster/template-port.ts';
import type { ConfigFile } from '#daemons/edited-options.ts';
import { lacksConsent, noConsentText } from '#daemons/kubo/consent.ts';
import { createDaemons, type Daemons } from '#daemons/local-daemons.ts';
import { createHandOver } from '#replication/adoption/hand-over.ts';
import { createLeftovers } from '#replication/adoption/leftovers.ts';
import type { ArrivalsDeps } from '../federation/arrivals.ts';
import { createFederation, type FederationNode } from '../federation/federation.ts';
import { createFollowerCopies, type FollowerCopy } from '../federation/follower-copies.ts';
import { createFollowerFeed } from '../federation/follower-feed.ts';
import { createKuboPeering } from '../federation/kubo-peering.ts';
import { createLeaderMirror } from '../federation/leader-mirror.ts';
import { createLeftPlaceholders } from '../federation/left-placeholders.ts';
import { createMirror } from '../federation/mirror.ts';
import { isPausedAt } from '../federation/mirror-changes.ts';
import { createOrphanedEntries } from '../federation/orphaned-entries.ts';
import { createPeerRetries } from '../federation/peer-retries.ts';
import { createPinGuard } from '../federation/pin-guard.ts';
import { createUnpinEvidence } from '../federation/unpin-evidence.ts';
import type { Operations } from '../operations/api.ts';
import { createRestarts, type Restarts, type RestartsDeps } from '../restarts/restarts.ts';
import { createOutsiders, type Outsiders, type OutsidersNode } from './outsiders.ts';

export interface DaemonServicesDeps extends ArrivalsDeps, Pick<RestartsDeps, 'unknownCopies'> {
  readonly config: Config;
  readonly configFile?: ConfigFile | undefined;
  /** See `keepsDaemonsOpen`. */
  readonly keepsOpen?: boolean;
  readonly clock: Clock;
  readonly folder: Pick<DataFolder, 'path' | 'token'>;
  readonly health: () => Pick<HealthWatch, 'of'> | null;
  readonly statusUrl: () => string | null;
  readonly node: () => (FederationNode & OutsidersNode & Pick<Node, 'member'>) | null;
  readonly operations: () => Pick<Operations, 'inTurn'>;
  /** Aborts when the agent stops. */
  readonly stopping: AbortSignal;
  readonly car: (cid: CidText) => AsyncIterable<Uint8Array>;
  /** Has a holder hash every block of its copy. */
  readonly verify: (node: PeerId, cid: CidText) => Promise<unknown>;
  readonly audit: AuditLog['record'];
  readonly event: EmitEvent;
  readonly onFailure: (text: string, error: unknown) => void;
}

export type FederationPage = Answer<'Federation'>;

export interface DaemonServices extends Daemons {
  /** Starts the federation and the mirror. Call it once the node has joined. */
  joined(): void;
  readonly restarts: Restarts;
  /** What this node's health record says of the fleet. */
  findings(): Finding[];
  readonly exposure: Outsiders['exposure'];
  page(): FederationPage | null;
  /**
   * Has the leader take in the pins that were added through ipfs-cluster. Resolves with the reason
   * why some may be missing from the catalog, or null.
   */
  catchUpPinset(): Promise<string | null>;
  followerCopies(pin: { cid: CidText; bytes: number | null }): Promise<FollowerCopy[]>;
  /** The peer id of the kubo in which a member stores its copies, or null. */
  kuboIdOf(member: string): Promise<string | null>;
  /** Where another member's adopted peer still listens; null if it does not, or nobody answers. */
  adoptedPeerAt(member: string): Promise<string | null>;
  /** The pins in a member's kubo that no agent made. */
  leftoversOf(member: string): Promise<Leftovers>;
  /** The cluster that this node's follower follows, and the URL of its configuration. */
  follows(): { readonly clusterName: string; readonly url: string };
  /** The configuration for followers. Throws `unavailable` before there is a federation. */
  followTemplate(): FollowTemplate;
}

/** The URL, with the token, from which a follower on this machine gets its configuration. */
function templateUrlOf(statusUrl: string | null, token: string): string {
  if (statusUrl === null) throw new AgentError('unavailable', 'the HTTP API has not started yet');
  const url = new URL('/v1/federation/service.json', statusUrl);
  url.username = 'bellwether';
  url.password = token;
  return url.href;
}

/** In the audit log it reads like a removal that `adopt` has requested. */
function recordFollowedUnpin({ audit, event }: DaemonServicesDeps, { cid, name }: PinRecord): void {
  event('cluster-unpin-followed', { cid, name });
  audit({
    token: { id: 'ipfs-cluster', name: null, scope: 'write' },
    method: 'POST',
    path: '/v1/adoption/removals',
    subjects: name === '' ? [cid] : [name, cid],
    status: 200,
    address: null,
  });
}

export function createDaemonServices(deps: DaemonServicesDeps): DaemonServices {
  const { config, clock, node } = deps;
  const kuboIsStore = config.content.engine !== 'embedded';
  const common = { node, health: deps.health, event: deps.event, onFailure: deps.onFailure };
  const nowMs = (): number => clock.now().monoMs;
  let templatePort: TemplatePort | null = null;
  const templateUrl = (): string =>
    templatePort === null
      ? templateUrlOf(deps.statusUrl(), deps.folder.token)
      : templateUrlOf(templatePort.origin, templatePort.password);
  const isKuboExposed = (): boolean =>
    lacksConsent(config.daemons.ipfs ?? {}, daemons.one('ipfs').view()) &&
    putsContentInKubo(config);
  const turns = {
    nowMs,
    kuboIsStore,
    operations: deps.operations,
    unknownCopies: deps.unknownCopies,
    pause: (ms: number) => pause(ms, deps.stopping),
    isStopping: () => deps.stopping.aborted,
  };
  const restarts = createRestarts({
    ...turns,
    daemons: () => daemons,
    event: deps.event,
  });
  const federation = createFederation({
    ...common,
    restarts,
    config,
    nowMs,
    dataFolder: deps.folder.path,
    daemons: () => daemons,
    templateUrl,
    beforeStart: async (ranBefore): Promise<void> => {
      if (!ranBefore && isKuboExposed()) throw new CauseError('bad-config', noConsentText);
      await guard.beforeStart(ranBefore);
    },
  });
  const guard = createPinGuard({
    ...common,
    nowMs,
    wallMs: () => clock.wallMs(),
    dataFolder: deps.folder.path,
    daemons: () => daemons,
    record: federation.record,
  });
  const retries = createPeerRetries({ ...common, nowMs, daemons: () => daemons });
  const foreignPeers = createForeignPeers(askPeerId);
  const daemons = createDaemons({
    config,
    configFile: deps.configFile,
    keepsOpen: deps.keepsOpen,
    clock,
    dataFolder: deps.folder.path,
    event: deps.event,
    onFailure: deps.onFailure,
    adapters: {
      role: config.role,
      kuboIsStore,
      swarmHost: config.meshHost,
      federation,
      foreignPeers,
      networkKey: () => sendingKeyText({ dir: deps.folder.path, file: config.networkKeyFile }),
      wallMs: () => clock.wallMs(),
    },
  });
  const peering = createKuboPeering({
    ...common,
    options: config.daemons.ipfs ?? {},
    kuboIsStore,
    daemons: () => daemons,
  });
  const feed = createFollowerFeed({
    ...common,
    daemons: () => daemons,
    isInOtherNetwork: peering.isInOtherNetwork,
    car: deps.car,
  });
  const outsiders = createOutsiders({
    ...common,
    nowMs,
    federation,
    daemons: () => daemons,
    kuboPeers: peering.peers,
    isKuboExposed,
    hasPrivateKubo: config.daemons.ipfs?.privateNetwork === true,
  });
  const { engine } = config.content;
  const evidence = createUnpinEvidence({
    ...common,
    nowMs,
    isShared: engine === 'ipfs-cluster',
    dataFolder: deps.folder.path,
    daemons: () => daemons,
    record: federation.record,
  });
  const handOver = createHandOver({ ...common, engine, daemons: () => daemons });
  const leftovers = createLeftovers({ node, engine, daemons: () => daemons });
  const service = config.daemons.ipfs_cluster_service;
  const isExternal = service?.mode === 'external';
  const shared = {
    copiesDefault: config.replication,
    ...evidence.forMirror,
    isExternal,
    isForeign: isExternal || service?.takeOver === true,
    onRemoved: (pin: PinRecord) => recordFollowedUnpin(deps, pin),
  };
  const mirror = createMirror({
    ...common,
    shared: engine === 'ipfs-cluster' ? shared : undefined,
    nowMs,
    wallMs: () => clock.wallMs(),
    daemons: () => daemons,
    record: () => (handOver.isRetired() ? null : federation.record()),
    hold: federation.pinsets.hold,
    announceChange: guard.announceChange,
    car: deps.car,
    verify: deps.verify,
    copiesOf: deps.copiesOf,
    kuboIsStore,
    bytesFreeOf: (peer) => deps.health()?.of(peer).record?.resources?.diskFreeBytes ?? null,
  });
  const leaderMirror = createLeaderMirror({
    ...common,
    mirror,
    isShared: engine === 'ipfs-cluster',
    record: () => (handOver.isRetired() ? null : federation.record()),
  });
  const placeholders = createLeftPlaceholders({
    ...common,
    nowMs,
    daemons: () => daemons,
    isPaused: () => isPausedAt(present(node(), 'the node'), clock.wallMs()),
  });
  const orphans = createOrphanedEntries({
    ...common,
    nowMs,
    wallMs: () => clock.wallMs(),
    daemons: () => daemons,
    record: () => (handOver.isRetired() ? null : federation.record()),
    isShared: engine === 'ipfs-cluster',
    announceChange: guard.announceChange,
  });

  const followers = createFollowerCopies({
    ...common,
    daemons: () => daemons,
    record: federation.record,
  });

  const nameOf = (peer: string): string => node()?.directory.nameOf(peer) ?? peer;

  const services: DaemonServices = {
    ...daemons,
    start: async () => {
      if (config.http.tls !== null && config.daemons.ipfs_cluster_follow !== undefined)
        templatePort = await openTemplatePort(services.followTemplate);
      await daemons.start();
    },
    restarts,
    findings: () => [...restarts.findings(), ...outsiders.findings()],
    exposure: outsiders.exposure,
    joined: () => {
      federation.start();
      guard.start();
      retries.start();
      peering.start();
      feed.start();
      mirror.start();
      leaderMirror.start();
      placeholders.start();
      orphans.start();
      followers.start();
      evidence.start();
      handOver.start();
      leftovers.serve();
    },
    catchUpPinset: leaderMirror.catchUp,
    followerCopies: followers.of,
    kuboIdOf: peering.kuboIdOf,
    adoptedPeerAt: handOver.adoptedPeerAt,
    leftoversOf: leftovers.of,
    stop: async (how) => {
      await Promise.all([
        mirror.stop(),
        leaderMirror.stop(),
        placeholders.stop(),
        orphans.stop(),
        guard.stop(),
        retries.stop(),
        peering.stop(),
        feed.stop(),
        followers.stop(),
        handOver.stop(),
      ]);
      await evidence.stop();
      await federation.stop();
      await daemons.stop(how);
      templatePort?.close();
    },
    page: () => {
      const record = federation.record();
      if (record === null || record.peers.length === 0 || handOver.isRetired()) return null;
      const peers = federation.view()?.peers ?? [];
      return {
        peers: peers.map((peer) => ({
          node: nameOf(peer.node),
          kind: peer.kind,
          peerId: peer.peerId,
          trusted: peer.trusted,
        })),
        leaderService: federation.leaderService(),
        mirror: leaderMirror.state(),
        followers: followers.totals(),
      };
    },
    follows: () => {
      const { follow } = config.daemons.ipfs_cluster_follow ?? {};
      return {
        clusterName: follow?.clusterName ?? federationName,
        url: follow?.initUrl ?? templateUrl(),
      };
    },
    followTemplate: () => {
      const { follow } = config.daemons.ipfs_cluster_follow ?? {};
      if (follow !== undefined && follow.initUrl === undefined) {
        const { secretFile } = follow;
        const secret = secretFile === undefined ? '' : readFileSync(secretFile, 'utf8').trim();
        return foreignTemplate(follow, secret, foreignPeers.addresses(follow));
      }
      const view = federation.view();
      if (view === null)
        throw new AgentError(
          'unavailable',
          'no node of this cluster has reported an ipfs-cluster daemon yet',
        );
      return federationTemplate(view);
    },
  };
  return services;
}
