/**
 * The first half of a renewal as a step machine: it gets a snapshot, and checks it. Lotus runs on
 * its old chain store all the while.
 *
 *     look > (open > download | pull | export) > verify > compare > switch
 *
 * Each step has one action, whose result is the next event. Before the action, the driver deletes
 * the download if the step says so, and stores the state's `copy`. So a restart can begin anew
 * from what is on the disk, at any moment.
 */
import { present } from '#base/assert.ts';
import type { Ms } from '#base/brand.ts';
import type { SnapshotOffer } from '#base/wire/fleet/snapshot-message.ts';
import { plural } from '#base/words.ts';
import { type BranchAnswers, judgeBranch } from './branch.ts';
import { originText, type RenewalPlan } from './renewal-plan.ts';
import { type Disks, estimateUnpacked, judgeRoom, type Room } from './room.ts';
import { isStale, type SnapshotCopy, type SnapshotHead } from './snapshot-copy.ts';

/** The tries in a row that may bring no new byte. Their pauses double, and add up to 3 minutes. */
const urlTriesMax = 8;
/** For a server that has never sent a byte. */
const firstTriesMax = 2;
/** A minute, in which a member's agent can restart. */
const memberTriesMax = 6;
/** Two minutes. A synced node may be five epochs behind a fresh snapshot. */
const compareTriesMax = 7;
const pauseMsMax: Ms = 60_000;

/** What the driver reads anew before each step. */
export interface FetchFacts {
  /** The size of the agent's download. */
  readonly bytes: number;
  /** The size of the operator's file, if the plan names one and this machine has it. */
  readonly fileBytes: number | null;
  readonly disks: Disks;
  readonly genesis: string | null;
  readonly tipHeight: number | null;
}

export interface MemberOffer extends SnapshotOffer {
  readonly member: string;
}

/** The start of a server's answer. */
export interface Opened {
  readonly url: string;
  /** Where its body begins: at the offset that was asked for, or at 0. */
  readonly offset: number;
  readonly version: string | null;
  readonly bytesTotal: number | null;
  readonly isCompressed: boolean;
}

export type FetchAction =
  | { readonly type: 'look' }
  | {
      readonly type: 'open';
      readonly url: string;
      readonly offset: number;
      readonly version: string | null;
    }
  | { readonly type: 'download' }
  | { readonly type: 'pull' | 'export'; readonly member: string }
  | { readonly type: 'verify' }
  | { readonly type: 'compare'; readonly height: number }
  | { readonly type: 'switch'; readonly height: number; readonly discardsOld: boolean }
  | { readonly type: 'fail'; readonly why: string };

export type FetchEvent =
  | {
      readonly type: 'looked';
      readonly offers: readonly MemberOffer[];
      /** The members that could export their chain. */
      readonly donors: readonly string[];
    }
  | ({ readonly type: 'opened' } & Opened)
  | { readonly type: 'received' }
  | { readonly type: 'verified'; readonly head: SnapshotHead; readonly unpackedBytes: number }
  | ({ readonly type: 'compared' } & BranchAnswers)
  /** A connection has failed, and another try may work. */
  | { readonly type: 'broken'; readonly why: string }
  /** The server or member has said no, before it sent anything. */
  | { readonly type: 'declined'; readonly why: string }
  | { readonly type: 'damaged'; readonly why: string }
  /** An operator has cancelled the renewal, or the disk has failed or filled up. */
  | { readonly type: 'aborted'; readonly why: string };

export interface FetchState {
  readonly plan: RenewalPlan;
  readonly copy: SnapshotCopy | null;
  /** The tries since the last progress. */
  readonly tries: number;
  /** A server that can't resume makes progress only beyond this size. */
  readonly bytesMost: number;
  /** The head of the snapshot that the last order was refused for. */
  readonly doubtedHead: string | null;
  /** The members that are not asked again, each with the reason. */
  readonly shunned: Readonly<Record<string, string>>;
}

