/**
 * Answers what would happen if some members were lost now, or one were added, from this node's own
 * view and catalog. It changes nothing, and needs a leader only to learn which copies are
 * incomplete. A reader thread groups the pins page by page, so memory does not grow with them.
 */

import { setImmediate as yieldToLoop } from 'node:timers/promises';
import type { CidText, Ms, PeerId } from '../base/brand.ts';
import { AgentError } from '../base/error.ts';
import { listOf, plural } from '../base/words.ts';
import type { PinGroup } from '../catalog/query-monitoring.ts';
import type { HealthWatch } from '../health/api.ts';
import { type Cut, cutsAmong } from '../health/rules/voter-links.ts';
import type { Node } from '../node/node.ts';
import type { Replication, ReplicationSummary } from '../replication/api.ts';
import { isStoring } from '../replication/plan/observed.ts';
import { createMutex } from '../system/mutex.ts';
import { pagesOf } from '../system/pages.ts';
import type { Answer } from '../wire/answers/answer.ts';
import type { Certificate } from '../wire/member.ts';
import type { GapsAnswer } from '../wire/node-message.ts';
import { isPackPin } from '../wire/pin-kind.ts';
import type { Tagged } from '../wire/pin-rule.ts';
import { unknownCopyText } from '../wording/copy-text.ts';
import { adoptionHoldText } from './rebalance-hold.ts';
import { type Arrival, createArrivalEstimate, type Newcomer } from './what-if-add.ts';
import {
  type AssumedMember,
  createGroupPlanner,
  electionAfter,
  type GroupOutcome,
  type GroupPlanner,
} from './what-if-rules.ts';

/** Planning yields to the event loop after this long. */
const sliceMs: Ms = 2;
const waitingMax = 32;
const gapPagesMax = 30;
const gapsPerSlice = 50;

export type Outcome = Answer<'LossOutcome'>;

export interface Loss {
  readonly names: readonly string[];
  readonly zones: readonly string[];
}

export interface WhatIf {
  lose(loss: Loss, signal: AbortSignal): Promise<Outcome>;
  add(newcomer: Newcomer, signal: AbortSignal): Promise<Arrival>;
}

export interface WhatIfDeps {
  readonly node: Pick<Node, 'directory' | 'leadership' | 'stores'>;
  readonly health: Pick<HealthWatch, 'of'>;
  readonly votes: (peer: PeerId) => boolean;
  readonly isDraining: (peer: PeerId) => boolean;
  readonly isPaused: () => boolean;
  readonly replication: () => ReplicationSummary | null;
  readonly gaps: Replication['gaps'];
  readonly members: Replication['taggedMembers'];
  readonly rebalances: () => boolean;
}

function lostNames({ names, zones }: Loss, members: readonly Certificate[]): string[] {
  for (const [field, asked] of [['name', names] as const, ['zone', zones] as const]) {
    const known = [...new Set(members.map((member) => member[field]))].sort();
    const unknown = asked.find((one) => !known.includes(one));
    const there = `${known.slice(0, 20).join(', ')}${known.length > 20 ? ', ...' : ''}`;
    if (unknown !== undefined)
      throw new AgentError(
        'not-found',
        `no member has the ${field} ${unknown}; there are ${there}`,
      );
  }
  const lost = members.filter(({ name, zone }) => names.includes(name) || zones.includes(zone));
  return lost.map(({ name }) => name).sort();
}

function notesOf({ replication, isPaused }: WhatIfDeps, knowsGaps: boolean): string[] {
  const notes = isPaused() ? ['the cluster is paused, so repairs wait until it resumes'] : [];
  if (!knowsGaps)
    notes.push('some allocated copies may not be complete, and are counted as if they were');
  for (const { node, cause } of replication()?.unknown ?? [])
    if (cause !== 'silent')
      notes.push(`the copies on ${node} do not count, because it ${unknownCopyText(cause)}`);
  return notes;
}

/** Names the cut links between the voters that remain. */
function cutNotesOf(cuts: readonly Cut[], members: readonly AssumedMember[]): string[] {
  return cuts.flatMap((cut) => {
    const ends = members.filter(({ peerId, isGone }) => !isGone && cut.includes(peerId));
    const names = ends.map(({ name }) => name).sort();
    return names.length === 2 ? `${listOf(names)} have no link to each other` : [];
  });
}

type Sums = Record<'pinsBelowMin' | 'pinsLost' | 'pinsStayingBelowMin' | 'bytesToCopy', number>;

/** Adds a group's outcome to the sums, or takes it off again. */
function tally(sums: Sums, group: PinGroup, outcome: GroupOutcome, sign: 1 | -1): void {
  const { copies, added, refetched } = outcome;
  const pins = sign * group.pins;
  if (copies < group.min) sums.pinsBelowMin += pins;
  if (copies === 0 && group.peers.length > 0) sums.pinsLost += pins;
  if (copies + added + refetched < group.min) sums.pinsStayingBelowMin += pins;
  sums.bytesToCopy += sign * added * group.bytes;
}

