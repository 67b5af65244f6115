/**
 * Passes the nodes' reports to the checks, and keeps the trace. An exception in the code under test
 * propagates through here to the seed's runner.
 */
import { present } from '#base/assert.ts';
import type { PeerId } from '#base/brand.ts';
import type { Message } from '#base/wire/cluster/consensus-message.ts';
import type { ActingRight, Event } from '#cluster/consensus/api.ts';
import type { ClientChecks } from './client-checks.ts';
import type { ConfigurationChecks } from './configuration-checks.ts';
import type { DurabilityChecks } from './durability-checks.ts';
import type { EventQueue } from './event-queue.ts';
import type { Fail } from './failure.ts';
import type { LeadershipChecks } from './leadership-checks.ts';
import type { LogChecks } from './log-checks.ts';
import type { NodeObserver, SimNode } from './sim-node-api.ts';
import type { Trace } from './trace.ts';
import {
  describeConsensusEvent,
  describeEvent,
  describeJob,
  describeMessage,
} from './trace-text.ts';

export interface WorldObserverDeps {
  readonly queue: EventQueue;
  readonly trace: Trace;
  readonly log: LogChecks;
  readonly leadership: LeadershipChecks;
  readonly durability: DurabilityChecks;
  readonly configurations: ConfigurationChecks;
  readonly clients: ClientChecks;
  readonly orders: { given: number; executed: number; refused: number };
  readonly tally: Tally;
  readonly fail: Fail;
}

/** What is counted over all epochs. */
export interface Tally {
  snapshots: number;
  newEpochs: number;
  /** Clusters made of a backup. */
  restored: number;
  /** Nodes whose disk was damaged on purpose. */
  readonly damaged: Set<PeerId>;
}

export interface WorldObserver extends NodeObserver {
  expectOrder(ref: number, right: ActingRight): void;
  /** Damage that is expected on this node: it must be named, and it is no alarm. */
  expectDamage(id: string): void;
  /** Calls the listener for every message that is sent. */
  tap(listener: Tap): void;
  /** Calls the listener for every event that a node steps. */
  listen(listener: Listener): void;
}

type Tap = (node: SimNode, to: PeerId, message: Message) => void;
type Listener = (node: SimNode, event: Event) => void;

const typeNumbers = new Map<string, number>();

function numberOf(type: string): number {
  let known = typeNumbers.get(type);
  if (known === undefined) {
    known = [...type].reduce((sum, letter) => (sum * 31 + letter.charCodeAt(0)) | 0, 7);
    typeNumbers.set(type, known);
  }
  return known;
}

export function createWorldObserver(deps: WorldObserverDeps): WorldObserver {
  const { queue, trace, log, leadership, durability, clients, orders, fail } = deps;
  const { configurations } = deps;
  const expected = new Map<number, ActingRight>();
  const { damaged } = deps.tally;
  const taps: Tap[] = [];
  const listeners: Listener[] = [];

  return {
    expectOrder: (ref, right) => {
      expected.set(ref, right);
    },
    expectDamage: (id) => {
      damaged.add(id);
    },
    tap: (listener) => {
      taps.push(listener);
    },
    listen: (listener) => {
      listeners.push(listener);
    },
    onStart: (node) => {
      trace.line(queue.nowMs(), () => `${node.id} starts`);
      durability.onStart(node);
      log.onStart(node);
      configurations.onStart(node);
    },
    onEnd: (node, how) => {
      trace.line(queue.nowMs(), () => `${node.id} ends: ${how}`);
      clients.onEnd(node);
    },
    onDamage: (node, what) => {
      trace.line(queue.nowMs(), () => `${node.id} refuses to start: ${what}`);
      if (!damaged.has(node.id)) fail('false-damage', `${node.id}: ${what}`);
    },
    onStep: (node, event) => {
      trace.mix(queue.nowMs(), node.number, numberOf(event.type));
      trace.line(queue.nowMs(), () => `${node.id} <- ${describeEvent(event)}`);
      for (const listener of listeners) listener(node, event);
    },
    afterStep: (node) => {
      leadership.afterStep(node);
      clients.afterStep(node);
    },
    onSend: (node, to, message) => {
      trace.mix(message.term, node.number, numberOf(message.type));
      trace.line(queue.nowMs(), () => `${node.id} -> ${to} ${describeMessage(message)}`);
      for (const tap of taps) tap(node, to, message);
      leadership.onSend(node, to, message);
      durability.onSend(node, to, message);
      if (message.type === 'propose-reply') clients.onReply(node, message);
    },
    onPersist: (node, job) => {
      log.onPersist(node, job);
      leadership.onPersist(node, job);
      configurations.onPersist(node, job);
      trace.line(queue.nowMs(), () => `${node.id} writes ${describeJob(job)}`);
    },
    onDurable: (node, job) => durability.onDurable(node, job),
    onInstalled: (node, index) => {
      trace.line(queue.nowMs(), () => `${node.id} installed the snapshot of ${index}`);
      deps.tally.snapshots += 1;
    },
    onApplied: (node, entries) => {
      const { index, hash } = present(entries.at(-1), 'an applied entry');
      // The hash of an entry covers the whole log before it.
      trace.mix(index, node.number, Number.parseInt(hash.slice(0, 8), 16));
      leadership.onApplied(entries);
    },
    onConsensusEvent: (node, fact) => {
      trace.line(queue.nowMs(), () => `${node.id} fact ${describeConsensusEvent(fact)}`);
      if (fact.type === 'state-changed' && fact.state === 'leader') {
        leadership.onLeader(node, fact.term, fact.reason === 'transfer');
        log.onLeader(node, fact.term);
      }
      if (fact.type === 'corruption' && damaged.size === 0)
        fail('false-damage', `${node.id}: ${fact.detail}`);
    },
    onOutcome: (node, ref, outcome) => {
      trace.line(queue.nowMs(), () => `${node.id} request ${ref}: ${outcome.type}`);
      clients.onOutcome(node, ref, outcome);
    },
    onRead: (node, ref, outcome) => {
      trace.line(queue.nowMs(), () => `${node.id} read ${ref}: ${outcome.type}`);
      clients.onRead(node, ref, outcome);
    },
    onOrder: (node, answer) => {
      const right = expected.get(answer.ref);
      expected.delete(answer.ref);
      if (right === undefined) {
        fail('order-unknown', `${node.id} answers order ${answer.ref}`);
        return;
      }
      if (answer.execute) {
        orders.executed += 1;
        if (right.epoch !== node.epoch)
          fail('order-of-another-epoch', `${node.id} executes what a leader of another epoch said`);
        durability.onExecuted(node, right.term);
      } else orders.refused += 1;
    },
  };
}
