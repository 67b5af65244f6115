/**
 * The leader mirrors the catalog's pins into its own, trusted ipfs-cluster-service. The loop is
 * level-triggered and idempotent. Before every change it checks that this node may act and that the
 * cluster is not paused. An incomplete pinset changes nothing. Pins that others created there are
 * left alone. One of the mirror's is removed only if the catalog has its tombstone, or if its
 * holders have no service and prove their copies. Pins that users made in kubo are protected by
 * pin-guard.ts. With the engine ipfs-cluster, changes go in both directions (shared-pinset.ts).
 */

import { LRUCache } from 'lru-cache';
import type { CidText, Ms, PeerId } from '#base/brand.ts';
import { asAgentError } from '#base/error.ts';
import { withDeadline } from '#base/system/deadline.ts';
import { createReconcileLoop } from '#base/system/reconcile-loop.ts';
import { plural } from '#base/words.ts';
import type { FederationRecord } from '#cluster/catalog/fleet/query-federation.ts';
import { pinsetBehind } from '#daemons/api.ts';
import { type ClusterAllocation, isOurs } from '#daemons/cluster/rest.ts';
import type { Endpoint } from '#daemons/daemon-client.ts';
import { createDaemonClient, type DaemonClient } from '#daemons/daemon-client.ts';
import { type ArrivalsDeps, createArrivals } from './arrivals.ts';
import { createCatchUps } from './catch-ups.ts';
import { createChangeBudget } from './change-budget.ts';
import { type CopyProofsDeps, createCopyProofs } from './copy-proofs.ts';
import { createImportQueue } from './import-queue.ts';
import { createMirrorCapacity, type MirrorCapacityDeps } from './mirror-capacity.ts';
import {
  createMirrorChanges,
  createReimports,
  type MirrorChangesDeps,
  type MirrorNode,
  type MirrorTarget,
} from './mirror-changes.ts';
import { createMirrorPace } from './mirror-pace.ts';
import { createMirrorScope, type MirrorWindow, windowPins } from './mirror-scope.ts';
import { isNowhere, matches, narrows, takersOf, type Wanted, wantedOf } from './mirrored-pin.ts';
import type { Listed } from './pinset-intake.ts';
import type { Pinset } from './pinsets.ts';
import { readServicePinset, type ServicePinset } from './service-pinset.ts';
import { createSharedPinset, type SharedPinsetDeps } from './shared-pinset.ts';
import type { Sightings } from './sightings.ts';
import { createUnsentPins } from './unsent-pins.ts';

const roundMs: Ms = 3000;
const listSilentMsMax: Ms = 60_000;
const changesMax = 64;
/** The retry delay for a change that missed its goal (peers without metrics). */
const againMs: Ms = 8000;
const triedMax = 10_000;
const leftOutMax = 100_000;
/** An intake fails if one of its pins changes here at the same time. */
const intakeTriesMax = 3;

export interface MirrorDeps
  extends Omit<MirrorChangesDeps, 'capacity' | 'proofs' | 'sightings'>,
    ArrivalsDeps,
    MirrorCapacityDeps,
    Pick<CopyProofsDeps, 'verify'> {
  /** Set if both sides have one pinset. */
  readonly shared?:
    | (Omit<SharedPinsetDeps, 'change' | 'proofs' | 'onWork' | 'wallMs' | 'event' | 'onFailure'> & {
        readonly sightings: Pick<Sightings, 'checkProcess' | 'recorder'>;
      })
    | undefined;
  readonly node: () => MirrorNode | null;
  readonly hold: (pinset: Pinset) => void;
  readonly onFailure: (text: string, error: unknown) => void;
}

export interface MirrorState {
  readonly state: 'off' | 'following' | 'mirroring' | 'queued';
  readonly code: 'no-trusted-service' | 'service-unreachable' | 'paused' | 'no-room' | null;
  readonly detail: string | null;
  readonly pins: number;
  /** How many of the pins ipfs-cluster does not yet have as the catalog wants them. */
  readonly queued: number;
  /** With one pinset: pins that ipfs-cluster no longer lists, and whose removal is not followed. */
  readonly removalsHeld?: number;
  /** With one pinset: pins that are new or changed in ipfs-cluster's list, and not yet here. */
  readonly incoming?: number;
  /** The age of the list from which the mirror knows what users changed in ipfs-cluster. */
  readonly listedAgoMs?: Ms;
}