export interface FetchStep {
  readonly state: FetchState;
  readonly action: FetchAction;
  readonly deletesDownload: boolean;
  readonly pauseMs: Ms;
}

const go = (state: FetchState, action: FetchAction): FetchStep => ({
  state,
  action,
  deletesDownload: false,
  pauseMs: 0,
});

const afresh = (step: FetchStep): FetchStep => ({ ...step, deletesDownload: true });

const again = (state: FetchState, action: FetchAction): FetchStep => ({
  ...go({ ...state, tries: state.tries + 1 }, action),
  pauseMs: Math.min(1000 * 2 ** state.tries, pauseMsMax),
});

const copyIn = ({ copy }: FetchState): SnapshotCopy => present(copy, 'a snapshot');

const changed = (state: FetchState, change: Partial<SnapshotCopy>): FetchState => ({
  ...state,
  copy: { ...copyIn(state), ...change },
});

const begun = (state: FetchState, known: Partial<SnapshotCopy>): FetchState => ({
  ...state,
  copy: {
    status: 'partial',
    key: state.plan.key,
    path: null,
    source: originText(state.plan.origin),
    holder: null,
    url: null,
    orderedAt: null,
    version: null,
    bytesTotal: null,
    unpackedBytes: 0,
    head: null,
    warning: null,
    ...known,
  },
});

/** No two exports are alike, so a part of one can't be continued. */
const isCutExport = (copy: SnapshotCopy | null): boolean =>
  copy?.status === 'partial' && copy.holder === null && copy.orderedAt === null;

const failAndDelete = (state: FetchState, why: string): FetchStep =>
  afresh(go({ ...state, copy: null }, { type: 'fail', why }));

/** The fetched bytes stay for the next order. */
const fail = (state: FetchState, why: string): FetchStep =>
  isCutExport(state.copy) ? failAndDelete(state, why) : go(state, { type: 'fail', why });

const shunning = (state: FetchState, member: string, why: string): FetchState => ({
  ...state,
  tries: 0,
  shunned: { ...state.shunned, [member]: why },
});

/** The driver also asks this while bytes arrive, because Lotus fills the same disk. */
export function roomFor(state: FetchState, { bytes, disks }: FetchFacts): Room {
  const { status, bytesTotal, unpackedBytes } = copyIn(state);
  if (status !== 'partial')
    return judgeRoom({ dueBytes: 0, unpackedBytes }, disks, state.plan.discardOld);
  // Without a known size, at least one more byte is due.
  const dueBytes = bytesTotal === null ? 1 : bytesTotal - bytes;
  const need = { dueBytes, unpackedBytes: Math.max(unpackedBytes, bytes) };
  return judgeRoom(need, disks, state.plan.discardOld);
}

function ifRoom(state: FetchState, facts: FetchFacts, action: FetchAction): FetchStep {
  const room = roomFor(state, facts);
  return room.type === 'refused' ? fail(state, room.why) : go(state, action);
}

const isComplete = ({ copy }: FetchState, { bytes }: FetchFacts): boolean =>
  copy?.bytesTotal === bytes;

function isUsable(plan: RenewalPlan, copy: SnapshotCopy, facts: FetchFacts): boolean {
  if (copy.path !== null || isCutExport(copy) || !(plan.takesAny || copy.key === plan.key))
    return false;
  if (copy.status === 'partial') return facts.bytes <= (copy.bytesTotal ?? facts.bytes);
  const isDoubted =
    copy.status === 'doubted' || (copy.head !== null && isStale(copy.head.height, facts.tipHeight));
  return facts.bytes === copy.bytesTotal && (plan.force || !isDoubted);
}

