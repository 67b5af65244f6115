/**
 * Answers what would happen if some members were lost now, or one were added, from this node's own
 * view and catalog. It changes nothing, and needs a leader only to learn which copies are
 * incomplete. A reader thread groups the pins page by page, so memory does not grow with them.
 */

import { setImmediate as yieldToLoop } from 'node:timers/promises';
import type { Ms, PeerId } from '#base/brand.ts';
import { AgentError } from '#base/error.ts';
import { createMutex } from '#base/system/mutex.ts';
import { pagesOf } from '#base/system/pages.ts';
import type { Answer } from '#base/wire/answers/answer.ts';
import type { Certificate } from '#base/wire/cluster/member.ts';
import type { Tagged } from '#base/wire/files/pin-rule.ts';
import { unknownCopyText } from '#base/wording/copy-text.ts';
import { listOf, plural } from '#base/words.ts';
import type { PinGroup } from '#cluster/catalog/fleet/query-monitoring.ts';
import type { HealthWatch } from '#cluster/health/api.ts';
import type { CatalogQuery } from '#cluster/log/api.ts';
import type { Node } from '#cluster/node/node.ts';
import type { Facts, Gone } from '#cluster/prediction/facts.ts';
import { outcomeOf } from '#cluster/prediction/outcome.ts';
import type { Replication, ReplicationSummary } from '#replication/api.ts';
import { isStoring } from '#replication/plan/observed.ts';
import { adoptionHoldText } from './rebalance-hold.ts';
import { type Arrival, createArrivalEstimate, type Newcomer } from './what-if-add.ts';
import { createPinTally, type PinTally } from './what-if-pins.ts';
import type { AssumedMember } from './what-if-rules.ts';

/** Planning yields to the event loop after this long. */
const sliceMs: Ms = 2;
const waitingMax = 32;
const countsMax = 3;
const silentMsMin: Ms = 3000;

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
  readonly node: Pick<Node, 'stores'>;
  readonly health: Pick<HealthWatch, 'of'>;
  readonly view: { facts(): Facts; evidenceAgeMs(): Ms | null };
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

/**
 * The running members whose copies the leader can't count. The failure detector knows sooner of a
 * short silence, but not of a member that answers and has stopped reporting, as on a hanging disk.
 */
function uncountedOf({ replication, health }: WhatIfDeps) {
  return (replication()?.unknown ?? []).filter(
    ({ peerId, cause, forMs }) =>
      cause !== 'silent' || (forMs >= silentMsMin && health.of(peerId).state === 'alive'),
  );
}

function notesOf(deps: WhatIfDeps, knowsGaps: boolean): string[] {
  const notes = deps.isPaused() ? ['the cluster is paused, so repairs wait until it resumes'] : [];
  if (!knowsGaps)
    notes.push('some allocated copies may not be complete, and are counted as if they were');
  for (const { node, cause } of uncountedOf(deps))
    notes.push(`the copies on ${node} do not count, because it ${unknownCopyText(cause)}`);
  return notes;
}

/** Names the remaining voters that do not count, and the cut links between them. */
function voterNotesOf(facts: Facts, members: readonly AssumedMember[], ageMs: Ms | null): string[] {
  const namesOf = (peers: readonly PeerId[]): string[] =>
    members
      .filter(({ peerId, isGone }) => !isGone && peers.includes(peerId))
      .map(({ name }) => name)
      .sort();
  const mute = facts.voters.filter(({ vote }) => vote === 'none').map(({ peerId }) => peerId);
  const cuts = facts.cuts.map(namesOf).filter((names) => names.length === 2);
  return [
    ...(ageMs === null ? ['no leader is heard here, so it is unknown which voters count'] : []),
    ...namesOf(mute).map((name) => `the vote of ${name} does not count; the status says why`),
    ...cuts.map((names) => `${listOf(names)} have no link to each other`),
  ];
}

export function createWhatIf(deps: WhatIfDeps): WhatIf {
  const { stores } = deps.node;
  const query: CatalogQuery = async (name, args) => (await stores.catalog.query(name, args)).value;
  const exclusive = createMutex();
  let waiting = 0;

  function assume(member: Certificate & Tagged, lose: readonly string[]): AssumedMember {
    const { state, flapsForMs, record } = deps.health.of(member.peerId);
    return {
      ...member,
      isGone: lose.includes(member.name) || state === 'failed' || state === 'left',
      isUnknown: uncountedOf(deps).some(({ peerId }) => peerId === member.peerId),
      draining: deps.isDraining(member.peerId),
      flapping: flapsForMs > 0,
      bytesStored: record?.figures?.bytes_stored ?? 0,
      bytesFree: record?.figures?.bytes_free ?? null,
    };
  }

  /** Visits all groups of pins, and yields in between. Returns a note if sizes are missing. */
  async function eachGroup(
    signal: AbortSignal,
    visit: (group: PinGroup) => void,
  ): Promise<string[]> {
    let unsized = 0;
    const pages = pagesOf(async (after) => {
      if (signal.aborted) throw new AgentError('unavailable', 'the request was cancelled');
      return query('pins.grouped', { after });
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

  async function countPins(tally: PinTally, signal: AbortSignal) {
    const sizeNotes = await eachGroup(signal, tally.add);
    const knowsGaps = tally.sums().pins === 0 || (await tally.correct(deps.gaps, query));
    return { sums: tally.sums(), knowsGaps, sizeNotes };
  }

  async function queued<T>(work: () => Promise<T>): Promise<T> {
    if (waiting >= waitingMax)
      throw new AgentError('overloaded', `${waitingMax} what-if requests are waiting`);
    waiting += 1;
    return exclusive(work).finally(() => {
      waiting -= 1;
    });
  }

  async function outcomeNow(
    known: readonly (Certificate & Tagged)[],
    lose: string[],
    signal: AbortSignal,
  ): Promise<Outcome> {
    const members = known.map((member) => assume(member, lose));
    const down = members.filter(({ isGone, name }) => isGone && !lose.includes(name));
    const gone = members
      .filter(({ isGone }) => isGone)
      .map(({ peerId }): Gone => ({ peer: peerId, part: 'machine' }));
    const facts = deps.view.facts();
    const evidenceAgeMs = deps.view.evidenceAgeMs();
    const { hasQuorum, leader, failureTolerance, endedServices } = outcomeOf(facts, gone);
    const { sums, knowsGaps, sizeNotes } = await queued(() =>
      countPins(createPinTally(members, gone, leader !== null), signal),
    );
    const pinNotes = sums.pins === 0 ? [] : [...notesOf(deps, knowsGaps), ...sizeNotes];
    return {
      lose,
      alreadyDown: down.map(({ name }) => name).sort(),
      quorum: hasQuorum,
      leader: members.find(({ peerId }) => peerId === leader)?.name ?? null,
      failureTolerance,
      ...sums,
      daemonsLost: endedServices.map(({ type }) => type),
      evidenceAgeMs,
      notes: [...voterNotesOf(facts, members, evidenceAgeMs), ...pinNotes],
    };
  }

  return {
    lose: async (loss, signal) => {
      const known = await deps.members();
      const lose = lostNames(loss, known);
      const basis = (): string =>
        known
          .map((member) => assume(member, lose))
          .map(({ isGone, isUnknown }) => `${isGone} ${isUnknown}`)
          .join();
      // A member may fail while the pins are counted. The sums would then contradict the notes.
      for (let counts = 1; ; counts++) {
        const before = basis();
        const outcome = await outcomeNow(known, lose, signal);
        if (basis() === before || counts === countsMax) return outcome;
      }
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
