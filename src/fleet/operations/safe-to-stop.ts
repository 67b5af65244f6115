/**
 * Decides whether a member may stop. The member, or whoever drains it, asks the acting leader,
 * which answers from its current observations. An old answer is worthless, because another member
 * may have stopped since. So a member that is about to stop also takes the stop reservation. The
 * log grants it to one member at a time, and no other member may stop until that one is back or its
 * reservation has expired.
 */

import type { LogIndex, Ms, PeerId } from '#base/brand.ts';
import { AgentError, asAgentError } from '#base/error.ts';
import { createMutex } from '#base/system/mutex.ts';
import type { Command, CommandResult } from '#base/wire/cluster/command.ts';
import { decodeNodeMessage, encodeNodeMessage } from '#base/wire/cluster/node-message.ts';
import {
  type SafetyAnswer,
  type SafetyQuestion,
  safetyAnswerSchema,
  safetySchema,
  soleStatesMax,
} from '#base/wire/fleet/operation-message.ts';
import { plural } from '#base/words.ts';
import type { StopReservationRow } from '#cluster/catalog/fleet/query-operations.ts';
import { isMember } from '#cluster/consensus/quorum.ts';
import type { Node } from '#cluster/node/node.ts';
import type { Facts } from '#cluster/prediction/facts.ts';
import { boundText, objectionsToStop } from '#cluster/prediction/objections.ts';
import { atRiskWithout, pinsOf } from '#cluster/prediction/outcome.ts';
import type { WriteFacts } from '#cluster/prediction/writes.ts';
import type { StopImpact } from '#replication/leader/api.ts';
import type { SafeToStop, TurnQuestion } from './api.ts';

const askTimeoutMs: Ms = 2000;
/** The leader waits this long for copies that are being made or re-hashed. */
const waitMsUsual: Ms = 5000;
/** The same before a daemon's turn, which is asked for again and again. */
const waitMsOfTurn: Ms = 1000;
/** A reservation outlasts its duration by the time that a death may go unnoticed. */
const reservationGraceMs: Ms = 10_000;
const confirmMs: Ms = 3000;
const proposeTimeoutMs: Ms = 5000;

export interface SafetyDeps {
  readonly node: Pick<Node, 'self' | 'directory' | 'leadership' | 'mesh' | 'replica' | 'peers'>;
  readonly nowMs: () => Ms;
  readonly holding: (peer: PeerId, waitMs: Ms) => Promise<StopImpact>;
  readonly facts: () => Facts;
  readonly writes: () => Promise<WriteFacts | undefined>;
  /** The stop reservation in the local catalog. */
  readonly reservation: () => Promise<StopReservationRow | null>;
  /** Seals the member's reservation. Resolves with whether a name has moved after that entry. */
  readonly sealStop: (peer: PeerId, afterIndex: LogIndex) => Promise<boolean>;
  readonly appliedIndex: () => LogIndex;
  readonly propose: (command: Command, timeoutMs: Ms) => Promise<CommandResult>;
}

/**
 * Times a reservation by this node's monotonic clock, from when it first saw it. A new leader
 * starts again, so no other machine's wall clock can shorten it.
 */
export function createReservationClock(nowMs: () => Ms, graceMs: Ms) {
  let seen = { version: 0, sinceMs: 0 };
  return {
    inForce: (reservation: StopReservationRow | null): StopReservationRow | null => {
      if (reservation === null) return null;
      if (reservation.version !== seen.version)
        seen = { version: reservation.version, sinceMs: nowMs() };
      return nowMs() - seen.sinceMs < reservation.forMs + graceMs ? reservation : null;
    },
  };
}

const nobody = (term: number): SafetyAnswer => ({
  acting: false,
  term,
  reasons: [],
  pinsAtRisk: 0,
  allocated: 0,
  leads: false,
});

export type StopTerms = Pick<SafetyQuestion, 'reserveMs' | 'waitMs' | 'allowDowntime'>;

export interface Safety {
  /**
   * Returns the leader's answer, and throws if the leader can't be reached. With `reserveMs`, the
   * member gets the stop reservation if stopping is safe.
   */
  ask(peer: PeerId, terms?: StopTerms): Promise<SafetyAnswer>;
  /** Gets this node the reservation if nobody has it, for work during which its agent stays. */
  askTurn(reserveMs: Ms, prolongs?: boolean): Promise<SafetyAnswer>;
}