const pausedText = 'the cluster is paused';
const off: MirrorState = { state: 'off', code: null, detail: null, pins: 0, queued: 0 };

export interface Mirror {
  start(): void;
  stop(): Promise<void>;
  trigger(): void;
  state(): MirrorState;
  /**
   * With one pinset: lists the service's pins at once and takes the new ones in. Resolves with the
   * reason why that has failed, or null.
   */
  catchUp(): Promise<string | null>;
}

async function countPins({ stores }: MirrorNode): Promise<number> {
  const { value } = await stores.catalog.query('stats', {});
  return value.counts.pins ?? 0;
}

export function createMirror(deps: MirrorDeps): Mirror {
  let state: MirrorState = off;
  let service: { readonly url: string; readonly client: DaemonClient } | null = null;
  const tried = new LRUCache<string, Ms>({ max: triedMax });
  let reportedCode: string | null = null;
  /** The last CID that was moved, when the moves take several rounds. */
  let movedTo = '';
  let pinset: ServicePinset | null = null;
  let heldAtIndex = 0;
  /** The pins that rightly are not in ipfs-cluster, as far as the scan has seen them. */
  const leftOut = new Set<string>();
  const pace = createMirrorPace(deps.nowMs);
  const unsent = createUnsentPins();
  const catchUps = createCatchUps({
    isServiceStarting: () => serviceView().state === 'starting',
    triggerRound: () => rounds.trigger(),
  });
  const scope = createMirrorScope((isAtStart) => {
    pace.scanned(isAtStart);
    if (isAtStart) unsent.endScan();
  });
  const aborter = new AbortController();
  const stop = aborter.signal;
  const capacity = createMirrorCapacity(deps);
  const proofs = createCopyProofs({
    ...deps,
    onLate: (cid) => {
      tried.delete(cid);
      scope.include(cid);
      pace.noteWork();
    },
  });
  /** Only a pin that is not as it should be needs a proof. */
  function isProofDue(cid: CidText): boolean {
    pace.noteWork();
    return proofs.isDue(cid);
  }
  const serviceView = () => deps.daemons().one('ipfs_cluster_service').view();
  const sightings = deps.shared?.sightings;
  const change = createMirrorChanges({ ...deps, capacity, proofs, sightings }, stop);
  const shared =
    deps.shared &&
    createSharedPinset({
      ...deps,
      ...deps.shared,
      change,
      proofs: { isDue: isProofDue },
      onWork: pace.noteWork,
    });
  const arrivals = createArrivals(deps);
  const importQueue = createImportQueue();
  const reportFailure = (text: string) => (error: unknown) => {
    if (!stop.aborted) deps.onFailure(text, error);
  };
  const reimports = createReimports(change, {
    nowMs: deps.nowMs,
    onFailure: reportFailure('blocks for an ipfs-cluster peer were not imported again'),
  });

  function clientFor(endpoint: Endpoint): DaemonClient {
    const { url, authorization } = endpoint;
    if (service?.url === url && service.client.authorization === authorization)
      return service.client;
    service?.client
      .close()
      .catch((error: unknown) => deps.onFailure('closing the client of the service', error));
    service = { url, client: createDaemonClient(endpoint) };
    return service.client;
  }

  /** A small pinset is read for every round, and a large one when mirror-pace.ts says so. */
  async function currentPinset(to: MirrorTarget): Promise<ServicePinset> {
    const begunMs = deps.nowMs();
    if (pinset !== null && pinset.size() >= windowPins && !pace.isListDue()) return pinset;
    const list = (signal: AbortSignal, goesOn: () => void) =>
      readServicePinset(to.client, signal, goesOn, sightings?.recorder(), shared && pinset);
    const read = await withDeadline(listSilentMsMax, 'the pinset', list, stop);
    pinset?.close();
    pinset = read;
    pace.listed(begunMs, read.size());
    await change
      .removePlaceholders(to, read.placeholders)
      .catch(reportFailure('the placeholder of a move was not removed'));
    return read;
  }

  const hold = ({ cids }: ServicePinset): void => deps.hold({ cids, doubt: pace.noteWork });

  /** Keeps the copy of a large or shared pinset in step with a change. */
  async function note(to: MirrorTarget, cid: string): Promise<void> {
    if (pinset === null || (!shared && pinset.size() < windowPins)) return;
    const pin = await change.readPin(to, cid);
    pinset?.set(cid, pin);
    if (pin !== null) unsent.drop(cid);
  }

  function noteLeftOut(
    { directory }: MirrorNode,
    record: FederationRecord,
    window: MirrorWindow,
  ): void {
    if (window.isWhole) leftOut.clear();
    for (const { cid, pin } of window.pins) {
      const wanted = pin && wantedOf(pin, record, directory.isMember);
      if (wanted === null || !isNowhere(wanted) || pinset?.entries(cid).length) leftOut.delete(cid);
      else if (leftOut.size < leftOutMax) leftOut.add(cid);
    }
  }

  /** How many of our pins ipfs-cluster lacks at least, judged by the sizes of the two pinsets. */
  const absentOf = (total: number, there: ServicePinset): number =>
    Math.max(0, total - leftOut.size - there.size());

  function mayTry(cid: string): boolean {
    pace.noteWork();
    return deps.nowMs() - (tried.get(cid) ?? Number.NEGATIVE_INFINITY) >= againMs;
  }

  async function put(to: MirrorTarget, wanted: Wanted, known?: ClusterAllocation): Promise<void> {
    tried.set(wanted.cid, deps.nowMs());
    const finish = (work: Promise<unknown>): Promise<void> =>
      work
        .then(() => note(to, wanted.cid))
        .catch(reportFailure('a pin did not get into ipfs-cluster'))
        .finally(() => capacity.arrived(wanted.cid));
    if (known !== undefined) await finish(change.move(to, wanted, known));
    else await importQueue.begin(wanted.cid, () => finish((shared ?? change).add(to, wanted.cid)));
    stop.throwIfAborted();
  }

  /** Returns how many pins are still to be taken in. */
  async function takeIn(pins: NonNullable<typeof shared>, from: Listed, isPaused: boolean) {
    let incoming = await pins.takeIn(from, isPaused);
    for (let tries = 1; incoming > 0 && !isPaused && tries < intakeTriesMax; tries++)
      incoming = await pins.takeIn(from, isPaused);
    const why = isPaused ? pausedText : `${plural(incoming, 'pin')} could not be taken in`;
    catchUps.end(incoming === 0 ? null : why);
    return incoming;
  }

  async function share(
    pins: NonNullable<typeof shared>,
    node: MirrorNode,
    record: FederationRecord,
    endpoint: Endpoint,
  ): Promise<MirrorState> {
    const to = { client: clientFor(endpoint), node };
    const there = await currentPinset(to);
    hold(there);
    const listed = { to, record, there };
    const isPaused = await change.isPaused(node);
    await pins.recordAdded(listed);
    const incoming = await takeIn(pins, listed, isPaused);
    const total = await countPins(node);
    if (isPaused) {
      const queued = Math.max(unsent.size(), absentOf(total, there));
      return { state: 'queued', code: 'paused', detail: pausedText, pins: total, queued, incoming };
    }
    for (const cid of arrivals.take(mayTry)) scope.include(cid);
    const window = await scope.next(node, { cids: there.ourCids });
    noteLeftOut(node, record, window);
    const budget = createChangeBudget({
      changesMax,
      isDue: mayTry,
      isCutShort: () => stop.aborted || catchUps.isWaiting(),
      onChange: (cid) => tried.set(cid, deps.nowMs()),
    });
    const cids = window.pins.map(({ cid }) => cid);
    for (const cid of cids) unsent.drop(cid);
    // The pins that it has never had are no sign of a mass removal.
    const absent = Math.max(0, absentOf(total, there) - unsent.size());
    const { unknown, lacking } = await pins.compare({ ...listed, ...budget, cids, total, absent });
    for (const pin of unknown) {
      unsent.add(pin.cid);
      const wanted = wantedOf(pin, record, node.directory.isMember);
      if (wanted === null || !budget.mayAdd(pin.cid)) continue;
      if (!(await arrivals.isAwaited(pin.cid, record))) await put(to, wanted);
    }
    await pins.recordAdded(listed);
    window.advance(budget.deferred);
    if (budget.isUsed()) rounds.trigger();
    const removalsHeld = pins.held();
    const queued = window.isWhole
      ? unknown.length + lacking
      : Math.max(unsent.size() + lacking, absentOf(total, there) - removalsHeld);
    const counts = { pins: total, queued, incoming, removalsHeld };
    return { state: 'mirroring', code: null, detail: null, ...counts };
  }

  async function mirror(
    node: MirrorNode,
    record: FederationRecord,
    endpoint: Endpoint,
    total: number,
  ): Promise<MirrorState> {
    const to = { client: clientFor(endpoint), node };
    const there = await currentPinset(to);
    hold(there);
    const window = await scope.next(node, there);
    noteLeftOut(node, record, window);
    const paused = await change.isPaused(node);
    const most = paused ? 0 : changesMax;
    const leftover: string[] = [];
    const unwanted: string[] = [];
    const full = new Set<PeerId>();
    await capacity.refresh(node.self);
    let pins = 0;
    let queued = 0;
    let changes = 0;
    for (const { cid, pin } of window.pins) {
      const wanted = pin && wantedOf(pin, record, node.directory.isMember);
      const known = there.get(cid);
      if (wanted === null) {
        if (known !== undefined && isOurs(known)) leftover.push(cid);
        continue;
      }
      pins += 1;
      if (known !== undefined && (!isOurs(known) || matches(known, wanted))) continue;
      if (isNowhere(wanted)) {
        if (known !== undefined) unwanted.push(cid);
        continue;
      }
      if (known !== undefined && narrows(known, wanted.peers) && !isProofDue(cid)) continue;
      const takers = takersOf(wanted, record, known, node.self);
      const lacking = capacity.lacking(wanted, takers);
      if (known === undefined || lacking !== null) queued += 1;
      if (lacking !== null) {
        full.add(lacking);
        continue;
      }
      if (changes >= most || !mayTry(wanted.cid)) continue;
      if (known === undefined ? !importQueue.isDue(wanted.cid) : wanted.cid <= movedTo) continue;
      if (known !== undefined) movedTo = wanted.cid;
      changes += 1;
      capacity.begin(wanted, takers);
      await put(to, wanted, known);
    }
    importQueue.passed(changes < most);
    if (changes < most) movedTo = '';
    let removed = 0;
    for (const cid of leftover) {
      if (removed >= most || stop.aborted) break;
      // A pin that the catalog doesn't know stays. It must neither trigger further rounds nor use
      // up the limit on removals.
      if (!(await change.remove(to, cid))) continue;
      removed += 1;
      there.set(cid, null);
    }
    for (const cid of unwanted) {
      if (removed >= most || stop.aborted) break;
      if (!isProofDue(cid)) continue;
      removed += 1;
      if (await change.withdraw(to, cid)) there.set(cid, null);
    }
    if (paused || Math.max(changes, removed) < most) window.advance();
    if (!window.isWhole) [pins, queued] = [total, Math.max(queued, absentOf(total, there))];
    if (removed > 0) pace.noteWork();
    if (changes + removed > 0) rounds.trigger();
    if (paused) return { state: 'queued', code: 'paused', detail: pausedText, pins, queued };
    reimports.trigger(to);
    if (full.size > 0) {
      const names = [...full].map((peer) => node.directory.nameOf(peer)).join(', ');
      const detail = `not enough free space for a second copy on ${names}`;
      return { state: 'queued', code: 'no-room', detail, pins, queued };
    }
    return { state: 'mirroring', code: null, detail: null, pins, queued };
  }

  /** Whether the last round found nothing to do, and nothing has changed since. */
  async function isResting(node: MirrorNode, record: FederationRecord): Promise<boolean> {
    const { catalog } = node.stores;
    const process = sightings ? await sightings.checkProcess() : serviceView().pid;
    const appliedIndex = catalog.appliedIndex();
    const isDue = pace.isRoundDue({
      source: `${node.replica.mayAct()?.term} ${process}`,
      peers: JSON.stringify(record.peers.map((peer) => [peer, node.directory.isMember(peer.node)])),
      appliedIndex,
    });
    // The end of a held removal changes only its row, which no list of changes has.
    if (isDue && (state.removalsHeld ?? 0) > 0 && appliedIndex !== heldAtIndex) pace.scanAll();
    heldAtIndex = appliedIndex;
    return !isDue && state.state === 'mirroring' && state.queued === 0 && !state.incoming;
  }

  async function next(): Promise<MirrorState> {
    const node = deps.node();
    const record = deps.record();
    if (node === null || record === null || record.peers.length === 0) return off;
    if (node.replica.mayAct() === null) {
      pace.forget(); // another leader may change the pinset
      shared?.forget();
      leftOut.clear();
      unsent.clear();
      return { ...off, state: 'following' };
    }
    const pins = await countPins(node);
    const waiting = { state: 'queued', pins, queued: pins } as const;
    const own = record.peers.find((peer) => peer.node === node.self);
    if (own?.kind !== 'ipfs_cluster_service') {
      const detail = 'the leader runs no ipfs-cluster-service, so it can change no pinset';
      return { ...waiting, code: 'no-trusted-service', detail };
    }
    const daemon = deps.daemons().one('ipfs_cluster_service');
    const endpoint = daemon.endpoint();
    if (daemon.view().state !== 'running' || endpoint === null) {
      pace.forget(); // it may come back without its latest pins
      const detail = `the leader's ipfs-cluster-service is ${daemon.view().state}`;
      return { ...waiting, code: 'no-trusted-service', detail };
    }
    try {
      if ((await isResting(node, record)) && pinset !== null) {
        hold(pinset);
        return state;
      }
      if (shared) return await share(shared, node, record, endpoint);
      return await mirror(node, record, endpoint, pins);
    } catch (thrown) {
      pace.noteWork();
      const detail = asAgentError(thrown).message;
      return { ...waiting, code: 'service-unreachable', detail };
    }
  }

  const rounds = createReconcileLoop({
    name: 'mirror-pinset',
    periodMs: roundMs,
    gatherMs: 100,
    apartMs: 500,
    run: async () => {
      const begunMs = deps.nowMs();
      if (catchUps.begin()) pace.forget();
      state = await next();
      catchUps.end(state.state === 'off' ? null : (state.detail ?? 'the leader has changed'));
      if (state.code !== reportedCode && !stop.aborted) {
        reportedCode = state.code;
        const { code, detail, queued } = state;
        deps.event(code === null ? 'mirror-recovered' : 'mirror-waits', { code, detail, queued });
      }
      return Math.min(deps.nowMs() - begunMs, roundMs);
    },
    onFailure: (error) => deps.onFailure('a round of the ipfs-cluster mirror failed', error),
  });

  /** A service that lacks pins of the others has not listed the whole pinset. */
  function whyBehind(): string | null {
    const problem = serviceView().finding?.problems.find(({ code }) => code === pinsetBehind);
    return problem ? `the leader's ipfs-cluster-service is behind: ${problem.text}` : null;
  }

  return {
    start: rounds.start,
    trigger: rounds.trigger,
    catchUp: async () =>
      shared === undefined ? null : ((await catchUps.ask(stop)) ?? whyBehind()),
    stop: async () => {
      aborter.abort();
      await Promise.all([rounds.stop(), importQueue.ended(), reimports.ended()]);
      await service?.client.close();
      pinset?.close();
      pinset = null;
    },
    state: () => {
      // A round may wait long for the list. The daemon's probe shows a failure sooner.
      const wrong = serviceView().checkError;
      const listedAgoMs = pace.listedAgoMs();
      if (state.state !== 'mirroring') return state;
      if (wrong === null) return { ...state, ...(listedAgoMs !== null && { listedAgoMs }) };
      return { ...state, state: 'queued', code: 'service-unreachable', detail: wrong };
    },
  };
}
