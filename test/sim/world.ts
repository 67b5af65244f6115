/**
 * A simulated cluster: machines in numbered slots, the network between them, the checks, and the
 * certificates that the mesh presents. A slot keeps its network address; its identity may be
 * replaced when its log is permanently damaged.
 */

import { assert, present } from '#base/assert.ts';
import type { EpochId, LogIndex, PeerId } from '#base/brand.ts';
import { createPrng, type Prng } from '#base/prng.ts';
import { encodeMessage, isBulk, type Message } from '#base/wire/cluster/consensus-message.ts';
import type { Entry } from '#base/wire/cluster/entry.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import type { AppliedResult } from '#cluster/catalog/api.ts';
import type { ActingRight, ConsensusOptions, Timing } from '#cluster/consensus/api.ts';
import { createEpochChecks, type EpochChecks } from './epoch-checks.ts';
import { beginFrom, firstCluster, firstEpoch, foreignMessage, goOnFrom } from './epochs.ts';
import { createEventQueue, type EventQueue } from './event-queue.ts';
import type { Fail } from './failure.ts';
import { SimFailure } from './failure.ts';
import type { LogChecks, Past } from './log-checks.ts';
import { createNetwork, type Network } from './network.ts';
import { clockRateErrorMax, createNodeClock } from './node-clock.ts';
import { createNodeDisk } from './node-disk.ts';
import { oracleKeyOf } from './oracle.ts';
import { createSimNode } from './sim-node.ts';
import type { NodeCatalog, SimNode } from './sim-node-api.ts';
import type { Snapshot } from './snapshots.ts';
import { createSimSnapshots } from './snapshots.ts';
import { createTrace, type Trace } from './trace.ts';
import type { Tally } from './world-observer.ts';

/** What travels between machines: messages of the protocol, orders of a leader, and other calls. */
export type Packet =
  | {
      readonly type: 'message';
      readonly from: PeerId;
      readonly to: PeerId;
      readonly message: Message;
    }
  | { readonly type: 'order'; readonly right: ActingRight }
  | { readonly type: 'call'; readonly arrive: () => void };

/**
 * One seed in this many has a second real catalog for comparison. The number is prime, so that
 * processes that take seeds round-robin share the work.
 */
const seedsPerSecond = 5;

export interface WorldOptions {
  readonly seed: number;
  readonly certificates: readonly Certificate[];
  readonly timing: Timing;
  readonly limits: ConsensusOptions['limits'];
  /** Clocks that run exactly right and together. */
  readonly perfectClocks?: boolean;
  /** A connection over a cut path is never given up. */
  readonly patientConnections?: boolean;
  readonly keepTrace: boolean;
}

/** The certificate that `to` currently accepts for `from`; null if it drops the messages. */
export type CertificateChecker = (to: SimNode, from: PeerId) => Certificate | null;

export interface Backup {
  readonly snapshot: Snapshot;
  /** What a cluster that begins with it must hold: this, and nothing that came later. */
  readonly past: Past;
}

/** The checks are those of the newest epoch. */
export interface World extends Omit<EpochChecks, 'clusterId' | 'epoch' | 'durability'> {
  readonly queue: EventQueue;
  readonly prng: Prng;
  readonly trace: Trace;
  readonly network: Network<Packet>;
  readonly nodes: readonly SimNode[];
  readonly tally: Tally;
  readonly fail: Fail;
  /** Orders that an acting leader gave, and that were executed. */
  readonly orders: { given: number; executed: number; refused: number };
  start(number: number): void;
  end(number: number, kind: 'kill' | 'power'): void;
  /** A new identity on an empty disk in the slot of one that is lost; not started. */
  replace(number: number, certificate: Certificate): SimNode;
  /** As `replace`, and the first node of a new cluster that begins with this backup. */
  restore(number: number, certificate: Certificate, backup: Backup): SimNode;
  /** Installs the certificate checker. Until then, every node keeps its initial certificate. */
  checkCertificatesBy(
    checkCertificate: CertificateChecker,
    onLinked: (at: SimNode, peer: SimNode) => void,
  ): void;
  /** The newest epoch. */
  epoch(): EpochId;
  /** The node in this slot, which is stopped, goes on in a new epoch as its only voter. */
  forceEpoch(number: number): void;
  /** The node in this slot, which is stopped, comes into the newest epoch with an empty log. */
  rejoin(number: number): void;
  setCertificate(certificate: Certificate): void;
  node(id: PeerId): SimNode | null;
  /** A message of another epoch reaches `to`: it must change nothing. */
  disturb(to: number): void;
  /** Every node that may act gives an order to `to`. */
  giveOrder(to: number): void;
  /** Applies everything that was committed to the real catalogs of all epochs. */
  settle(): void;
  close(): void;
}