export function createSafety(deps: SafetyDeps): Safety {
  const { node, nowMs, holding } = deps;
  const { directory, leadership, mesh, replica, self } = node;
  const reservationClock = createReservationClock(nowMs, reservationGraceMs);
  const exclusive = createMutex();

  /** Another member's reservation as a reason not to stop, or null. */
  function taken(
    reservation: StopReservationRow | null,
    peer: PeerId | null,
  ): SafetyAnswer['reasons'][number] | null {
    if (reservation === null) return null;
    if (reservation.peer === peer) return null;
    const holder = directory.nameOf(reservation.peer);
    const detail = `${holder} holds the stop reservation and is not back yet`;
    return { code: 'reserved', detail };
  }

  async function answer(question: SafetyQuestion, waitMs: Ms): Promise<SafetyAnswer> {
    const { peer } = question;
    const reservedBy = async () => taken(reservationClock.inForce(await deps.reservation()), peer);
    const impact = await holding(peer, (await reservedBy()) === null ? waitMs : 0);
    const { held, allocated, bound, isSealed, namesAlone, lastParts } = impact;
    const { soleStates = [] } = impact;
    const writes = question.allowDowntime ? undefined : await deps.writes();
    const reserved = await reservedBy();
    const { term, configuration } = replica.status();
    if (replica.mayAct() === null) return nobody(term);
    const reasons = objectionsToStop({
      peer,
      isMember: isMember(configuration, peer),
      facts: deps.facts(),
      copies: impact,
      writes,
      nameOf: (one) => directory.nameOf(one),
    });
    return {
      acting: true,
      term,
      allocated,
      leads: peer === self,
      reasons: [...(reserved ? [reserved] : []), ...reasons].map(({ code, detail }) => ({
        code,
        detail: detail.slice(0, 512),
      })),
      pinsAtRisk: pinsOf(atRiskWithout(peer, held ?? [])) + soleStates.length,
      ...(bound !== undefined && { pinsBound: bound }),
      ...(isSealed !== undefined && { isSealed }),
      ...(namesAlone !== undefined && { namesAlone }),
      ...(lastParts !== undefined && { lastParts }),
      ...(soleStates.length > 0 && { soleStates: soleStates.slice(0, soleStatesMax) }),
    };
  }

  async function answerOnTurn(reservation: StopReservationRow | null): Promise<SafetyAnswer> {
    const reserved = taken(reservation, null);
    const acting = replica.mayAct() !== null;
    return { ...nobody(replica.status().term), acting, reasons: reserved ? [reserved] : [] };
  }

  async function reserve(
    peer: PeerId,
    forMs: Ms,
    check: () => Promise<SafetyAnswer>,
    releasedByLeader = false,
  ): Promise<SafetyAnswer> {
    const before = await deps.reservation();
    const found = await check();
    if (!found.acting || found.reasons.length > 0) return found;
    // A non-voter may stop alongside others. It can't write, so it couldn't release a reservation.
    const isExempt = directory.certificateOf(peer)?.votes === false && !releasedByLeader;
    if (isExempt) return { ...found, reserved: true };
    const expectedVersion = before?.version ?? 0;
    const command = { type: 'stop.reserve', peer, forMs, expectedVersion } as const;
    const result = await node.peers.pace.write(peer, 'safety', () =>
      deps.propose(command, proposeTimeoutMs),
    );
    if (result.ok) return { ...found, reserved: true };
    if (result.code !== 'conflict') throw new AgentError(result.code, result.detail);
    return { ...found, reasons: [{ code: 'reserved', detail: result.detail }] };
  }

  /**
   * No edit relies on a member whose reservation is sealed. The edits between the first answer and
   * the seal need a second one. The member gives back a reservation that ends in a no.
   */
  async function reserveStop(question: SafetyQuestion, forMs: Ms, endMs: Ms) {
    const { peer } = question;
    const askedIndex = deps.appliedIndex();
    const first = await reserve(peer, forMs, () => answer(question, Math.max(0, endMs - nowMs())));
    if (!first.reserved || !(await deps.sealStop(peer, askedIndex))) return first;
    const second = await answer(question, confirmMs);
    return second.acting && second.reasons.length === 0 ? first : second;
  }

  /** The member's own reservation counts too, unless it prolongs that. It may be a longer one. */
  async function reserveTurn(question: SafetyQuestion, forMs: Ms): Promise<SafetyAnswer> {
    const { peer, prolongs, releasedByLeader } = question;
    const inForce = async () => reservationClock.inForce(await deps.reservation());
    const before = await inForce();
    const isOwn = prolongs === true && before?.peer === peer;
    if (isOwn && before.forMs > forMs) return answerOnTurn(null);
    async function check(): Promise<SafetyAnswer> {
      const now = await inForce();
      return answerOnTurn(isOwn && now?.peer === peer ? null : now);
    }
    return reserve(peer, forMs, check, releasedByLeader);
  }

  /** Reservations are serialized, so the second request sees the first one's result. */
  function decide(question: SafetyQuestion): Promise<SafetyAnswer> {
    const { reserveMs, turnOnly, waitMs = waitMsOfTurn } = question;
    if (reserveMs === undefined) return answer(question, waitMs);
    const endMs = nowMs() + waitMs;
    return exclusive(() =>
      turnOnly ? reserveTurn(question, reserveMs) : reserveStop(question, reserveMs, endMs),
    );
  }

  node.peers.serve('safety', 'member', async (from, body) => {
    const question = decodeNodeMessage('safety', safetySchema, body);
    const { peer, reserveMs } = question;
    if (reserveMs !== undefined && from !== peer)
      throw new AgentError('forbidden', `${from} asks for the stop reservation of ${peer}`);
    return encodeNodeMessage(await decide(question));
  });

  async function askLeader(question: SafetyQuestion & { waitMs: Ms }): Promise<SafetyAnswer> {
    const { leader, term } = leadership.view();
    if (leader === null) return nobody(term);
    if (leader === self) return decide(question);
    const { waitMs, reserveMs } = question;
    const timeoutMs = askTimeoutMs + waitMs + (reserveMs === undefined ? 0 : proposeTimeoutMs);
    const reply = await mesh.request(leader, 'safety', encodeNodeMessage(question), { timeoutMs });
    return decodeNodeMessage('safety answer', safetyAnswerSchema, reply);
  }

  const turn = { peer: self, waitMs: waitMsOfTurn, turnOnly: true, releasedByLeader: true };
  return {
    ask: (peer, { reserveMs, waitMs = waitMsUsual, allowDowntime } = {}) =>
      askLeader({
        peer,
        waitMs,
        ...(reserveMs !== undefined && { reserveMs }),
        ...(allowDowntime && { allowDowntime }),
      }),
    askTurn: (reserveMs, prolongs = false) => askLeader({ ...turn, reserveMs, prolongs }),
  };
}

