/**
 * The observed state: what the nodes have reported to the leader about their copies. It is kept in
 * memory only, dropped when leadership ends, and reported again to the next leader. Until a node's
 * first full report has arrived, nothing may be concluded from a copy's absence.
 *
 * A node reports only its exceptions and vouches for the rest of its allocations, so a resting pin
 * has no entry here. A node of release 0.1.0 lists every copy and vouches for none.
 */
import { present } from '../../base/assert.ts';
import type { CidText, LogIndex, Ms, PeerId, Term } from '../../base/brand.ts';
import type { PinRecord } from '../../catalog/query-pins.ts';
import type { PinStatus } from '../../content/api.ts';
import type { Report } from '../../wire/node-message.ts';

interface Failure {
  readonly state: 'failed' | 'unavailable';
  readonly sinceMs: Ms;
  readonly bytesDone: number;
}

export interface Copy {
  status: PinStatus;
  /** Monotonic time at which the report arrived. */
  atMs: Ms;
  /**
   * Since when this leader has seen this state. For a failed or unavailable copy, since when it has
   * made no progress, however often it was retried. Clocks of two machines are never compared.
   */
  stateSinceMs: Ms;
  /** Its first failure of this kind since it last made progress, and its progress then. */
  failure: Failure | null;
  /** Term in which the copy proved possession to this leader; null: not yet. */
  verifiedTerm: Term | null;
  verifiedMs: Ms;
  /** Since when it has failed every challenge; null unless it failed the last one. */
  doubtedSinceMs: Ms | null;
  /** When it failed the last one. */
  doubtedMs: Ms;
  /** The node did not list it. The leader added it to record a challenge. */
  isAdopted: boolean;
}

export interface ObservedNode {
  readonly peerId: PeerId;
  readonly incarnation: number;
  seq: number;
  /** A whole full report has arrived. */
  complete: boolean;
  reportedMs: Ms;
  /** Since when its reports have come without a break. */
  steadySinceMs: Ms;
  holdsContent: boolean;
  usage: Report['usage'];
  /** Whether it reports only exceptions. */
  byException: boolean;
  /** It vouches for its unlisted allocations up to this index; null if it does not. */
  through: LogIndex | null;
  /** Since when it has let challenges time out, as a hung disk does; null if it answers. */
  muteSinceMs: Ms | null;
  readonly pins: ReadonlyMap<CidText, Copy>;
  /** Running totals, so that a count needs no scan of the pins. */
  readonly totals: Readonly<CopyTotals>;
}

/** The time from the first to the last failed proof. Time unchallenged or cut off doesn't count. */
export function doubtedForMs({ doubtedSinceMs, doubtedMs }: Copy, steadySinceMs: Ms): Ms | null {
  if (doubtedSinceMs === null) return null;
  return Math.max(0, doubtedMs - Math.max(doubtedSinceMs, steadySinceMs));
}

/** Records that the copy gave no proof. */
export function doubt(copy: Copy, nowMs: Ms): void {
  copy.verifiedTerm = null;
  copy.doubtedMs = nowMs;
  copy.doubtedSinceMs ??= nowMs;
}

/** The status of a complete copy, as far as the catalog can tell it. */
export const completeStatus = (
  pin: Pick<PinRecord, 'cid' | 'blocks' | 'bytes' | 'createdAtMs'>,
): PinStatus => ({
  cid: pin.cid,
  state: 'pinned',
  sinceMs: pin.createdAtMs,
  attempts: 0,
  bytesDone: pin.bytes ?? 0,
  bytesTotal: pin.bytes,
  blocks: pin.blocks ?? 0,
  lastError: null,
});

export interface CopyTotals {
  /** Copies that are queued or being fetched. */
  fetching: number;
  failed: number;
  /** Bytes that are still to come for the ones being fetched. */
  bytesQueued: number;
}

interface KeptNode extends ObservedNode {
  readonly pins: Map<CidText, Copy>;
  readonly totals: CopyTotals;
  /** Copies that the running full report has not repeated yet; null if none is running. */
  unreported: Set<CidText> | null;
}

export interface Observed {
  /** Applies a report. `resend` is set if an earlier one was missed. */
  accept(from: PeerId, report: Report, nowMs: Ms): { resend: boolean; changed: CidText[] };
  node(peer: PeerId): ObservedNode | null;
  nodes(): IterableIterator<ObservedNode>;
  copiesOf(cid: CidText): { peer: PeerId; copy: Copy }[];
  copy(cid: CidText, peer: PeerId): Copy | null;
  /** The entry of a complete copy, made if the node has not listed it. Null for an unknown node. */
  adopt(peer: PeerId, copy: Pick<PinStatus, 'cid' | 'blocks'>, nowMs: Ms): Copy | null;
  /** Drops the pin's adopted entries, except those that `keeps` accepts. */
  disown(cid: CidText, keeps: (peer: PeerId, copy: Copy) => boolean): void;
  /** Drops the given copies that belong to no pin, and marks the others as most recent. */
  sift(peer: PeerId, isPin: ReadonlyMap<CidText, boolean>): void;
  clear(): void;
}

function count(totals: CopyTotals, status: PinStatus, sign: 1 | -1): void {
  if (status.state === 'queued' || status.state === 'fetching') {
    totals.fetching += sign;
    totals.bytesQueued += sign * Math.max(0, (status.bytesTotal ?? 0) - status.bytesDone);
  } else if (status.state !== 'pinned') totals.failed += sign;
}

