/** Connects the holder's step machine to this node's catalog, content engine and disk. */

import { randomInt } from 'node:crypto';
import { join } from 'node:path';
import type { CidText, Ms } from '#base/brand.ts';
import { AgentError, asAgentError, errorText } from '#base/error.ts';
import { createPrng } from '#base/prng.ts';
import { writeDurably } from '#base/system/durable-file.ts';
import { readStoredJson } from '#base/system/stored-file.ts';
import type { Answer } from '#base/wire/answers/answer.ts';
import type { Report } from '#base/wire/cluster/node-message.ts';
import { isVoteless } from '#cluster/consensus/voter-liveness.ts';
import type { CatalogQuery } from '#cluster/log/api.ts';
import type { ContentEngine } from '#content/api.ts';
import type { ReplicationDeps } from '../deps.ts';
import {
  type HolderCalls,
  type HolderEvent,
  type HolderServices,
  type ScrubState,
  scrubStateSchema,
} from '../holder/api.ts';
import { createHolderMachine } from '../holder/holder.ts';
import { limits } from '../machine/limits.ts';
import { isStoring } from '../plan/observed.ts';
import { type Driver, type Handlers, noticesTo, startDriver } from './driver.ts';

const logTimeoutMs: Ms = 5000;

export interface HolderPorts {
  readonly engine: ContentEngine;
  readonly query: CatalogQuery;
  readonly report: Handlers<HolderCalls>['report'];
}

export interface HolderDriver {
  start(): void;
  stop(): Promise<void>;
  /** Events that come before the start wait for it. */
  post(event: HolderEvent): void;
  readonly request: Driver<HolderServices, HolderEvent>['request'];
  usage(): Report['usage'] | null;
  scrub(): NonNullable<Answer<'Replication'>['scrub']>;
}

function pinAll(engine: ContentEngine, cids: readonly CidText[]) {
  return cids.flatMap((cid) => {
    try {
      engine.pin(cid);
      return [];
    } catch (thrown) {
      return { cid, error: errorText(thrown) };
    }
  });
}

export function createHolderDriver(deps: ReplicationDeps, ports: HolderPorts): HolderDriver {
  const { node, clock } = deps;
  const { replica, directory, leadership } = node;
  const { engine } = ports;
  const scrubFile = join(deps.folder.contentDir, 'scrub.json');
  const periodMs = deps.config.content.scrubPeriodMs;
  const early: HolderEvent[] = [];
  let saving: Promise<void> = Promise.resolve();

  /** The file holds only a position, so the scrub starts again without it. */
  function loadScrub(): ScrubState | null {
    try {
      return readStoredJson(scrubFile, scrubStateSchema);
    } catch (thrown) {
      deps.onFailure("the scrub's position was not read", asAgentError(thrown));
      return null;
    }
  }

  const holder = createHolderMachine(
    {
      self: node.self,
      incarnation: deps.incarnation,
      epoch: () => node.member.epoch,
      appliedIndex: node.stores.catalog.appliedIndex,
      // A node that takes no more entries misses new pins. It stops reporting, so that it is
      // replaced.
      leader: () =>
        isVoteless(replica.status().cannotLeadReason) ? null : leadership.view().leader,
      members: () => directory.configuration().members.length,
      holdsContent: () => isStoring(node.certificate().role),
      paused: deps.paused,
      wallMs: () => clock.wallMs(),
    },
    {
      limits,
      prng: createPrng(randomInt(2 ** 48 - 1)),
      scrubPeriodMs: periodMs,
      scrubState: loadScrub(),
    },
  );
  const handlers: Handlers<HolderCalls> = {
    query: ({ name, args }) => ports.query(name, args),
    report: ports.report,
    'catalog.catchUp': () => replica.read(logTimeoutMs),
    propose: (command) =>
      replica.proposer.propose(command, { idempotency: null, timeoutMs: logTimeoutMs }),
    'store.pins': ({ after, limit }) => engine.pins(after, limit),
    'store.pinsOf': ({ cids }) => engine.pinsOf(cids),
    'store.pinPushed': ({ cids, asked }) => engine.pinPushed(cids, asked),
    'store.pin': async ({ cids }) => pinAll(engine, cids),
    'store.prepare': (dag) => engine.prepare(dag),
    'store.leases': ({ epoch }) => engine.leases(epoch),
    'store.endLeases': ({ cids }) => engine.endLeases(cids),
    'store.unpin': ({ cid }) => engine.unpin(cid),
    'store.verify': ({ cid, pass }) => engine.verify(cid, pass),
    'store.beginPass': (pass) => engine.beginPass(pass),
    'store.challenge': ({ cid, pick, nonce }) => engine.challenge(cid, pick, nonce),
    'store.prove': ({ cid, blockIndex, nonce }) => engine.prove(cid, blockIndex, nonce),
    'store.sizes': ({ cids }) => engine.sizesOf(cids),
    'store.usage': () => engine.usage(),
    'store.looseRoots': ({ after }) => engine.looseRoots(after),
    'store.abandoned': ({ cids }) => engine.abandoned(cids),
    'store.collect': ({ spared }) => engine.collectGarbage(spared),
    'scrub.save': (state) => {
      saving = writeDurably(scrubFile, JSON.stringify(state));
      return saving;
    },
  };
  const launch = () => startDriver(holder, { clock, handlers, onNotice: noticesTo(deps) });
  let driver: ReturnType<typeof launch> | null = null;
  let isStopped = false;

  return {
    start: () => {
      if (isStopped) return;
      driver = launch();
      engine.onPinChange((status) => driver?.post({ type: 'copy-changed', status }));
      for (const event of early.splice(0)) driver.post(event);
    },
    stop: async () => {
      isStopped = true;
      driver?.stop(new AgentError('stopped', 'the agent is stopping'));
      await Promise.allSettled([saving]);
    },
    post: (event) => {
      if (driver !== null) driver.post(event);
      // The first round reads the catalog anyway.
      else if (event.type !== 'applied') early.push(event);
    },
    request: async (name, args) => {
      if (driver === null) throw new AgentError('unavailable', 'content is starting');
      return driver.request(name, args);
    },
    usage: holder.usage,
    scrub: () => {
      const { urgent, checked, total, damaged, finishedAtMs } = holder.scrub();
      const finishedAt = finishedAtMs === null ? null : new Date(finishedAtMs).toISOString();
      return { periodMs, urgent, checked, total, damaged, finishedAt };
    },
  };
}