export function createWhatIf(deps: WhatIfDeps): WhatIf {
  const { directory, leadership, stores } = deps.node;
  const exclusive = createMutex();
  let waiting = 0;

  function assume(member: Certificate & Tagged, lose: readonly string[]): AssumedMember {
    const { state, score, flapsForMs, record } = deps.health.of(member.peerId);
    // Whether a member is silent is decided by the failure detector, which is more current.
    const unknown = deps.replication()?.unknown ?? [];
    return {
      ...member,
      isGone: lose.includes(member.name) || state === 'failed' || state === 'left',
      isUnknown: unknown.some(
        ({ peerId, cause }) => peerId === member.peerId && cause !== 'silent',
      ),
      canVote: deps.votes(member.peerId),
      draining: deps.isDraining(member.peerId),
      flapping: flapsForMs > 0,
      score,
      bytesStored: record?.figures?.bytes_stored ?? 0,
      bytesFree: record?.figures?.bytes_free ?? null,
    };
  }

  /** Corrects the sums for incomplete copies. Returns false if the leader did not name them all. */
  async function countGaps(sums: Sums, plan: GroupPlanner): Promise<boolean> {
    let after: CidText | null = null;
    for (let pages = 0; pages < gapPagesMax; pages++) {
      const page: GapsAnswer | null = await deps.gaps(after);
      if (page === null) return false;
      const cids = page.pins.map(({ cid }) => cid);
      const { value } = await stores.catalog.query('pins.getMany', { cids });
      for (const [i, pin] of value.pins.entries()) {
        if (pin === null) continue;
        const pins = Number(!isPackPin(pin));
        const group = { ...pin, peers: pin.allocation.peers, pins, bytes: pin.bytes ?? 0 };
        tally(sums, group, plan(group), -1);
        tally(sums, group, plan(group, page.pins[i]?.peers), 1);
        if (i % gapsPerSlice === 0) await yieldToLoop();
      }
      after = page.next;
      if (after === null) return true;
    }
    return false;
  }

  /** Visits all groups of pins, and yields in between. Returns a note if sizes are missing. */
  async function eachGroup(
    signal: AbortSignal,
    visit: (group: PinGroup) => void,
  ): Promise<string[]> {
    let unsized = 0;
    const pages = pagesOf(async (after) => {
      if (signal.aborted) throw new AgentError('unavailable', 'the request was cancelled');
      return (await stores.catalog.query('pins.grouped', { after })).value;
    });
    for await (const page of pages) {
      unsized += page.unsized;
      let yieldAtMs = performance.now() + sliceMs;
      for (const group of page.groups) {
        visit(group);
        if (performance.now() < yieldAtMs) continue;
        await yieldToLoop();
        yieldAtMs = performance.now() + sliceMs;
      }
    }
    return unsized === 0 ? [] : [`the bytes leave out ${plural(unsized, 'pin')} of unknown size`];
  }

  async function countPins(members: AssumedMember[], repairs: boolean, signal: AbortSignal) {
    const planner = createGroupPlanner(members);
    const plan: GroupPlanner = (group, gaps) => {
      return { ...planner(group, gaps), ...(!repairs && { added: 0 }) };
    };
    const sums = { pins: 0, pinsBelowMin: 0, pinsLost: 0, pinsStayingBelowMin: 0, bytesToCopy: 0 };
    const sizeNotes = await eachGroup(signal, (group) => {
      sums.pins += group.pins;
      tally(sums, group, plan(group), 1);
    });
    const knowsGaps = sums.pins === 0 || (await countGaps(sums, plan));
    // A pin that changed between the two passes may have been taken off without being counted.
    for (const key of Object.keys(sums) as (keyof Sums)[]) sums[key] = Math.max(0, sums[key]);
    return { sums, knowsGaps, sizeNotes };
  }

  async function queued<T>(work: () => Promise<T>): Promise<T> {
    if (waiting >= waitingMax)
      throw new AgentError('overloaded', `${waitingMax} what-if requests are waiting`);
    waiting += 1;
    return exclusive(work).finally(() => {
      waiting -= 1;
    });
  }

  return {
    lose: async (loss, signal) => {
      const known = await deps.members();
      const lose = lostNames(loss, known);
      const members = known.map((member) => assume(member, lose));
      const down = members.filter(({ isGone, name }) => isGone && !lose.includes(name));
      const halves = directory.configuration();
      const cuts = cutsAmong(halves.voters, deps.health.of);
      const leading = leadership.view().leader;
      const { leader, ...election } = electionAfter(halves, members, leading, cuts);
      const { sums, knowsGaps, sizeNotes } = await queued(() =>
        countPins(members, leader !== null, signal),
      );
      const alreadyDown = down.map(({ name }) => name).sort();
      const pinNotes = sums.pins === 0 ? [] : [...notesOf(deps, knowsGaps), ...sizeNotes];
      const notes = [...cutNotesOf(cuts, members), ...pinNotes];
      return { lose, alreadyDown, ...election, leader: leader?.name ?? null, ...sums, notes };
    },
    add: async (newcomer, signal) => {
      const storing = (await deps.members())
        .map((member) => assume(member, []))
        .filter(({ role, isGone, draining }) => isStoring(role) && !isGone && !draining);
      const nodes = storing.map((one) => ({
        ...one,
        peer: one.peerId,
        bytesFree: one.bytesFree ?? 0,
      }));
      const estimate = createArrivalEstimate(newcomer, nodes);
      const sizeNotes = await queued(() => eachGroup(signal, estimate.count));
      const peers = nodes.map(({ peer }) => peer);
      const hold = deps.rebalances()
        ? await adoptionHoldText(stores.catalog, peers)
        : 'replication.rebalance is off, so no copy moves';
      const arrival = estimate.finish(hold);
      const notes = [...arrival.notes, ...sizeNotes];
      const unknown = storing.filter(({ bytesFree }) => bytesFree === null).map(({ name }) => name);
      if (unknown.length > 0) notes.push(`the usage of ${listOf(unknown)} is not known yet`);
      return { ...arrival, notes };
    },
  };
}
