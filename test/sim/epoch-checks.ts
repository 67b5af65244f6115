/**
 * The checks of one epoch. Two epochs share only the state that the later one started from. Each
 * has its own history, leaders and clients, so anything that leaks from one to the other fails a
 * check.
 */
import type { ClusterId, EpochId } from '#base/brand.ts';
import { type ClientChecks, createClientChecks } from './client-checks.ts';
import { type ConfigurationChecks, createConfigurationChecks } from './configuration-checks.ts';
import { createDurabilityChecks, type DurabilityChecks } from './durability-checks.ts';
import type { EventQueue } from './event-queue.ts';
import type { Fail } from './failure.ts';
import { createLeadershipChecks, type LeadershipChecks } from './leadership-checks.ts';
import { createLogChecks, type LogChecks, type Past } from './log-checks.ts';
import type { SimNode } from './sim-node-api.ts';
import type { Trace } from './trace.ts';
import {
  createWorldObserver,
  type WorldObserver,
  type WorldObserverDeps,
} from './world-observer.ts';

/** A resignation because of a stall may come this long after the stall has ended. */
const freshlyFreedMs = 500;
/** A transfer that a drained leader began may go on for this long after the drain. */
const wornOffMs = 1500;

export interface EpochIdentity {
  readonly clusterId: ClusterId;
  readonly epoch: EpochId;
}

export interface EpochChecks extends EpochIdentity {
  readonly log: LogChecks;
  readonly leadership: LeadershipChecks;
  readonly durability: DurabilityChecks;
  readonly configurations: ConfigurationChecks;
  readonly clients: ClientChecks;
  readonly observer: WorldObserver;
}

export interface EpochCheckDeps extends Pick<WorldObserverDeps, 'orders' | 'tally'> {
  readonly queue: EventQueue;
  readonly trace: Trace;
  readonly fail: Fail;
  /** The nodes of all epochs. */
  readonly nodes: () => readonly SimNode[];
  /** Real catalogs behind each history. */
  readonly replicas: number;
}

export function createEpochChecks(
  { queue, trace, fail, nodes: all, orders, tally, replicas }: EpochCheckDeps,
  { clusterId, epoch }: EpochIdentity,
  past: Past | null,
): EpochChecks {
  const nodes = (): readonly SimNode[] => all().filter((node) => node.epoch === epoch);
  const log = createLogChecks(fail, replicas, past);
  const durability = createDurabilityChecks(fail);
  const configurations = createConfigurationChecks({ fail, nowMs: queue.nowMs, nodes });
  const clients = createClientChecks({ queue, fail, log });
  const leadership = createLeadershipChecks({
    queue,
    fail,
    nodes,
    mustLeave: (node) =>
      node.troubled ||
      queue.nowMs() - node.maintenance().drainedMs < wornOffMs ||
      node.maintenance().draining ||
      node.disk.isStuck() ||
      node.applyStuck ||
      queue.nowMs() - node.freedMs < freshlyFreedMs ||
      // So slow that the leader takes it for stuck, by a clock that may run too fast.
      node.disk.longestFsyncMs(queue.nowMs() - freshlyFreedMs) >= node.timing.electionMsMin * 0.9,
  });
  const observer = createWorldObserver({
    queue,
    trace,
    log,
    leadership,
    durability,
    configurations,
    clients,
    orders,
    fail,
    tally,
  });
  return { clusterId, epoch, log, leadership, durability, configurations, clients, observer };
}
