/**
 * The observed state: what the nodes have reported to the leader about their copies, and what its
 * checks have found. It is kept in memory only. A node lists only its exceptions and vouches for
 * the rest of its allocations, so a resting pin has no entry here.
 *
 * This file only records. What the records mean for a copy is decided in plan/copy-state.ts.
 */
import { assert } from '#base/assert.ts';
import type { CidText, LogIndex, Ms, PeerId } from '#base/brand.ts';
import type { CopyStatus, Report } from '#base/wire/cluster/node-message.ts';
import { createSharedErrors } from '../machine/shared-errors.ts';
import { isCredibleClaim } from '../plan/copy-state.ts';
import type { Check, Claim, ListedCopy } from '../plan/observed.ts';

interface Failure {
  readonly state: 'failed' | 'unavailable';
  readonly sinceMs: Ms;
  readonly bytesDone: number;
}

interface KeptCopy extends ListedCopy {
  /** The copy's first failure of this kind since it last made progress, and its progress then. */
  readonly failure: Failure | null;
}

interface CopyTotals {
  /** Copies that are queued or being fetched. */
  fetching: number;
  failed: number;
  /** Bytes that are still to come for the ones being fetched. */
  bytesQueued: number;
}

interface KeptNode {
  readonly peerId: PeerId;
  readonly incarnation: number;
  seq: number;
  /** A whole full report of this process has arrived. */
  isComplete: boolean;
  reportedMs: Ms;
  /** Since when its reports have come without a break. */
  steadySinceMs: Ms;
  /** The leader's applied index at that time. */
  steadySinceIndex: LogIndex;
  holdsContent: boolean;
  usage: Report['usage'];
  lags: Report['lags'];
  lagsThrough: Report['lagsThrough'];
  /** When it dropped the oldest copy whose blocks `usage` still counts, or null. */
  garbageSinceMs: Ms | null;
  claim: Claim;
  /** The node's list reflects no log entry above this one. */
  listedAtIndex: LogIndex;
  /** Since when it has let challenges time out, as a hung disk does; null if it answers. */
  muteSinceMs: Ms | null;
  readonly listed: Map<CidText, KeptCopy>;
  readonly checks: Map<CidText, Check>;
  /** The copies that are being re-hashed. Any bad news about one removes it from here. */
  readonly rehashing: Map<CidText, Set<symbol>>;
  /** Running totals, so that a count needs no scan of the copies. */
  readonly totals: CopyTotals;
  /** Copies that the running full report has not repeated yet; null if none is running. */
  unreported: Set<CidText> | null;
}

export interface ObservedNode
  extends Readonly<Omit<KeptNode, 'listed' | 'checks' | 'rehashing' | 'unreported'>> {
  readonly listed: ReadonlyMap<CidText, ListedCopy>;
  readonly checks: ReadonlyMap<CidText, Check>;
}

/** One re-hash of one copy. */
export interface Rehash {
  /** Records the proof, unless there was bad news about the copy since the re-hash began. */
  pass(check: Extract<Check, { type: 'passed' }>): void;
  end(): void;
}

export interface Observed {
  /**
   * Applies a report, and returns the pins whose copy there has changed. Returns null, and applies
   * nothing, if an earlier report was missed. A silence longer than `lastsMs` is a break.
   */
  accept(
    from: PeerId,
    report: Report,
    arrival: { claim: Claim; nowMs: Ms; lastsMs: Ms; appliedIndex: LogIndex },
  ): CidText[] | null;
  node(peer: PeerId): ObservedNode | null;
  nodes(): IterableIterator<ObservedNode>;
  /** Records whether the node answers challenges. */
  setMute(peer: PeerId, isMute: boolean): void;
  /** Returns false if the copy was in doubt already. */
  doubt(peer: PeerId, cid: CidText, nowMs: Ms): boolean;
  beginRehash(peer: PeerId, cid: CidText): Rehash;
  /** Forgets the doubts about this pin's copies, except on the given peers. */
  keepDoubts(cid: CidText, peers: readonly PeerId[]): void;
  /** Forgets the proofs that expire by this time. Infinity also voids running re-hashes. */
  forgetProofs(untilMs: Ms): void;
  /** Drops the given copies that belong to no pin, and marks the others as most recent. */
  sift(peer: PeerId, isPin: ReadonlyMap<CidText, boolean>): void;
}