export type StopVerdict = Pick<SafeToStop, 'reasons' | 'pinsBound'>;

const against = (code: string, detail: string): StopVerdict => ({ reasons: [{ code, detail }] });

/** Any failure to find out is a reason too. */
async function verdictOf(
  asking: Promise<SafetyAnswer>,
  objectionTo: (answer: SafetyAnswer) => StopVerdict | null,
): Promise<StopVerdict> {
  try {
    const answer = await asking;
    const { acting, reasons, pinsBound } = answer;
    if (!acting) return against('no-leader', 'no leader acts now');
    return objectionTo(answer) ?? { reasons, ...(pinsBound !== undefined && { pinsBound }) };
  } catch (thrown) {
    const { message } = asAgentError(thrown);
    return against('leader-unreachable', `the leader could not be asked: ${message}`);
  }
}

/** Why a member should not stop, for `/safe-to-stop`. */
export const verdictOn = (
  safety: Safety,
  peer: PeerId,
  terms: StopTerms = {},
): Promise<StopVerdict> => verdictOf(safety.ask(peer, terms), () => null);

/** Keeps this node's turn until the work ends. A lost request is made up for by the next. */
export function prolongingTurn<T>(safety: Safety, forMs: Ms, work: Promise<T>): Promise<T> {
  const timer = setInterval(() => safety.askTurn(forMs, true).catch(() => undefined), forMs / 4);
  return work.finally(() => clearInterval(timer));
}

/** Asks whether the member could stop, and takes the reservation if no reason counts for a turn. */
export async function verdictOnTurn(
  safety: Safety,
  { peer, waitsFor }: { readonly peer: PeerId } & Pick<TurnQuestion, 'waitsFor'>,
  reserveMs: Ms,
): Promise<StopVerdict> {
  async function reasonsIn(asking: Promise<SafetyAnswer>): Promise<StopVerdict['reasons']> {
    const { reasons } = await verdictOf(asking, () => null);
    return reasons.filter(({ code }) => waitsFor(code));
  }
  const reasons = await reasonsIn(safety.ask(peer, { waitMs: waitMsOfTurn }));
  return { reasons: reasons.length > 0 ? reasons : await reasonsIn(safety.askTurn(reserveMs)) };
}

function objectionToLeaving({ lastParts, namesAlone, isSealed }: SafetyAnswer): StopVerdict | null {
  if (lastParts)
    return against(
      'pins',
      `it has parts of ${plural(lastParts, 'pin')} that no running node has whole, ` +
        "and a drain ends only once those are mended or removed; see 'pin verify'",
    );
  // An edit between the answer and the member's removal must not have its only copy there.
  return namesAlone && isSealed === false
    ? against('pins', `it may get the only copy of an edit, in ${plural(namesAlone, 'name')}`)
    : null;
}

/** Writes then need copies only on the members that stay. */
export const verdictOnLeaving = (safety: Safety, peer: PeerId): Promise<StopVerdict> =>
  verdictOf(safety.ask(peer, { allowDowntime: true }), objectionToLeaving);

/** A pin may be below its minimum for a restart, but not for good. */
export function reasonsAgainstLeaving({ reasons, pinsBound }: StopVerdict): StopVerdict['reasons'] {
  if (reasons.length > 0 || pinsBound === undefined) return reasons;
  return against('pins', boundText(pinsBound)).reasons;
}