/** `kept` is what an earlier order has left, or this one before a restart of the agent. */
export function startFetch(
  plan: RenewalPlan,
  kept: SnapshotCopy | null,
  facts: FetchFacts,
): FetchStep {
  const doubtedHead = kept?.status === 'doubted' ? (kept.head?.cids[0] ?? null) : null;
  const state: FetchState = { plan, copy: null, tries: 0, bytesMost: 0, doubtedHead, shunned: {} };
  const { origin } = plan;
  const { fileBytes } = facts;
  if (origin.type === 'file' && fileBytes !== null) {
    const known = { path: origin.location, bytesTotal: fileBytes, unpackedBytes: fileBytes };
    // The download that is deleted may have taken the room, so the room is checked later.
    const next = begun(state, { ...known, status: 'whole' });
    return afresh(facts.bytes > 0 ? go(next, { type: 'verify' }) : verify(next, facts));
  }
  if (kept === null || !isUsable(plan, kept, facts)) return afresh(go(state, { type: 'look' }));
  const next = { ...state, copy: kept, bytesMost: facts.bytes };
  if (facts.bytes !== kept.bytesTotal) return go(next, { type: 'look' });
  // The server may have replaced the file since an earlier order, and the disk may have damaged it.
  const isOld = kept.url !== null && kept.key === plan.key && kept.orderedAt !== plan.startedAt;
  return isOld ? go(next, open(next, facts)) : verify(next, facts);
}

/** Goes on after a restart of the agent. An export loads its donor, so only an order begins one. */
export function resumeFetch(
  plan: RenewalPlan,
  kept: SnapshotCopy | null,
  facts: FetchFacts,
): FetchStep {
  const step = startFetch(plan, kept, facts);
  if (plan.origin.type !== 'export' || step.state.copy !== null) return step;
  return failAndDelete(step.state, "the agent has restarted during a member's export");
}

function verify(state: FetchState, facts: FetchFacts): FetchStep {
  const whole = changed({ ...state, tries: 0 }, { status: 'whole', warning: null });
  return ifRoom(whole, facts, { type: 'verify' });
}

function open(state: FetchState, { bytes }: FetchFacts): FetchAction {
  const { copy, plan } = state;
  const origin = plan.origin.type === 'url' ? plan.origin.location : null;
  const url = present(copy?.url ?? origin, 'a URL');
  return { type: 'open', url, offset: copy === null ? 0 : bytes, version: copy?.version ?? null };
}

function pull(state: FetchState, offer: MemberOffer, facts: FetchFacts): FetchStep {
  const { member, key, version, bytesTotal, unpackedBytes } = offer;
  const known = { key, version, bytesTotal, unpackedBytes, holder: member, source: member };
  const isSame = isSameFile(state.copy, offer);
  const next = begun({ ...state, bytesMost: isSame ? state.bytesMost : 0 }, known);
  const step = ifRoom(next, facts, { type: 'pull', member });
  return isSame ? step : afresh(step);
}

const isSameFile = (copy: SnapshotCopy | null, offer: SnapshotOffer): boolean =>
  copy?.key === offer.key && copy.version === offer.version && copy.bytesTotal === offer.bytesTotal;

function fromOrigin(state: FetchState, donors: readonly string[], facts: FetchFacts): FetchStep {
  const { origin, key } = state.plan;
  if (origin.type === 'url') {
    if (state.copy?.key === key) return go(state, open(state, facts));
    const empty = { ...state, copy: null };
    return afresh(go(empty, open(empty, facts)));
  }
  const member = donors.find((name) => !Object.hasOwn(state.shunned, name));
  if (origin.type === 'export' && member !== undefined)
    return afresh(go(begun(state, { source: member }), { type: 'export', member }));
  const reasons = Object.entries(state.shunned).map(([name, why]) => `; ${name}: ${why}`);
  const lack = origin.type === 'file' ? `this machine has no file ${origin.location}, and ` : '';
  const advice = origin.type === 'export' ? '. Use --from' : '';
  return fail(state, `${lack}no member sent a snapshot${reasons.join('')}${advice}`);
}

