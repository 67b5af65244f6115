/**
 * Computes what the cluster would lack if a node stopped. Pins that some node has listed, or has
 * yet to report on, are judged one by one. All others are counted by their placements. Only
 * verified copies count, and an incomplete report gives no answer.
 *
 * The answer covers the pins that existed when it was asked for, and waits for those whose copies
 * are still being made. Later pins are left out, or no node could stop while adds go on. Within a
 * budget, the copies that would stay are re-hashed first, the pins with the fewest of them before
 * the others. A name counts with its current state, however new that is (stop-names.ts). A
 * last state counts although it has no pin (sole-states.ts).
 *
 * "Drained" must hold for later edits too. So once the other holders are close, the drain is sealed
 * (cluster/catalog/replication/drain-seals.ts), and the question begins again.
 */
import type { CidText, LogIndex, Ms, PeerId } from '#base/brand.ts';
import { mayDrop, type PinRecord } from '#cluster/catalog/pins/query-pins.ts';
import { type DrainSeal, sealOf } from '#cluster/catalog/replication/drain-seals.ts';
import { neededAmong } from '#cluster/catalog/replication/query-placements.ts';
import type { Holding } from '#cluster/prediction/facts.ts';
import { atRiskWithout } from '#cluster/prediction/outcome.ts';
import { attempt, type Procedure } from '../machine/runtime.ts';
import { type CopyState, causeOf, copyStateOf, isFailing, isVerified } from '../plan/copy-state.ts';
import { type Claim, isStoring, type NodeView } from '../plan/observed.ts';
import { type Cluster, pinCopiesOf } from '../plan/pin-copies.ts';
import { storedBytesOf } from '../plan/stored-size.ts';
import { type LeaderContext, type StopImpact, stopRehashBytesMax } from './api.ts';
import { unreportedPins } from './gaps.ts';
import { isJustProved, type Proofs } from './proofs.ts';
import { locateSuccessors, mayHideStates, type SoleStates } from './sole-states.ts';
import { createStopNames, type StopNames, type StopNamesDeps } from './stop-names.ts';

const pollMs: Ms = 100;

export interface StopDeps extends StopNamesDeps {
  readonly proofs: Proofs;
  /** As of the last round of the plan, and true before the first. */
  readonly isAnyPinShort: () => boolean;
}

interface Question {
  readonly peer: PeerId;
  /** Pins that were created after this entry are left out. */
  readonly index: LogIndex;
  /** The member's drain at that entry, or null. */
  readonly drain: DrainSeal | null;
  readonly names: StopNames;
}

interface Assessment extends Omit<StopImpact, 'peer'> {
  /** The answer may change in a moment without anyone's help. */
  readonly isPending: boolean;
  /** Edits could go on without the member, and would not wait long for the other holders. */
  readonly maySeal?: boolean;
}

interface Evidence {
  readonly own: NodeView;
  readonly pins: readonly PinRecord[];
  readonly names: StopNames;
  readonly soleStatesOf: SoleStates;
  /** The pins that are counted by their placements. */
  readonly placed: readonly Holding[];
}

interface JudgedPin {
  readonly pin: PinRecord;
  readonly min: number;
  /** The pin's copies on the nodes that would stay. */
  readonly others: readonly { readonly peer: PeerId; readonly state: CopyState }[];
  readonly followsProof: (peer: PeerId) => boolean;
}

interface SizedPin extends JudgedPin {
  readonly bytes: number;
}

/**
 * The other members that can hold copies, including dead ones, which may return. A draining node
 * does not rely on other draining nodes.
 */
function othersOf(own: NodeView, { nodes }: Cluster): NodeView[] {
  return [...nodes.values()].filter(
    ({ peer, role, draining }) =>
      peer !== own.peer && isStoring(role) && !(own.draining && draining),
  );
}

/** The other nodes whose link is not closed. A death shows there before a report is missed. */
function reachable(context: LeaderContext, own: NodeView, cluster: Cluster): NodeView[] {
  const disconnected = context.disconnected();
  return othersOf(own, cluster).filter(({ peer }) => !disconnected.includes(peer));
}