function count(totals: CopyTotals, status: CopyStatus, sign: 1 | -1): void {
  if (status.state === 'queued' || status.state === 'fetching') {
    totals.fetching += sign;
    totals.bytesQueued += sign * Math.max(0, (status.bytesTotal ?? 0) - status.bytesDone);
  } else if (status.state !== 'pinned') totals.failed += sign;
  assert(totals.fetching >= 0 && totals.failed >= 0, "a node's totals are those of its copies");
}

function begin(from: PeerId, report: Report, claim: Claim): KeptNode {
  return {
    peerId: from,
    incarnation: report.incarnation,
    isComplete: false,
    unreported: null,
    seq: report.seq,
    reportedMs: -Infinity,
    steadySinceMs: 0,
    steadySinceIndex: 0,
    holdsContent: report.holdsContent,
    usage: report.usage,
    lags: report.lags,
    lagsThrough: report.lagsThrough,
    garbageSinceMs: null,
    claim,
    listedAtIndex: 0,
    muteSinceMs: null,
    listed: new Map(),
    checks: new Map(),
    rehashing: new Map(),
    totals: { fetching: 0, failed: 0, bytesQueued: 0 },
  };
}

/** Each retry begins as `fetching`. Only one that gets further clears the failure. */
function failureOf(
  before: Failure | null,
  { state, bytesDone }: CopyStatus,
  nowMs: Ms,
): Failure | null {
  if (state === 'pinned') return null;
  const gotOn = before === null || bytesDone > before.bytesDone;
  if (state !== 'failed' && state !== 'unavailable') return gotOn ? null : before;
  return gotOn || state !== before.state ? { state, sinceMs: nowMs, bytesDone } : before;
}

/** Returns whether the copy's state has changed. */
function take(node: KeptNode, status: CopyStatus, nowMs: Ms): boolean {
  const old = node.listed.get(status.cid);
  const isSame = old?.status.state === status.state;
  const failure = failureOf(old?.failure ?? null, status, nowMs);
  const failedSinceMs = status.state === failure?.state ? failure.sinceMs : undefined;
  if (old !== undefined) count(node.totals, old.status, -1);
  count(node.totals, status, 1);
  const sinceMs = failedSinceMs ?? (isSame ? old.sinceMs : nowMs);
  node.listed.set(status.cid, { status, sinceMs, failure });
  // The node will hash the copy as it fetches it again, which settles both proof and doubt.
  if (status.state !== 'pinned') {
    node.checks.delete(status.cid);
    node.rehashing.delete(status.cid);
  }
  return !isSame;
}

function drop(node: KeptNode, cid: CidText): void {
  const old = node.listed.get(cid);
  if (old !== undefined) count(node.totals, old.status, -1);
  node.listed.delete(cid);
}

function forgetProofs({ checks, rehashing }: KeptNode, untilMs: Ms): void {
  for (const [cid, check] of checks)
    if (check.type === 'passed' && check.untilMs <= untilMs) checks.delete(cid);
  if (untilMs === Infinity) rehashing.clear();
}

/** A node that was not credible could not settle its doubts, so each gets a whole grace time. */
function restartDoubts({ checks }: KeptNode, nowMs: Ms): void {
  for (const [cid, { type }] of checks)
    if (type === 'doubted') checks.set(cid, { type, sinceMs: nowMs });
}

const isStarting = (claim: Claim): boolean => claim.type === 'none' && claim.cause === 'starting';