function onLooked(
  state: FetchState,
  { offers, donors }: Extract<FetchEvent, { type: 'looked' }>,
  facts: FetchFacts,
): FetchStep {
  const { plan, copy } = state;
  const genesis = facts.genesis ?? plan.genesis;
  const suitable = offers.filter(
    (offer) =>
      !Object.hasOwn(state.shunned, offer.member) &&
      (plan.takesAny || offer.key === plan.key) &&
      offer.genesis === (genesis ?? offer.genesis) &&
      (plan.force || !isStale(offer.height, facts.tipHeight)),
  );
  const same = suitable.find((offer) => isSameFile(copy, offer));
  if (same !== undefined) return pull(state, same, facts);
  const holder = copy?.holder ?? null;
  if (holder !== null && !Object.hasOwn(state.shunned, holder))
    return onPullBroken(state, holder, 'it no longer offers its file');
  if (suitable[0] !== undefined) return pull(state, suitable[0], facts);
  return fromOrigin(state, donors, facts);
}

const onPullBroken = (state: FetchState, holder: string, why: string): FetchStep =>
  state.tries < memberTriesMax
    ? again(state, { type: 'look' })
    : go(shunning(state, holder, why), { type: 'look' });

function onOpened(state: FetchState, opened: Opened, facts: FetchFacts): FetchStep {
  const { copy, plan } = state;
  const { url, offset, version, bytesTotal, isCompressed } = opened;
  const sizes = [copy?.bytesTotal ?? null, bytesTotal].filter((size) => size !== null);
  const isSame = copy?.version === version && new Set(sizes).size <= 1;
  if (isSame && isComplete(state, facts)) return verify(state, facts);
  if (!isSame && copy?.orderedAt === plan.startedAt)
    return failAndDelete(state, 'the snapshot has changed on the server during its download');
  if (!isSame && offset > 0) return fromOrigin({ ...state, copy: null }, [], facts);
  const unpackedBytes =
    offset > 0 ? copyIn(state).unpackedBytes : estimateUnpacked(bytesTotal ?? 0, isCompressed);
  const known = { url, version, bytesTotal, unpackedBytes, orderedAt: plan.startedAt };
  const next = begun({ ...state, bytesMost: isSame ? state.bytesMost : 0 }, known);
  const step = ifRoom(next, facts, { type: 'download' });
  return offset > 0 ? step : afresh(step);
}

function onBroken(
  before: FetchState,
  done: FetchAction,
  why: string,
  facts: FetchFacts,
): FetchStep {
  const hasGrown = facts.bytes > before.bytesMost;
  const state = hasGrown ? { ...before, tries: 0, bytesMost: facts.bytes } : before;
  if (done.type === 'pull') return onPullBroken(state, done.member, why);
  // The export may have killed its Lotus, and would do the same to the next one.
  if (done.type === 'export') return fail(state, `the export of ${done.member} failed: ${why}`);
  if (done.type !== 'open' && done.type !== 'download') return fail(state, why);
  if (isComplete(state, facts)) return verify(state, facts);
  const triesMax = state.copy === null ? firstTriesMax : urlTriesMax;
  if (state.tries < triesMax) return again(state, open(state, facts));
  return fail(state, `the download failed: ${why}`);
}

function onDeclined(
  state: FetchState,
  done: FetchAction,
  why: string,
  facts: FetchFacts,
): FetchStep {
  if (done.type === 'export')
    return go({ ...shunning(state, done.member, why), copy: null }, { type: 'look' });
  if (done.type === 'pull') return onPullBroken(state, done.member, why);
  // Archives drop their older snapshots.
  if (isComplete(state, facts)) return verify(state, facts);
  if (!state.copy?.url) return fail(state, `the download failed: ${why}`);
  // A redirect may have expired. The origin leads to the file again, or shows that it has changed.
  const next = changed(state, { url: null });
  return state.tries < urlTriesMax
    ? again(next, open(next, facts))
    : fail(next, `the download failed: ${why}`);
}