/** The pins that their placement may not describe, or null if too many are not reported on yet. */
function* exceptionalPins(context: LeaderContext, own: NodeView): Procedure<CidText[] | null> {
  const { query, limits } = context;
  if (own.claim.type === 'listing') return [...own.listed.keys()];
  // The first allocations are included so that an answer can name and re-hash some pins.
  const range = { peer: own.peer, after: null, limit: limits.page };
  const cids = new Set((yield* query('allocations.forPeer', range)).cids);
  const nodes = [own, ...othersOf(own, context.cluster()).filter(({ state }) => state === 'alive')];
  const unreported = yield* unreportedPins(context, nodes);
  if (unreported === null) return null;
  for (const cid of unreported) cids.add(cid);
  for (const { listed, checks } of nodes) {
    for (const cid of listed.keys()) cids.add(cid);
    for (const [cid, { type }] of checks) if (type === 'doubted') cids.add(cid);
  }
  return [...cids];
}

/** Whether the node may hold a complete copy. It may have added content and not reported it yet. */
function mayHold(pin: PinRecord, own: NodeView, { nowMs }: Cluster): boolean {
  if (!isStoring(own.role) && mayDrop(pin, own.peer)) return false;
  const { type } = copyStateOf(pin, own, { nowMs, graceMs: Infinity });
  if (type !== 'absent') return type !== 'incomplete';
  // The entry of an edit allocates every copy that it relies on.
  if (pin.kind === 'state' || pin.bytes === null || own.claim.type === 'listing') return false;
  return own.claim.type === 'none' || pin.version > own.claim.through;
}

/**
 * Whether the node has a part of content that the cluster has accepted, and of which no other node
 * has a whole copy. The node may restart, but the intact files could be lost if it left.
 */
function hasLastPart(
  pin: PinRecord,
  own: NodeView,
  staying: readonly NodeView[],
  cluster: Cluster,
): boolean {
  if ((pin.kind !== 'state' && pin.bytes === null) || pin.blocks === 1) return false;
  const state = copyStateOf(pin, own, { nowMs: cluster.nowMs, graceMs: Infinity });
  if (state.type !== 'incomplete' || state.status.bytesDone === 0) return false;
  return !staying.some((node) => isVerified(copyStateOf(pin, node, cluster)));
}

const verifiedOf = ({ others }: JudgedPin) => others.filter(({ state }) => isVerified(state));

/** Whether the copies that the pin lacks are being made or re-hashed. */
function isInFlight({ pin, min, others }: JudgedPin): boolean {
  if (pin.allocation.version === 0) return true;
  const isComing = (state: CopyState): boolean =>
    state.type === 'incomplete'
      ? !isFailing(state)
      : state.type === 'unknown' && ['behind', 'doubted'].includes(causeOf(state) ?? '');
  return others.filter(({ state }) => isVerified(state) || isComing(state)).length >= min;
}

/** The pins whose re-hashes fit into the budget, those with the fewest other copies first. */
function withinBudget(context: LeaderContext, pins: readonly JudgedPin[]): SizedPin[] {
  const cluster = context.cluster();
  const chosen: SizedPin[] = [];
  let bytesLeft = stopRehashBytesMax;
  for (const judged of pins.toSorted((a, b) => verifiedOf(a).length - verifiedOf(b).length)) {
    if (chosen.length === context.limits.stopProofs) break;
    const bytes = storedBytesOf(pinCopiesOf(judged.pin, cluster));
    if (bytes > bytesLeft) continue;
    bytesLeft -= bytes;
    chosen.push({ ...judged, bytes });
  }
  return chosen;
}

/**
 * The nodes whose proofs are all older than a moment, each with its smallest proved pin.
 * Their stores may have frozen since, which no report shows yet.
 */
function unheardStores(
  { nodes, nowMs }: Cluster,
  pins: readonly SizedPin[],
): Map<PeerId, PinRecord> {
  const unheard = new Map<PeerId, PinRecord>();
  for (const [peer, node] of nodes) {
    const proved = pins.filter(
      ({ pin, others }) =>
        pin.allocation.peers.includes(peer) &&
        others.some((copy) => copy.peer === peer && copy.state.type === 'proved'),
    );
    if (proved.some(({ pin }) => isJustProved(node, pin.cid, nowMs))) continue;
    const [smallest] = proved.toSorted((a, b) => a.bytes - b.bytes);
    if (smallest !== undefined) unheard.set(peer, smallest.pin);
  }
  return unheard;
}

