/**
 * Replication in one simulated process: the real holder, the real machine of edits, and the real
 * leader while the node leads, on the node's consensus core, catalog and model store.
 */

import { present } from '#base/assert.ts';
import type { CidText, Ms, PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import type { Prng } from '#base/prng.ts';
import type { Command, CommandResult } from '#base/wire/cluster/command.ts';
import type {
  OrderResult,
  Report,
  ReportAnswer,
  TakersAnswer,
} from '#base/wire/cluster/node-message.ts';
import type { Copies } from '#cluster/catalog/pins/pin-request.ts';
import type { QueryRequest } from '#cluster/catalog/queries.ts';
import type { Status } from '#cluster/consensus/api.ts';
import { isVoteless } from '#cluster/consensus/voter-liveness.ts';
import type { EditCalls, EditEvent, EditServices } from '#files/names/edit/api.ts';
import { createEditMachine } from '#files/names/edit/machine.ts';
import type { HolderCalls, HolderEvent, HolderServices } from '#replication/holder/api.ts';
import { createHolderMachine } from '#replication/holder/holder.ts';
import { suspectMs } from '#replication/holder/scrub.ts';
import type { LeaderCalls } from '#replication/leader/api.ts';
import { createLeader } from '#replication/leader/leader.ts';
import type { Limits } from '#replication/machine/limits.ts';
import { isStoring } from '#replication/plan/observed.ts';
import { createSimProposer, epochStartMs, firstAnswer } from '../proposer.ts';
import type { SimNode } from '../sim-node-api.ts';
import type { World } from '../world.ts';
import type { CatalogView } from './catalog-view.ts';
import type { CopyChecks, Leading } from './copy-checks.ts';
import type { EditChecks } from './edit-checks.ts';
import type { BlocksOf, ModelDisk } from './model-disk.ts';
import type { ModelFolders } from './model-folders.ts';
import { createModelStore, type ModelStore } from './model-store.ts';
import type { NameCopyChecks } from './name-copy-checks.ts';
import { remoteCall } from './remote-call.ts';
import { graceMs, scrubPeriodMs, speedUp } from './settings.ts';
import { type Done, type Handlers, type SimDriver, startSimDriver } from './sim-driver.ts';

const reportTimeoutMs: Ms = 3000;
const takersTimeoutMs: Ms = 100;

export type CallName =
  keyof HolderCalls | `edit ${keyof EditCalls}` | `leader ${keyof LeaderCalls}`;

export interface ReplicaProcessDeps {
  readonly world: World;
  readonly prng: Prng;
  readonly node: SimNode;
  readonly disk: ModelDisk;
  readonly catalog: CatalogView;
  readonly blocksOf: BlocksOf;
  readonly limits: Limits;
  readonly checks: CopyChecks;
  readonly edits: EditChecks;
  readonly nameCopies: NameCopyChecks;
  readonly folders: ModelFolders;
  readonly copiesDefault: () => Copies;
  readonly processOf: (peer: PeerId) => ReplicaProcess | null;
  /** Begins a call of the holder or the editor, now or later. */
  readonly onCall: (name: CallName, begin: () => void) => void;
}

export interface ReplicaProcess {
  readonly node: SimNode;
  readonly store: ModelStore;
  readonly holder: SimDriver<HolderServices, HolderEvent>;
  readonly editor: SimDriver<EditServices, EditEvent>;
  isEnded(): boolean;
  leading(): Leading | null;
  /** Passes on what has changed in the node's consensus, catalog and store link. */
  sync(): void;
  /** `done` gets null if the outcome is unknown. */
  propose(command: Command, done: (result: CommandResult | null) => void): void;
  takeReport(from: PeerId, report: Report, done: Done<ReportAnswer>): void;
  /** Asks the leader that this node knows of where new content may go. */
  askForTakers(done: Done<TakersAnswer>): void;
}

const failure = (code: AgentError['code']) =>
  ({ ok: false, error: new AgentError(code, 'simulated') }) as const;

export function startReplicaProcess(deps: ReplicaProcessDeps): ReplicaProcess {
  const { world, prng, node, disk, limits, checks } = deps;
  const { queue, network } = world;
  const core = present(node.core(), 'a running core');
  const isEnded = (): boolean => node.core() !== core;
  const proposer = createSimProposer(world, prng.fork(), () => (isEnded() ? [] : [node]));
  let status: Status = core.status(node.now());
  let seenIndex = -1;
  let isLinked = true;
  disk.isKnownDown = false;
  /** When the store found damage for the second time in a row, which doubts all its copies. */
  let damageMs: Ms = -Infinity;
  let singleDamageMs: Ms = -Infinity;
  let leading: Leading | null = null;

  const shared = {
    appliedIndex: node.catalog.appliedIndex,
    paused: () => node.maintenance().paused,
    wallMs: () => epochStartMs + queue.nowMs() * speedUp,
  };
  const isLinkedTo = (other: SimNode): boolean =>
    network.connected(node.number, other.number) && network.connected(other.number, node.number);

  /** The answer is read at once and may arrive late, so it can be stale on arrival. */
  function query({ name, args }: QueryRequest, done: Done<unknown>): void {
    const value = deps.catalog.query(node.catalog.appliedIndex(), name, args);
    queue.in(prng.range(0, node.applyMs), () => done({ ok: true, value }));
  }

  function propose(command: Command, done: Done<CommandResult>): void {
    proposer.run(command, 1, (value) => {
      done(value === null ? failure('outcome-unknown') : { ok: true, value });
    });
  }

  /** Calls the process that the peer runs when the request arrives. */
  function callPeer<T>(
    { to, timeoutMs }: { to: PeerId; timeoutMs: Ms },
    serve: (peer: ReplicaProcess, answer: Done<T>) => void,
    done: Done<T>,
  ): void {
    const onArrival = (answer: Done<T>): void => {
      const peer = deps.processOf(to);
      if (peer === null) answer(failure('unavailable'));
      else serve(peer, answer);
    };
    remoteCall(world, { from: node, to: world.node(to), timeoutMs, serve: onArrival }, done);
  }

  function noteDamage(atMs: Ms): void {
    const isCovered = holderMachine.scrub().urgent;
    const isSecond = (queue.nowMs() - singleDamageMs) * speedUp < suspectMs / 2;
    if (isSecond && !isCovered) damageMs = atMs;
    singleDamageMs = isSecond || isCovered ? -Infinity : atMs;
  }

  const store = createModelStore({
    ...deps,
    queue,
    prng: prng.fork(),
    process: () => (isEnded() ? 'absent' : node.state()),
    sources: () =>
      world.nodes
        .filter((other) => other !== node && other.state() === 'running' && isLinkedTo(other))
        .flatMap((other) => deps.processOf(other.id)?.store ?? []),
    onEvent: (event, atMs) => {
      if (event.type === 'damage') noteDamage(atMs);
      holder.post(event);
    },
    onCopied: checks.onCopied,
    onCollect: (blocks) => checks.onCollect(node, blocks),
  });

  const holderHandlers: Handlers<HolderCalls> = {
    ...store.handlers,
    query: (request, done) => {
      // An urgent pass begins with a query, and covers every earlier finding.
      if (holderMachine.scrub().urgent) singleDamageMs = -Infinity;
      query(request, done);
    },
    'store.unpin': (args, done) => {
      checks.onDrop(node, args.cid);
      deps.nameCopies.onDrop(node.id, args.cid);
      store.handlers['store.unpin'](args, done);
    },
    'catalog.catchUp': (_, done) => {
      const ended = firstAnswer(queue, ({ type }) => {
        done(type === 'ready' ? { ok: true, value: null } : failure('no-quorum'));
      });
      world.clients.send(node, { type: 'read' }, { floor: world.log.acknowledged(), done: ended });
    },
    propose,
    report: ({ leader, report }, done) => {
      const { state } = report;
      const upTo = state?.type === 'vouching' ? null : state?.rehashed?.upTo;
      if (upTo !== undefined) checks.onVouch(node, { damageMs, isLinked, upTo });
      callPeer<ReportAnswer>(
        { to: leader, timeoutMs: reportTimeoutMs },
        (peer, answer) => peer.takeReport(node.id, report, answer),
        done,
      );
    },
  };
  const holderMachine = createHolderMachine(
    {
      ...shared,
      self: node.id,
      incarnation: Math.floor(node.startedMs() * 1000),
      epoch: () => node.epoch,
      leader: () => (isVoteless(status.cannotLeadReason) ? null : status.leader),
      members: () => status.configuration.members.length,
      holdsContent: () => isStoring(node.certificate.role),
    },
    { limits, prng: prng.fork(), scrubPeriodMs, scrubState: disk.scrub && { ...disk.scrub } },
  );
  const holder = startSimDriver(holderMachine, {
    world,
    node,
    name: 'holder',
    isEnded,
    handlers: holderHandlers,
    onCall: deps.onCall,
  });

  const editHandlers: Handlers<EditCalls> = {
    query,
    'catalog.catchUp': (_, done) => holderHandlers['catalog.catchUp'](null, done),
    propose: ({ command }, done) => propose(command, done),
    'tree.apply': (args, done) => {
      queue.in(prng.range(0, 2), () => done({ ok: true, value: deps.folders.apply(args) }));
    },
    'tree.holes': ({ cid }, done) => store.holesOf(cid, done),
    takers: (_, done) =>
      askForTakers((list) => {
        queue.in(0, () => done(list.ok ? list : { ok: true, value: { term: 0, takers: [] } }));
      }),
    standIns: (args, done) =>
      callPeer(
        args,
        (peer, answer) => {
          const driver = peer.leading()?.driver;
          if (driver === undefined) answer(failure('not-leader'));
          else driver.request('standIns', args.request, answer);
        },
        done,
      ),
    take: (args, done) =>
      callPeer(args, (peer, answer) => peer.editor.request('take', args.request, answer), done),
    turn: (args, done) =>
      callPeer(
        args,
        (peer, answer) => peer.editor.request('serveTurn', args.request, answer),
        done,
      ),
    prepare: (args, done) =>
      callPeer(args, (peer, answer) => peer.holder.request('prepare', args.request, answer), done),
    endUpload: ({ to, request }, done) =>
      callPeer(
        { to, timeoutMs: reportTimeoutMs },
        (peer, answer) => peer.holder.request('endUpload', request, answer),
        done,
      ),
  };
  const editMachine = createEditMachine({
    ...shared,
    self: node.id,
    incarnation: Math.floor(node.startedMs() * 1000),
    leader: () => status.leader,
    members: () => {
      const { members } = status.configuration;
      deps.edits.onStoring(members.filter(({ role }) => isStoring(role)).length);
      return members;
    },
    isReachable: (peer) => {
      const other = world.node(peer);
      return other === node || (other !== null && isLinkedTo(other));
    },
    isDraining: (peer) => node.catalog.maintenance().drained.includes(peer),
    // An editor that lags behind the upgrade still chooses the holders itself.
    copiesDefault: deps.copiesDefault,
    isSearchEnabled: () => false,
  });
  const editor = startSimDriver(editMachine, {
    world,
    node,
    name: 'editor',
    isEnded,
    handlers: editHandlers,
    onCall: (name, begin) => deps.onCall(`edit ${name}`, begin),
  });

  function lead(term: number): Leading {
    const mayAct = (): boolean => core.mayAct(node.now())?.term === term;
    const handlers: Handlers<LeaderCalls> = {
      query,
      propose,
      order: (args, done) => {
        if (!mayAct()) return queue.in(0, () => done(failure('not-leader')));
        const { order } = args;
        const ended = order.type === 'verify' ? checks.onRehash(order.cid) : null;
        callPeer<OrderResult>(
          args,
          (peer, answer) => peer.holder.request('order', order, answer),
          (outcome) => {
            ended?.();
            done(outcome);
          },
        );
      },
      holdings: (args, done) => {
        // Without an answer the leader must go by the reports, which is the harder case.
        if (prng.chance(0.7)) queue.in(0, () => done(failure('timeout')));
        else
          callPeer(args, (peer, answer) => peer.store.handlers['store.pinsOf'](args, answer), done);
      },
    };
    const machine = createLeader(
      {
        ...shared,
        term,
        mayAct,
        members: () => status.configuration.members,
        nameOf: (peer) => peer,
        healthOf: () => ({ health: 'healthy', flapsForMs: 0, state: 'alive', lastSeenMs: null }),
        isDraining: (peer) => node.catalog.maintenance().drained.includes(peer),
        disconnected: () =>
          world.nodes.filter((other) => other !== node && !isLinkedTo(other)).map(({ id }) => id),
        graceMs: () => graceMs,
        repairBytesPerSecond: () => 200_000,
        rebalances: () => true,
        isUpdating: () => false,
      },
      { limits, prng: prng.fork(), nonce: () => prng.hex(16) },
    );
    const driver = startSimDriver(machine, {
      world,
      node,
      name: 'leader',
      isEnded,
      handlers,
      onCall: (name, begin) => deps.onCall(`leader ${name}`, begin),
    });
    const { appliedIndex } = shared;
    return { term, sinceMs: queue.nowMs(), machine, driver, mayAct, appliedIndex };
  }

  function sync(): void {
    const before = status;
    status = core.status(node.now());
    const leads = status.state === 'leader';
    if (!leads || leading?.term !== status.term) {
      leading?.driver.stop();
      leading = leads ? lead(status.term) : null;
    }
    if (status.leader !== before.leader || status.term !== before.term)
      holder.post({ type: 'leader-changed' });
    if (isLinked === disk.isDown) {
      isLinked = !disk.isDown;
      disk.isKnownDown = disk.isDown;
      holder.post({ type: 'store-link', isUp: isLinked });
    }
    if (seenIndex === node.catalog.appliedIndex()) return;
    seenIndex = node.catalog.appliedIndex();
    // The flag only delays a round, so it is tried on every kind of entry.
    const isOfEdits = seenIndex % 3 === 0;
    holder.post({ type: 'applied', isOfEdits });
    leading?.driver.post({ type: 'applied', isOfEdits });
  }

  function takeReport(from: PeerId, report: Report, done: Done<ReportAnswer>): void {
    const current = leading;
    if (current === null) {
      const nothing = { resend: false, released: [] as CidText[], summary: null, flapsForMs: 0 };
      done({ ok: true, value: { leads: false, ...nothing } });
    } else if (node.state() === 'stopped') queue.in(20, () => takeReport(from, report, done));
    else {
      checks.onReport(current, from, report);
      current.driver.request('report', { from, report }, (outcome) => {
        if (outcome.ok) checks.onReleased(current, from, outcome.value.released);
        done(outcome);
      });
    }
  }

  function askForTakers(done: Done<TakersAnswer>): void {
    const serve = (peer: ReplicaProcess, answer: Done<TakersAnswer>): void => {
      const driver = peer.leading()?.driver;
      if (driver === undefined) answer(failure('not-leader'));
      else driver.request('takers', null, answer);
    };
    if (status.leader === null) done(failure('no-quorum'));
    else callPeer({ to: status.leader, timeoutMs: takersTimeoutMs }, serve, done);
  }

  return {
    node,
    store,
    holder,
    editor,
    isEnded,
    sync,
    takeReport,
    askForTakers,
    leading: () => (isEnded() ? null : leading),
    propose: (command, done) => proposer.run(command, 1, done),
  };
}