function onDamaged(state: FetchState, why: string): FetchStep {
  const { holder } = copyIn(state);
  if (holder === null) return failAndDelete(state, why);
  const next = { ...shunning(state, holder, why), copy: null, bytesMost: 0 };
  return afresh(go(next, { type: 'look' }));
}

/** The last synced node waives a check only once the operator has been told that it fails. */
const isWaived = ({ plan, copy, doubtedHead }: FetchState): boolean =>
  plan.force && (!plan.isLastSynced || copy?.head?.cids[0] === doubtedHead);

function doubt(state: FetchState, why: string): FetchStep {
  const remedy = state.plan.force ? 'repeating this command' : '--force';
  return fail(changed(state, { status: 'doubted' }), `${why}; ${remedy} imports it anyway`);
}

function onVerified(
  before: FetchState,
  { head, unpackedBytes }: Extract<FetchEvent, { type: 'verified' }>,
  facts: FetchFacts,
): FetchStep {
  const state = changed(before, { head, unpackedBytes });
  const expected = facts.genesis ?? state.plan.genesis ?? head.genesis;
  if (head.genesis !== expected)
    return failAndDelete(
      state,
      `the snapshot is of another network: its genesis is ${head.genesis}, and not ${expected}`,
    );
  const compare = { type: 'compare', height: head.height } as const;
  if (!isStale(head.height, facts.tipHeight)) return go(state, compare);
  const age = plural((facts.tipHeight ?? 0) - head.height, 'epoch');
  const warning = `the snapshot is stale: its head is ${age} old`;
  return isWaived(state) ? go(changed(state, { warning }), compare) : doubt(state, warning);
}

function onCompared(state: FetchState, answers: BranchAnswers, facts: FetchFacts): FetchStep {
  const { plan } = state;
  const head = present(copyIn(state).head, "the snapshot's head");
  const { height } = head;
  const { holder, orderedAt, path } = copyIn(state);
  const isExport = holder === null && orderedAt === null && path === null;
  const branch = judgeBranch(head, answers, { hadSyncedNode: plan.hadSyncedNode, isExport });
  if (branch.type === 'unknown' && !isWaived(state) && state.tries < compareTriesMax)
    return again(state, { type: 'compare', height });
  if ((branch.type === 'unknown' || branch.type === 'other') && !isWaived(state))
    return doubt(state, branch.why);
  const warning = branch.type === 'shared' ? copyIn(state).warning : branch.why;
  const next = changed(state, { status: 'verified', warning });
  const room = roomFor(next, facts);
  if (room.type === 'refused') return fail(next, room.why);
  const discardsOld = room.type === 'discard';
  const knowsNetwork = (facts.genesis ?? plan.genesis) !== null;
  if (discardsOld && !knowsNetwork && !plan.force)
    return fail(
      next,
      "no node can confirm the snapshot's network; --force discards the old store anyway",
    );
  return go(next, { type: 'switch', height, discardsOld });
}

/** `event` is the result of the action of `last`, which is neither `switch` nor `fail`. */
export function stepFetch(last: FetchStep, event: FetchEvent, facts: FetchFacts): FetchStep {
  const { state, action } = last;
  switch (event.type) {
    case 'looked':
      return onLooked(state, event, facts);
    case 'opened':
      return onOpened(state, event, facts);
    case 'received':
      return facts.bytes === (copyIn(state).bytesTotal ?? facts.bytes)
        ? verify(changed(state, { bytesTotal: facts.bytes }), facts)
        : onBroken(state, action, 'the snapshot is cut short', facts);
    case 'broken':
      return onBroken(state, action, event.why, facts);
    case 'declined':
      return onDeclined(state, action, event.why, facts);
    case 'damaged':
      return onDamaged(state, event.why);
    case 'verified':
      return onVerified(state, event, facts);
    case 'compared':
      return onCompared(state, event, facts);
    case 'aborted':
      return fail(state, event.why);
  }
}
