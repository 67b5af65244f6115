/**
 * Starts one node from its data folder, in a fixed order: key and mesh, cluster (created, found or
 * known), stores, consensus, admission. `start` resolves once the node is a member and its
 * consensus loop runs; there need not be a leader yet. `stop` closes what was started in reverse
 * order, also after a start that failed half-way.
 */

import type { PeerId } from '#base/brand.ts';
import type { Clock } from '#base/clock.ts';
import { AgentError } from '#base/error.ts';
import { createReconcileLoop } from '#base/system/reconcile-loop.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import type { Hello } from '#base/wire/cluster/node-message.ts';
import type { EmitEvent } from '#base/wire/event.ts';
import type { Config } from '../config/config.ts';
import type { ConsensusEvent } from '../consensus/api.ts';
import type { DataFolder, MemberFile } from '../datadir/data-folder.ts';
import { openStores, type Stores } from '../datadir/stores.ts';
import { createAddressBook } from '../membership/address-book.ts';
import { keepLinks } from '../membership/link-policy.ts';
import { findByMdns } from '../membership/mdns.ts';
import type { Identified } from '../membership/membership.ts';
import { createPeerService, type PeerService } from '../membership/peer-service.ts';
import { createRemovalWatch, type RemovalWatch, removalRoundMs } from '../membership/removal.ts';
import { dialSeeds } from '../membership/seeds.ts';
import { createStrays, type Stray } from '../membership/strays.ts';
import { entryWallMs } from '../replica/cluster-clock.ts';
import type { DiskRecovery } from '../replica/disk-recovery.ts';
import type { Directory } from '../replica/peer-directory.ts';
import { createReplica, type Replica } from '../replica/replica.ts';
import type { AgentMetrics } from '../telemetry/metrics.ts';
import type { IdentityApi } from '../trust/api.ts';
import { bootstrapCluster } from '../trust/bootstrap.ts';
import { type ClockWatch, createClockWatch } from '../trust/clock-watch.ts';
import { createIdentityClashMonitor, type IdentityClashMonitor } from '../trust/identity-clash.ts';
import { createRefusalLog, type RefusalLog } from '../trust/refusal-log.ts';
import type { LastRefusal } from '../trust/verifier.ts';
import { createIdentityService, type IdentityService } from './identity-service.ts';
import { type CertifiedIdentity, openIdentity } from './node-identity.ts';
import { foundsCluster, identify, planStart, type StartPlan } from './start-plan.ts';

export interface NodeDeps {
  readonly config: Config;
  readonly folder: DataFolder;
  readonly clock: Clock;
  readonly metrics: AgentMetrics;
  readonly storeReturn: DiskRecovery | null;
  readonly statusUrl: () => string | null;
  /** The version to which this node returns if the trial of its update fails. */
  readonly fallback: () => string | null;
  readonly event: EmitEvent;
  readonly onRefused: (refusal: LastRefusal) => void;
  /** This node has a new certificate, which its member record must carry. */
  readonly onCertified: () => void;
  /** A voter has said that this node was removed, or it is a member after all. */
  readonly onRemoval: (isRemoved: boolean) => void;
  readonly onConsensusEvent: (event: ConsensusEvent, directory: Directory) => void;
  readonly onChanged: (isControl: boolean) => void;
  readonly onFailure: (text: string, error: unknown) => void;
  readonly onFatal: (error: unknown) => void;
}

/** A node that has started. */
export interface Node extends Omit<CertifiedIdentity, 'credentials' | 'membership'> {
  readonly self: PeerId;
  /** The node has joined the cluster since this process started. */
  readonly isNewcomer: boolean;
  readonly stores: Stores;
  readonly replica: Replica;
  readonly peers: PeerService;
  readonly clashes: IdentityClashMonitor;
  readonly clocks: ClockWatch;
  readonly refusalLog: RefusalLog;
  readonly identity: IdentityApi;
  /** Loads certificates and network keys from the applied catalog now. */
  syncCatalog(): Promise<void>;
  readonly custody: IdentityService['custody'];
  readonly member: MemberFile;
  readonly removal: RemovalWatch['removal'];
  /** Members of this cluster that are in another epoch. */
  strays(): Stray[];
  /** Exchanges hellos with a member. Throws if it is in another epoch or doesn't answer. */
  greet(peer: PeerId): Promise<Hello>;
  certificate(): Certificate;
}

export interface NodeStarter {
  start(signal: AbortSignal): Promise<Node>;
  /** Why it has not joined yet. */
  joinBlocker(): string;
  /** Stops what has been started, in reverse. */
  stop(): Promise<void>;
}

const nowhere: Identified = {
  clusterId: null,
  epoch: null,
  epochNumber: 0,
  parentEpoch: null,
};

