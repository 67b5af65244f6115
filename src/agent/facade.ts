/** Passes each call of an API or an operation to the service that owns it. */
import { present } from '#base/assert.ts';
import type { Ms } from '#base/brand.ts';
import { createConfirm } from '#cluster/replica/confirmations.ts';
import { forwardReads } from '#content/forward-reads.ts';
import { createRecovery } from '#fleet/operations/recovery/recovery.ts';
import type { Readiness } from '#fleet/status/mode.ts';
import type { NodeView } from '#fleet/status/node-view.ts';
import type { Replication } from '#replication/api.ts';
import type { Facade } from './api.ts';
import type { Context } from './context.ts';
import { editPortsOf } from './edit-ports.ts';
import { ownProposalTimeoutMs, type Services } from './services.ts';

/** An agent that can't join has nothing to compare its Filecoin chain with. */
const joinMsMax: Ms = 30_000;

const notJoined: Readiness = {
  ready: false,
  unmet: ['joined', 'catalog-replayed', 'leader-known'],
  mode: 'degraded',
  degradedReason: 'not-joined',
};

export function createFacade(context: Context, services: Services): Facade {
  const { config, events } = context;
  const madeMs: Ms = performance.now();
  const { joined, node, view, health, replication, daemons, access } = services;
  const copies = (): Replication => joined(replication);
  const runningView = (): NodeView | null => (context.stopping.aborted ? null : view.current());
  return {
    search: () => joined(services.search),
    monitoring: () => joined(services.monitoring),
    whatIf: () => joined(services.whatIf),
    stores: copies,
    copiesDefault: config.replication,
    add: async (entries, how, plan) => copies().add(entries, how, plan),
    addCar: async (car, how, plan) => copies().addCar(car, how, plan),
    waitForCopies: async (wanted) => copies().waitForCopies(wanted),
    editPorts: () => editPortsOf(context, services),
    turnOf: (name) => present(context.state.turnOf, 'the operations on names')(name),
    reads: forwardReads(() => joined(services.content).reads),
    pin: async (cid) => {
      const pin = await copies().pin(cid);
      return { ...pin, followerCopies: await daemons.followerCopies(pin) };
    },
    pins: async (after, limit) => copies().pins(after, limit),
    tasks: () => replication.current()?.tasks() ?? [],
    replication: () => replication.current()?.summary() ?? null,
    token: context.folder.token,
    access,
    get role() {
      return node.current()?.certificate().role ?? config.role;
    },
    peerId: () => node.current()?.self ?? null,
    nameOf: (peer) => node.current()?.directory.nameOf(peer) ?? peer,
    status: () => joined(view).status(),
    clusterWallMs: () => joined(view).clusterWallMs(),
    reachedWallMs: () => joined(view).reachedWallMs(),
    readiness: () => runningView()?.readiness() ?? notJoined,
    leader: () =>
      runningView()?.leader() ?? {
        acting: false,
        leader: null,
        term: 0,
        since: null,
        reason: 'not joined or stopping',
      },
    freshness: () => {
      const { stores, replica } = node.current() ?? {};
      // A read from a cache asks only this.
      void replica?.storage.beforeRead();
      return {
        appliedIndex: stores?.catalog.appliedIndex() ?? 0,
        staleMs: replica?.staleMs() ?? null,
      };
    },
    confirm: createConfirm({ replica: () => joined(node).replica, setting: config.consistency }),
    propose: async (command, how) => joined(node).replica.proposer.propose(command, how),
    query: async (name, args, { consistency, timeoutMs }) => {
      const { replica, stores } = joined(node);
      await (consistency === 'linearizable'
        ? replica.read(timeoutMs)
        : replica.storage.beforeRead());
      const staleMs = consistency === 'linearizable' ? 0 : replica.staleMs();
      const { value, appliedIndex } = await stores.catalog.query(name, args);
      return { value, appliedIndex, staleMs };
    },
    member: (name) => joined(view).member(name),
    identity: () => ({
      ...joined(node).identity,
      retireAuthority: async (force) => {
        await access.tokens.signAnew(ownProposalTimeoutMs);
        return joined(node).identity.retireAuthority(force);
      },
    }),
    get operations() {
      return joined(services.maintenance).operations;
    },
    askMember: services.memberRelay.ask,
    locks: () => joined(services.locks),
    events: events.after,
    eventsSince: events.since,
    nextEvent: events.nextSeq,
    onEvent: events.onNumbered,
    daemons,
    isChainCompared: () =>
      services.filecoin.current()?.isCompared() ?? performance.now() - madeMs >= joinMsMax,
    askDaemons: async (member, request) => joined(services.askDaemons)(member, request),
    resources: () => health.current()?.resources() ?? null,
    mesh: () => health.current()?.meshReport() ?? null,
    healMesh: async (why) => joined(view).healMesh(why),
    metrics: () => context.metrics.registry.metrics(),
    recovery: createRecovery({
      node: () => joined(node),
      view: () => joined(view),
      content: () => joined(services.content),
      catchUpPinset: daemons.catchUpPinset,
      clock: context.clock,
      onFailure: context.onFailure,
      onNewEpoch: context.options.onNewEpoch ?? null,
    }),
  };
}