export function createObserved(): Observed {
  const nodes = new Map<PeerId, KeptNode>();
  const shared = createSharedErrors();

  return {
    accept: (from, report, { claim, nowMs, lastsMs, appliedIndex }) => {
      const known = nodes.get(from);
      const sameProcess = known?.incarnation === report.incarnation;
      // A report that timed out may arrive after the one that replaced it.
      if (sameProcess && report.seq <= known.seq) return null;
      if (!report.full && !(sameProcess && report.seq === known.seq + 1)) return null;
      const node = sameProcess ? known : begin(from, report, known?.claim ?? { type: 'listing' });
      nodes.set(from, node);
      if (report.full) {
        // A repeated full report removes nothing until its last part has arrived.
        node.unreported = new Set(node.listed.keys());
        // The reports that were missed may have told of damage.
        forgetProofs(node, Infinity);
      }
      node.seq = report.seq;
      if (nowMs - node.reportedMs > lastsMs) {
        node.steadySinceMs = nowMs;
        node.steadySinceIndex = appliedIndex;
        node.muteSinceMs = null;
        node.isComplete = false;
      }
      node.reportedMs = nowMs;
      node.holdsContent = report.holdsContent;
      node.usage = report.usage;
      node.lags = report.lags;
      node.lagsThrough = report.lagsThrough;
      node.garbageSinceMs = report.garbageForMs === undefined ? null : nowMs - report.garbageForMs;
      const changed = new Set<CidText>();
      for (const status of report.pins) {
        node.unreported?.delete(status.cid);
        if (take(node, shared(status), nowMs)) changed.add(status.cid);
      }
      for (const cid of [...report.gone, ...(report.more ? [] : (node.unreported ?? []))]) {
        drop(node, cid);
        changed.add(cid);
      }
      if (report.more) return [...changed];
      node.unreported = null;
      node.isComplete = true;
      // A store that was opened again may have lost anything.
      const isReopened = isStarting(claim) && !isStarting(node.claim);
      if (isCredibleClaim(claim) && !isCredibleClaim(node.claim)) restartDoubts(node, nowMs);
      node.claim = claim;
      const { state, through } = report;
      node.listedAtIndex = state?.type === 'vouching' ? state.appliedIndex : (through ?? 0);
      if (isReopened || !isCredibleClaim(claim)) forgetProofs(node, Infinity);
      return [...changed];
    },
    node: (peer) => nodes.get(peer) ?? null,
    nodes: () => nodes.values(),
    setMute: (peer, isMute) => {
      const node = nodes.get(peer);
      // A node that has also stopped reporting is silent already, and for longer.
      if (node !== undefined)
        node.muteSinceMs = isMute ? (node.muteSinceMs ?? node.reportedMs) : null;
    },
    doubt: (peer, cid, nowMs) => {
      const node = nodes.get(peer);
      if (node === undefined || node.checks.get(cid)?.type === 'doubted') return false;
      node.checks.set(cid, { type: 'doubted', sinceMs: nowMs });
      node.rehashing.delete(cid);
      return true;
    },
    beginRehash: (peer, cid) => {
      const node = nodes.get(peer);
      const token = Symbol(cid);
      node?.rehashing.set(cid, (node.rehashing.get(cid) ?? new Set<symbol>()).add(token));
      return {
        pass: (check) => {
          if (node?.rehashing.get(cid)?.has(token)) node.checks.set(cid, check);
        },
        end: () => {
          const tokens = node?.rehashing.get(cid);
          tokens?.delete(token);
          if (tokens?.size === 0) node?.rehashing.delete(cid);
        },
      };
    },
    keepDoubts: (cid, peers) => {
      for (const { peerId, checks } of nodes.values())
        if (checks.get(cid)?.type === 'doubted' && !peers.includes(peerId)) checks.delete(cid);
    },
    forgetProofs: (untilMs) => {
      for (const node of nodes.values()) forgetProofs(node, untilMs);
    },
    sift: (peer, isPin) => {
      const node = nodes.get(peer);
      for (const [cid, stays] of isPin) {
        const copy = node?.listed.get(cid);
        if (node === undefined || copy === undefined) continue;
        if (!stays) drop(node, cid);
        else if (node.listed.delete(cid)) node.listed.set(cid, copy);
      }
    },
  };
}