export function createNodeStarter(deps: NodeDeps): NodeStarter {
  const { config, folder, clock } = deps;
  const closers: { name: string; close: () => Promise<void> | void }[] = [];
  let cluster: Identified = nowhere;
  const strays = createStrays(folder, deps.onFailure);
  let identity: CertifiedIdentity | null = null;
  let replica: Replica | null = null;

  const need = <T>(value: T | null, what: string): T => {
    if (value === null) throw new AgentError('unavailable', `${what} has not started yet`);
    return value;
  };
  const clashes = createIdentityClashMonitor({
    dir: folder.path,
    clock,
    event: deps.event,
    onFailure: deps.onFailure,
    votes: () => identity?.trust.own().member.votes ?? false,
    nameOf: (peer) => identity?.directory.nameOf(peer) ?? peer,
  });
  const refusalLog = createRefusalLog({
    clock,
    event: deps.event,
    count: (by) => deps.metrics.count('connections_refused', by),
  });
  const peers = createPeerService({
    clock,
    refusalLog,
    clashes: () => clashes,
    metrics: deps.metrics,
    trust: () => need(identity, 'trust').trust,
    membership: () => need(identity, 'membership').membership,
    directory: () => need(identity, 'directory').directory,
    leadership: () => identity?.leadership ?? null,
    snapshots: () => replica?.snapshots ?? null,
    post: (event) => replica?.post(event),
    event: deps.event,
  });

  const openOwnIdentity = (): Promise<CertifiedIdentity> =>
    openIdentity({
      ...deps,
      handlers: peers.handlers,
      pace: peers.pace,
      learnEpoch,
      cluster: () => {
        const { clusterId, epoch, epochNumber, parentEpoch } = cluster;
        return { clusterId, epoch, epochNumber, parentEpoch };
      },
      strayed: (hello, certificate) => strays.note(hello, certificate, clock.now().monoMs),
      returned: strays.returned,
      reconfigure: (change, timeoutMs) => need(replica, 'consensus').reconfigure(change, timeoutMs),
    });

  async function openMember(plan: StartPlan, who: CertifiedIdentity, signal: AbortSignal) {
    const peersToMeet = plan.type === 'join' ? plan.peers : config.peers;
    const find = () => who.membership.findCluster(peersToMeet, signal);
    const member = await identify(plan, config.nodeId, find);
    cluster = member;
    const stores = await openStores({
      catalogDir: folder.catalogDir,
      log: {
        dir: folder.logDir,
        clusterId: member.clusterId,
        epoch: member.epoch,
        identity: who.mesh.peerId,
        mustExist: plan.type === 'restart',
      },
    });
    closers.push({ name: 'stores', close: () => stores.close() });
    for (const note of stores.log.report.notes) deps.event('log-note', { note });
    for (const detail of stores.log.report.damage)
      deps.event('damage-repaired', { what: 'log', detail });
    if (plan.type !== 'restart') await folder.writeNode(member);
    return { member, stores };
  }

  async function startReplica(
    who: CertifiedIdentity,
    stores: Stores,
    member: MemberFile,
    identityService: IdentityService,
  ): Promise<Replica> {
    const made = createReplica({
      config,
      clock,
      metrics: deps.metrics,
      mesh: who.mesh,
      isTooOld: (peer) => who.directory.refusedVersionOf(peer) !== null,
      stores,
      member,
      pinWallMs: () => entryWallMs(clock, who.directory),
      storeReturn: deps.storeReturn,
      certificate: who.trust.own().member,
      incomingDir: folder.incomingDir,
      onConsensusEvent: (event) => {
        who.leadership.apply(event);
        if (event.type === 'configuration-changed')
          who.directory.setConfiguration(event.configuration);
        deps.onConsensusEvent(event, who.directory);
      },
      onChanged: (isControl) => {
        deps.onChanged(isControl);
        if (isControl) identityService.onApplied();
      },
      onFailure: deps.onFailure,
      onFatal: deps.onFatal,
    });
    await made.snapshots.clear();
    who.directory.setConfiguration(made.status().configuration);
    replica = made;
    made.start();
    clashes.onStopVoting(() => made.post({ type: 'identity-clash' }));
    closers.push({ name: 'consensus', close: () => made.stop() });
    for (const { peerId, connected } of who.mesh.links())
      if (connected) made.post({ type: 'link', peer: peerId, change: 'opened' });
    return made;
  }

  /** After a `rejoin` the epoch number is learned from the other members. */
  function learnEpoch({ epochNumber, parentEpoch }: Hello): void {
    if (cluster.epochNumber !== 0 || folder.node()?.state !== 'member') return;
    cluster = { ...cluster, epochNumber, parentEpoch };
    folder
      .changeMember((file) => ({ ...file, epochNumber, parentEpoch }))
      .catch((error: unknown) => deps.onFailure('node.json could not be written', error));
  }

  async function admit(member: MemberFile, who: CertifiedIdentity, signal: AbortSignal) {
    const self = who.mesh.peerId;
    const inside = who.directory.configuration().members.find((one) => one.peerId === self);
    const record = inside ?? (await who.membership.join(signal));
    const { epochNumber, parentEpoch } = cluster;
    const next: MemberFile = { ...member, epochNumber, parentEpoch, certificate: record };
    // `changeMember`, because `learnEpoch` may write the file at the same time.
    if (JSON.stringify(member.certificate) !== JSON.stringify(record))
      await folder.changeMember((file) => ({ ...file, certificate: record }));
    return next;
  }

  function watchRemoval(
    who: CertifiedIdentity,
    made: Replica,
    { epoch }: MemberFile,
  ): RemovalWatch {
    const watch = createRemovalWatch({ ...deps, ...who, peers, epoch, replica: made });
    const rounds = createReconcileLoop({
      name: 'check-own-membership',
      periodMs: removalRoundMs,
      run: async () => {
        await watch.round();
        deps.onRemoval(watch.removal() !== null);
      },
      onFailure: (error) => deps.onFailure('the membership of this node was not checked', error),
    });
    rounds.start();
    // A question to a dead voter must not delay the stop.
    closers.push({ name: 'removal', close: () => void rounds.stop() });
    return watch;
  }

  async function start(signal: AbortSignal): Promise<Node> {
    if (foundsCluster(config, folder)) {
      const { nodeId: name, zone, rank, workersMayLead } = config;
      await bootstrapCluster(folder, { name, zone, rank, workersMayLead }, clock.wallMs());
    }
    const plan = planStart(config, folder);
    const who = await openOwnIdentity();
    identity = who;
    const where = plan.type === 'restart' ? plan.member : nowhere;
    cluster = { ...where, clusterId: who.trust.clusterId };
    peers.serve('hello', 'nothing', (from, body) => who.membership.onHello(from, body));
    peers.serve('admit', 'member', (from, body) => who.membership.onAdmit(from, body));
    const clocks = createClockWatch({ ...who, clock, peers, onFailure: deps.onFailure });
    closers.push({ name: 'links', close: keepLinks(who) });
    const book = createAddressBook({
      dir: folder.path,
      own: () => who.mesh.addresses(),
      onFailure: deps.onFailure,
    });
    await who.mesh.start();
    closers.push({ name: 'mesh', close: () => who.mesh.stop() });
    const { member, stores } = await openMember(plan, who, signal);
    const identityService = createIdentityService({
      ...deps,
      ...who,
      peers,
      clocks,
      refusalLog,
      stores,
      dir: folder.path,
      epoch: () => member.epoch,
      onRenewed: deps.onCertified,
      onCertified: (certificate) => {
        replica?.post({ type: 'certified', certificate });
        deps.onCertified();
      },
    });
    await identityService.sync();
    closers.push({ name: 'standing', close: () => identityService.stop() });
    const formerAddresses = await book.start(who.directory);
    closers.push({ name: 'addresses', close: () => book.stop() });
    const made = await startReplica(who, stores, member, identityService);
    clocks.start();
    closers.push({ name: 'clocks', close: clocks.stop });
    const identityApi = identityService.start(made);
    const search = { ...who, signal, onFailure: deps.onFailure };
    const seeds = dialSeeds({
      ...search,
      formerAddresses,
      peers: plan.type === 'bootstrap' ? config.peers : plan.peers,
      atOnce: plan.type === 'restart',
    });
    const mdns = config.mdns ? findByMdns(search) : undefined;
    closers.push({ name: 'seeds', close: () => seeds }, { name: 'mdns', close: () => mdns });
    const known = plan.type === 'bootstrap' ? member : await admit(member, who, signal);
    const { removal } = watchRemoval(who, made, member);
    return {
      removal,
      self: who.mesh.peerId,
      isNewcomer: plan.type === 'join',
      mesh: who.mesh,
      trust: who.trust,
      stores,
      replica: made,
      directory: who.directory,
      leadership: who.leadership,
      peers,
      clashes,
      clocks,
      refusalLog,
      identity: identityApi,
      syncCatalog: identityService.sync,
      custody: identityService.custody,
      networkKeys: who.networkKeys,
      get member() {
        const { epochNumber, parentEpoch } = cluster;
        return { ...known, epochNumber, parentEpoch };
      },
      strays: () => strays.list(clock.now().monoMs),
      greet: (peer) => who.membership.greet(peer),
      certificate: () => who.trust.own().member,
    };
  }

  return {
    start,
    joinBlocker: () => identity?.membership.joinBlocker() ?? 'it is starting',
    stop: async () => {
      for (const { name, close } of closers.splice(0).reverse())
        try {
          await close();
        } catch (error) {
          deps.onFailure(`${name} did not stop cleanly`, error);
        }
    },
  };
}