function begin(from: PeerId, report: Report): KeptNode {
  return {
    peerId: from,
    incarnation: report.incarnation,
    complete: false,
    unreported: null,
    seq: report.seq,
    reportedMs: 0,
    steadySinceMs: 0,
    holdsContent: report.holdsContent,
    usage: report.usage,
    byException: false,
    through: null,
    muteSinceMs: null,
    pins: new Map(),
    totals: { fetching: 0, failed: 0, bytesQueued: 0 },
  };
}

/** Each retry begins as `fetching`. Only one that gets further clears the failure. */
function failureOf(
  before: Failure | null,
  { state, bytesDone }: PinStatus,
  nowMs: Ms,
): Failure | null {
  if (state === 'pinned') return null;
  const gotOn = before === null || bytesDone > before.bytesDone;
  if (state !== 'failed' && state !== 'unavailable') return gotOn ? null : before;
  return gotOn || state !== before.state ? { state, sinceMs: nowMs, bytesDone } : before;
}

function take(node: KeptNode, status: PinStatus, nowMs: Ms): void {
  const old = node.pins.get(status.cid);
  const sameState = old !== undefined && old.status.state === status.state;
  // A copy that was fetched again must be verified again.
  const same = sameState && status.state === 'pinned';
  const failure = failureOf(old?.failure ?? null, status, nowMs);
  const failedSinceMs = status.state === failure?.state ? failure.sinceMs : undefined;
  if (old !== undefined) count(node.totals, old.status, -1);
  count(node.totals, status, 1);
  node.pins.set(status.cid, {
    status,
    atMs: nowMs,
    stateSinceMs: failedSinceMs ?? (sameState ? old.stateSinceMs : nowMs),
    failure,
    verifiedTerm: same ? old.verifiedTerm : null,
    verifiedMs: same ? old.verifiedMs : 0,
    doubtedSinceMs: same ? old.doubtedSinceMs : null,
    doubtedMs: same ? old.doubtedMs : 0,
    isAdopted: false,
  });
}

function drop(node: KeptNode, cid: CidText): void {
  const old = node.pins.get(cid);
  if (old !== undefined) count(node.totals, old.status, -1);
  node.pins.delete(cid);
}

/** `lastsMs`: how long a node's report is valid. A longer silence is a break. */
export function createObserved(lastsMs = (): Ms => Number.POSITIVE_INFINITY): Observed {
  const nodes = new Map<PeerId, KeptNode>();

  return {
    accept: (from, report, nowMs) => {
      const known = nodes.get(from);
      const sameProcess = known?.incarnation === report.incarnation;
      if (!report.full && !(sameProcess && report.seq === known.seq + 1))
        return { resend: true, changed: [] };
      const node = sameProcess ? known : begin(from, report);
      nodes.set(from, node);
      // A repeated full report removes nothing until its last part has arrived.
      if (report.full) node.unreported = new Set(node.pins.keys());
      node.seq = report.seq;
      if (!sameProcess || nowMs - node.reportedMs > lastsMs()) {
        node.steadySinceMs = nowMs;
        node.muteSinceMs = null;
      }
      node.reportedMs = nowMs;
      node.holdsContent = report.holdsContent;
      node.usage = report.usage;
      const changed = new Set<CidText>();
      for (const status of report.pins) {
        const again = node.unreported?.delete(status.cid) ?? false;
        if (!again || node.pins.get(status.cid)?.status.state !== status.state)
          changed.add(status.cid);
        take(node, status, nowMs);
      }
      const gone = [...report.gone, ...(report.more ? [] : (node.unreported ?? []))];
      for (const cid of gone) {
        drop(node, cid);
        changed.add(cid);
      }
      if (!report.more) {
        node.unreported = null;
        node.complete = true;
        node.byException = report.through !== undefined;
        node.through = report.through ?? null;
      }
      return { resend: false, changed: [...changed] };
    },
    node: (peer) => nodes.get(peer) ?? null,
    nodes: () => nodes.values(),
    copiesOf: (cid) => {
      const out: { peer: PeerId; copy: Copy }[] = [];
      for (const node of nodes.values()) {
        const copy = node.pins.get(cid);
        if (copy !== undefined) out.push({ peer: node.peerId, copy });
      }
      return out;
    },
    copy: (cid, peer) => nodes.get(peer)?.pins.get(cid) ?? null,
    adopt: (peer, { cid, blocks }, nowMs) => {
      const node = nodes.get(peer);
      if (node === undefined || node.pins.has(cid)) return node?.pins.get(cid) ?? null;
      take(node, completeStatus({ cid, blocks, bytes: null, createdAtMs: 0 }), nowMs);
      const copy = present(node.pins.get(cid), 'the adopted copy');
      copy.isAdopted = true;
      return copy;
    },
    disown: (cid, keeps) => {
      for (const node of nodes.values()) {
        const copy = node.pins.get(cid);
        if (copy?.isAdopted && !keeps(node.peerId, copy)) drop(node, cid);
      }
    },
    sift: (peer, isPin) => {
      const node = nodes.get(peer);
      for (const [cid, stays] of isPin) {
        const copy = node?.pins.get(cid);
        if (node === undefined || copy === undefined) continue;
        if (!stays) drop(node, cid);
        else if (node.pins.delete(cid)) node.pins.set(cid, copy);
      }
    },
    clear: () => nodes.clear(),
  };
}