/**
 * The catalog of one simulated machine, and what a crash leaves of it. A killed process keeps
 * everything applied. A power loss rolls back to the last checkpoint, and the log must still hold
 * the later entries. The state is only an index into the shared history; the oracle and the real
 * catalogs know the contents at that index.
 */
export function createNodeCatalog(id: PeerId, log: LogChecks): NodeCatalog {
  const { oracle, catalogs } = log;
  let applied: LogIndex = 0;
  let saved: LogIndex = 0;

  function applyOne(entry: Entry): AppliedResult {
    assert(entry.index === applied + 1, `entry ${entry.index} follows ${applied}`);
    applied = entry.index;
    return log.apply(id, entry);
  }

  return {
    appliedIndex: () => applied,
    checkpointIndex: () => saved,
    apply: (entries) => entries.map(applyOne),
    dump: () => catalogs.dump(applied),
    checkpoint: () => {
      saved = applied;
    },
    install: (dump) => {
      catalogs.install(dump);
      applied = dump.index;
      saved = dump.index;
    },
    losePower: () => {
      applied = saved;
    },
    maintains: oracle.maintains,
    maintenance: () => oracle.maintenance(applied),
    allocationOf: (cid) => oracle.allocationAt(cid, applied),
    versionOf: (type, key) => oracle.versionAt(oracleKeyOf(type, key), applied),
  };
}