/** Asks for the re-hashes that the answer needs. Returns how many pins wait for theirs. */
function proveOthers(
  context: LeaderContext,
  own: NodeView,
  all: readonly JudgedPin[],
  proofs: Proofs,
): number {
  const pins = withinBudget(context, all);
  // A drain is about copies that last, and not about reads in the next seconds.
  const unheard = unheardStores(context.cluster(), own.draining ? [] : pins);
  const wanted = new Map<PinRecord, Set<PeerId>>();
  let unproved = 0;
  for (const judged of pins) {
    const { pin, followsProof } = judged;
    const verified = verifiedOf(judged);
    const open = verified.filter(
      ({ peer, state }) => (state.type !== 'proved' || unheard.has(peer)) && !followsProof(peer),
    );
    const allocated = open.filter(({ peer }) => pin.allocation.peers.includes(peer));
    const proved = verified.length - open.length;
    if (allocated.length === 0 || proved >= judged.min) continue;
    unproved += 1;
    for (const { peer, state } of allocated) {
      const asked = state.type === 'proved' ? (unheard.get(peer) ?? pin) : pin;
      wanted.set(asked, (wanted.get(asked) ?? new Set<PeerId>()).add(peer));
    }
  }
  for (const [pin, peers] of wanted) proofs.ask(pin, [...peers]);
  return unproved;
}

/** The member as of its last report, even if it has been silent since. */
function lastKnown(context: LeaderContext, peer: PeerId): NodeView | null {
  const node = context.cluster().nodes.get(peer);
  const reported = context.observed.node(peer);
  const unreported: Claim = { type: 'none', cause: 'not-reported', sinceMs: 0 };
  return node ? { ...node, claim: reported?.isComplete ? reported.claim : unreported } : null;
}

/**
 * Reads those of the pins that the question concerns, and the busy names. The names come last, so
 * an edit that has removed a pin shows as a move of its name.
 */
function* readPins(
  context: LeaderContext,
  asked: Question,
  cids: readonly CidText[],
): Procedure<PinRecord[]> {
  const { query, limits } = context;
  const pins: PinRecord[] = [];
  for (let at = 0; at < cids.length; at += limits.page) {
    const page = yield* query('pins.getMany', { cids: cids.slice(at, at + limits.page) });
    for (const pin of page.pins)
      if (pin !== null && pin.createdIndex <= asked.index) pins.push(pin);
  }
  yield* asked.names.read();
  const open = pins.filter(({ cid }) => !asked.names.covers(cid));
  const gone = new Set<PinRecord>();
  for (const pin of open.filter(asked.names.isOfRun))
    if ((yield* query('pins.get', { cid: pin.cid })) === null) gone.add(pin);
  return open.filter((pin) => !gone.has(pin));
}

/** Judges the pins and the busy names by the members' present states. */
function judge(
  context: LeaderContext,
  { own, pins, names, soleStatesOf, placed }: Evidence,
  proofs: Proofs,
): Omit<Assessment, 'allocated'> {
  const cluster = context.cluster();
  const members = othersOf(own, cluster);
  const staying = reachable(context, own, cluster);
  const neededOf = (pin: PinRecord): number => neededAmong(pin, members, own.draining);
  const parts = new Set(pins.filter((pin) => hasLastPart(pin, own, staying, cluster)));
  const judged = pins
    .filter((pin) => mayHold(pin, own, cluster) || (own.draining && parts.has(pin)))
    .map((pin) => ({
      pin,
      min: neededOf(pin),
      followsProof: (peer: PeerId) => names.followsProof(pin, peer),
      others: staying
        .map((node) => ({ peer: node.peer, state: copyStateOf(pin, node, cluster) }))
        .filter(({ state }) => state.type !== 'absent'),
    }));
  const busy = names.judge(
    staying.map(({ peer }) => peer),
    neededOf,
  );
  const short = judged.filter((one) => verifiedOf(one).length < one.min);
  const isPlacedWell = atRiskWithout(own.peer, placed).length === 0;
  const isHopeless =
    !isPlacedWell || !short.every(isInFlight) || !busy.every((one) => one.isInFlight);
  const unprovedPins = isHopeless ? 0 : proveOthers(context, own, judged, proofs);
  const unproved = unprovedPins + busy.filter((one) => one.isUnproved).length;
  const held = [
    ...busy.map((one) => one.held),
    ...judged.map((one) => {
      const holders = [own.peer, ...verifiedOf(one).map(({ peer }) => peer)];
      return { cid: one.pin.cid, pins: 1, min: one.min, holders };
    }),
    ...placed,
  ];
  const isAtRisk = atRiskWithout(own.peer, held).length > 0;
  const soleStates = soleStatesOf(staying);
  const namesAlone = busy.filter((one) => one.mayWriteAlone).length;
  return {
    held,
    unproved,
    ...(namesAlone > 0 && { namesAlone }),
    ...(parts.size > 0 && { lastParts: parts.size }),
    ...(soleStates.length > 0 && { soleStates }),
    isPending: !isHopeless && (isAtRisk || soleStates.length + unproved > 0),
    maySeal:
      isPlacedWell &&
      soleStates.length === 0 &&
      short.every(({ pin }) => names.isOfRun(pin)) &&
      busy.every((one) => one.isClose && !one.isUnproved),
  };
}

