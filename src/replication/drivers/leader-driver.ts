/**
 * Connects the leader's step machine to this node's catalog, log and mesh. It starts a machine when
 * this node is elected, and throws it away when the term ends.
 */

import { randomBytes, randomInt } from 'node:crypto';
import type { Ms, Term } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { createPrng } from '#base/prng.ts';
import type { CatalogQuery } from '#cluster/log/api.ts';
import { createClusterClock } from '#cluster/replica/cluster-clock.ts';
import type { ReplicationDeps } from '../deps.ts';
import type { Leader, LeaderCalls, LeaderEvent, LeaderServices } from '../leader/api.ts';
import { createLeader } from '../leader/leader.ts';
import { limits } from '../machine/limits.ts';
import { type Driver, type Handlers, noticesTo, startDriver } from './driver.ts';

const proposeTimeoutMs: Ms = 5000;

export interface LeaderPorts extends Pick<Handlers<LeaderCalls>, 'order' | 'holdings'> {
  readonly query: CatalogQuery;
}

export interface LeaderDriver {
  /** Starts or ends a machine, as the node's leadership requires. A request ends the wait. */
  follow(waitMs?: Ms): void;
  stop(): void;
  post(event: LeaderEvent): void;
  /** Fails with `not-leader` if this node does not lead, or stops leading before the answer. */
  readonly request: Driver<LeaderServices, LeaderEvent>['request'];
  readonly summary: Leader['summary'];
}

const notLeader = (): AgentError => new AgentError('not-leader', 'this node does not lead');

export function createLeaderDriver(deps: ReplicationDeps, ports: LeaderPorts): LeaderDriver {
  const { node, config, clock } = deps;
  const { replica, directory, leadership, mesh } = node;
  const wallMs = createClusterClock({ clock, directory, event: deps.event });
  const handlers: Handlers<LeaderCalls> = {
    ...ports,
    query: ({ name, args }) => ports.query(name, args),
    propose: (command) =>
      replica.proposer.propose(command, { idempotency: null, timeoutMs: proposeTimeoutMs }),
  };
  let current: ReturnType<typeof launch> | null = null;
  let waiting: NodeJS.Timeout | undefined;
  let isStopped = false;

  function isUpdating(): boolean {
    const versions = directory
      .configuration()
      .members.filter(({ peerId }) => deps.health.of(peerId).state === 'alive')
      .flatMap(({ peerId }) => directory.infoOf(peerId).version ?? []);
    return new Set(versions).size > 1 || deps.isStopReserved();
  }

  function launch(term: Term) {
    const leader = createLeader(
      {
        term,
        mayAct: () => replica.mayAct()?.term === term,
        paused: deps.paused,
        appliedIndex: node.stores.catalog.appliedIndex,
        members: () => directory.configuration().members,
        nameOf: directory.nameOf,
        healthOf: deps.health.of,
        isDraining: deps.isDraining,
        disconnected: () => mesh.links().flatMap((link) => (link.connected ? [] : link.peerId)),
        graceMs: () => config.timing.repairGraceMs,
        repairBytesPerSecond: () => config.replication.repairBytesPerSecond,
        rebalances: () => config.replication.rebalance,
        isUpdating,
        wallMs,
      },
      {
        limits,
        prng: createPrng(randomInt(2 ** 48 - 1)),
        nonce: () => randomBytes(16).toString('hex'),
      },
    );
    const driver = startDriver(leader, { clock, handlers, onNotice: noticesTo(deps) });
    return { term, leader, driver };
  }

  function follow(waitMs: Ms = 0): void {
    clearTimeout(waiting);
    waiting = undefined;
    const { state, term } = leadership.view();
    const leads = state === 'leader' && !isStopped;
    if (leads && current?.term === term) return;
    current?.driver.stop(notLeader());
    current = leads && waitMs === 0 ? launch(term) : null;
    if (leads && waitMs > 0) waiting = setTimeout(() => follow(), waitMs);
  }

  function needed(): typeof current {
    if (waiting !== undefined) follow();
    return current;
  }

  return {
    follow,
    stop: () => {
      isStopped = true;
      follow();
    },
    post: (event) => current?.driver.post(event),
    request: (name, args) => needed()?.driver.request(name, args) ?? Promise.reject(notLeader()),
    summary: () => needed()?.leader.summary() ?? null,
  };
}