export function createWorld(options: WorldOptions): World {
  const queue = createEventQueue();
  const prng = createPrng(options.seed);
  const trace = createTrace(options.keepTrace);
  const certificates = new Map(options.certificates.map((item) => [item.peerId, item]));
  const numbers = new Map(options.certificates.map((item, number) => [item.peerId, number]));
  const nodes: SimNode[] = [];
  const tally: Tally = { snapshots: 0, newEpochs: 0, restored: 0, damaged: new Set() };
  const orders = { given: 0, executed: 0, refused: 0 };

  const fail: Fail = (check, detail) => {
    throw new SimFailure('correctness', check, detail, queue.nowMs());
  };
  const replicas = options.seed % seedsPerSecond === 0 ? 2 : 1;
  const checkDeps = { queue, trace, fail, orders, tally, replicas, nodes: () => nodes };
  const epochs = [
    createEpochChecks(checkDeps, { clusterId: firstCluster, epoch: firstEpoch }, null),
  ];
  const current = (): EpochChecks => present(epochs.at(-1), 'an epoch');
  const network = createNetwork<Packet>({
    queue,
    prng: prng.fork(),
    nodes: options.certificates.length,
    bulkBytesOf: (packet) =>
      packet.type === 'message' && isBulk(packet.message)
        ? encodeMessage(packet.message).length
        : null,
    keepAlive: options.patientConnections !== true,
    ends: {
      process: (number) => present(nodes[number], 'a node').state(),
      onPacket: (to, from, packet) => receive(to, from, packet),
      onLink: (at, peer, change) => {
        const node = present(nodes[at], 'a node');
        const other = present(nodes[peer], 'a node');
        trace.line(queue.nowMs(), () => `${node.id} link to ${other.id} ${change}`);
        node.post({ type: 'link', peer: other.id, change });
        if (change === 'opened') onLinked(node, other);
      },
    },
  });
  const snapshots = createSimSnapshots({
    queue,
    nodes,
    network,
    slotOf: (peer) => numbers.get(peer),
  });
  let checkCertificate: CertificateChecker = (_, peer) => certificates.get(peer) ?? null;
  let onLinked = (_at: SimNode, _peer: SimNode): void => undefined;
  const checksOf = (node: SimNode): EpochChecks =>
    present(
      epochs.find(({ epoch }) => epoch === node.epoch),
      node.epoch,
    );

  function receive(to: number, from: number, packet: Packet): void {
    const node = present(nodes[to], 'a node');
    if (packet.type === 'call') {
      packet.arrive();
      return;
    }
    if (packet.type === 'order') {
      const ref = ++orders.given;
      checksOf(node).observer.expectOrder(ref, packet.right);
      node.post({ type: 'order', ref, epoch: packet.right.epoch, term: packet.right.term });
      return;
    }
    // A connection is between identities: nobody inherits it with the slot.
    const sender = present(nodes[from], 'a node').id;
    if (sender === packet.from && node.id === packet.to) node.receive(sender, packet.message);
  }

  function make(number: number, certificate: Certificate): SimNode {
    const checks = current();
    const { clusterId, epoch, observer } = checks;
    const rates = options.perfectClocks ? 0 : clockRateErrorMax;
    const clock = createNodeClock({
      monoMsStart: options.perfectClocks ? 0 : prng.range(0, 1e7),
      rate: 1 + prng.range(-rates, rates),
      wallAheadMs: options.perfectClocks ? 0 : prng.range(-3_600_000, 3_600_000),
    });
    const node = createSimNode(
      {
        queue,
        prng: prng.fork(),
        clock,
        observer,
        catalog: createNodeCatalog(certificate.peerId, checks.log),
        disk: createNodeDisk({ queue, prng: prng.fork() }),
        send: (to, message) => {
          const peer = numbers.get(to);
          if (peer !== undefined)
            network.send(number, peer, { type: 'message', from: node.id, to, message });
        },
        certificateOf: (peer) => checkCertificate(node, peer),
        onSnapshotWanted: (want) => snapshots.send(node, want),
        installSnapshot: (ref) => node.catalog.install(snapshots.received(ref).dump),
      },
      { number, certificate, clusterId, epoch, limits: options.limits },
    );
    node.timing = options.timing;
    return node;
  }

  /** The same identity, in another epoch. */
  function comeOver(old: SimNode, node: SimNode): void {
    node.admitted = old.admitted;
    nodes[node.number] = node;
    trace.line(queue.nowMs(), () => `--- ${node.id} is in epoch ${node.epoch}`);
  }

  function replace(number: number, certificate: Certificate): SimNode {
    certificates.set(certificate.peerId, certificate);
    numbers.set(certificate.peerId, number);
    const node = make(number, certificate);
    nodes[number] = node;
    return node;
  }

  options.certificates.forEach((certificate, number) => {
    nodes.push(make(number, certificate));
  });

  return {
    queue,
    prng,
    trace,
    network,
    nodes,
    fail,
    orders,
    tally,
    epoch: () => current().epoch,
    get log() {
      return current().log;
    },
    get leadership() {
      return current().leadership;
    },
    get configurations() {
      return current().configurations;
    },
    get clients() {
      return current().clients;
    },
    get observer() {
      return current().observer;
    },
    start: (number) => {
      const node = present(nodes[number], 'a node');
      if (node.state() !== 'absent') return;
      node.start();
      if (node.state() !== 'absent') network.started(number);
    },
    end: (number, kind) => {
      const node = present(nodes[number], 'a node');
      if (node.state() === 'absent') return;
      node.end(kind);
      network.ended(number, kind === 'kill');
    },
    replace,
    restore: (number, certificate, { snapshot, past }) => {
      const id = { clusterId: prng.hex(16), epoch: prng.hex(16) };
      tally.restored += 1;
      // Two catalogs: one begins with the backup, the other goes through the history before it.
      epochs.push(createEpochChecks({ ...checkDeps, replicas: 2 }, id, past));
      // A pause of the old cluster does not apply to the restored one.
      current().log.revive(snapshot.meta.index, true);
      const node = replace(number, certificate);
      beginFrom(snapshot, node);
      return node;
    },
    checkCertificatesBy: (next, greet) => {
      checkCertificate = next;
      onLinked = greet;
    },
    forceEpoch: (number) => {
      const old = present(nodes[number], 'a node');
      const { clusterId } = current();
      tally.newEpochs += 1;
      const id = { clusterId, epoch: prng.hex(16) };
      epochs.push(createEpochChecks(checkDeps, id, current().log));
      const node = make(number, old.certificate);
      goOnFrom(old, node, current().observer);
      current().log.revive(node.catalog.appliedIndex(), false);
      comeOver(old, node);
    },
    rejoin: (number) => {
      const old = present(nodes[number], 'a node');
      comeOver(old, make(number, old.certificate));
    },
    setCertificate: (certificate) => {
      certificates.set(certificate.peerId, certificate);
    },
    node: (id) => nodes.find((node) => node.id === id) ?? null,
    disturb: (to) => {
      const node = present(nodes[to], 'a node');
      const from = prng.pick(nodes).id;
      if (from !== node.id && node.state() === 'running') node.receive(from, foreignMessage(prng));
    },
    giveOrder: (to) => {
      for (const node of nodes) {
        const right = node.state() === 'running' ? node.core()?.mayAct(node.now()) : null;
        if (right == null || node.number === to) continue;
        network.send(node.number, to, { type: 'order', right });
      }
    },
    settle: () => {
      for (const { log } of epochs) log.catalogs.settle();
    },
    close: () => {
      for (const node of nodes) if (node.state() !== 'absent') node.end('kill');
      for (const { log } of epochs) log.catalogs.close();
    },
  };
}