function* assess(context: LeaderContext, asked: Question, deps: StopDeps): Procedure<Assessment> {
  const { query } = context;
  const { names } = asked;
  yield* context.readTags();
  const { count: allocated } = yield* query('allocations.count', { peer: asked.peer });
  const settled = { allocated, isPending: false };
  const own = lastKnown(context, asked.peer);
  if (own !== null && mayHideStates(context, own, deps.isAnyPinShort()))
    return { allocated, held: null, isPending: true };
  // A leecher or witness may hold copies from an earlier role. They count until others have them.
  const lags = context.observed.node(asked.peer)?.lags ?? [];
  const isEmpty = allocated + lags.length + deps.lastStates.namesOf(asked.peer).length === 0;
  if (own === null || (!isStoring(own.role) && isEmpty && own.listed.size === 0))
    return { ...settled, held: [], maySeal: true };
  // A damaged store is taken to hold every copy that it may, so that its node can stop for repair.
  if (own.claim.type === 'none' && !['store-down', 'rehashing'].includes(own.claim.cause)) {
    const { cause } = own.claim;
    return { ...settled, held: null, ...(cause !== 'not-reported' && { cause }) };
  }
  const vouching = (): PeerId[] =>
    reachable(context, own, context.cluster())
      .filter(({ claim }) => claim.type === 'vouching')
      .map(({ peer }) => peer);
  const others = vouching();
  const cids = yield* exceptionalPins(context, own);
  if (cids === null) return { allocated, held: null, isPending: true };
  const members = othersOf(own, context.cluster()).map(({ peer, name, tags }) => {
    return { peer, name, tags };
  });
  const without = { peer: own.peer, others: members };
  const { count: bound } = yield* query('placements.bound', without);
  const rest = { peer: own.peer, except: cids };
  const groups = own.claim.type === 'listing' ? [] : yield* query('placements.ofPeer', rest);
  const placed = groups.map((group) => ({
    pins: group.pins,
    min: neededAmong(group, members, own.draining),
    holders: group.peers.filter((peer) => peer === own.peer || others.includes(peer)),
  }));
  const pins = yield* readPins(context, asked, cids);
  const cluster = context.cluster();
  yield* names.locate((pin) => mayHold(pin, own, cluster));
  const soleStatesOf = yield* locateSuccessors(context, own);
  // The rest runs in one step, so a node that stopped meanwhile is not included.
  if (vouching().join() !== others.join()) return { allocated, held: null, isPending: true };
  const verdict = judge(context, { own, pins, names, soleStatesOf, placed }, deps.proofs);
  return { allocated, ...(bound > 0 && { bound }), ...verdict };
}

function* questionOn(context: LeaderContext, peer: PeerId, deps: StopDeps): Procedure<Question> {
  const drains = yield* context.query('drains.seals', {});
  const drain = drains.find((one) => one.peer === peer) ?? null;
  const index = context.appliedIndex();
  return { peer, index, drain, names: createStopNames(context, { peer, index }, deps) };
}

export function* stopImpactOf(
  context: LeaderContext,
  { peer, waitMs }: { peer: PeerId; waitMs: Ms },
  deps: StopDeps,
): Procedure<StopImpact> {
  const { runtime } = context;
  const endMs = runtime.nowMs() + waitMs;
  let question = yield* questionOn(context, peer, deps);
  for (;;) {
    const begunMs = runtime.nowMs();
    const { drain } = question;
    const { isPending, maySeal, ...impact } = yield* assess(context, question, deps);
    if (maySeal && drain?.isSealed === false && context.mayAct()) {
      // If this fails, the answer says that the drain is not sealed.
      yield* attempt(runtime.call('propose', sealOf(drain)));
      question = yield* questionOn(context, peer, deps);
      if (question.drain?.isSealed) continue;
    }
    const tookMs = runtime.nowMs() - begunMs;
    const idleMs = Math.max(pollMs, tookMs);
    if (!isPending || runtime.nowMs() + idleMs + tookMs > endMs)
      return { ...impact, peer, isSealed: drain?.isSealed ?? false };
    yield* runtime.sleep(idleMs);
  }
}
