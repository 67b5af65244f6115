/**
 * What a node remembers of leaders and take-overs (takeover.ts).
 *
 * A take-over that lasts less than the hold time doubles the cool-down, and a leader that lasts ten
 * hold times resets it. The opening entry of every term carries the cool-down, so that all nodes
 * know it.
 */
import type { Ms, PeerId } from '#base/brand.ts';
import type { LeaseRelease } from '#base/wire/cluster/consensus-message.ts';
import type { Entry } from '#base/wire/cluster/entry.ts';
import { decode as decodeCbor } from '#base/wire/encoding/cbor.ts';
import type { ConsensusOptions } from './api.ts';
import { settleOrigin } from './forward.ts';
import type { LeaderState, Origin, Transfer } from './leader-state.ts';
import { header, type RaftState, send } from './state.ts';
import { cooldownMsMax, holdsToReset } from './timing.ts';

/** A transfer that was in progress at step-down. Its requesters still wait for the outcome. */
export interface EndedTransfer {
  readonly to: PeerId;
  readonly reason: Transfer['reason'];
  readonly waiting: readonly Origin[];
}

export function reportTakeover(core: RaftState, to: PeerId, result: string): void {
  core.out.facts.push({ type: 'takeover', from: core.id, to, result });
}

export function settleTransfer(core: RaftState, ended: EndedTransfer, leader: PeerId): void {
  const done = leader === ended.to;
  if (ended.reason === 'takeover') reportTakeover(core, ended.to, done ? 'done' : 'another-leader');
  for (const origin of ended.waiting) {
    if (done) {
      const { term } = core.hard;
      const result = new Uint8Array();
      settleOrigin(core, origin, { type: 'applied', index: core.commit, term, result });
    } else {
      const detail = `${leader} leads instead of ${ended.to}`;
      settleOrigin(core, origin, { type: 'refused', code: 'conflict', detail });
    }
  }
}

export interface Challenge {
  /** Since when this node has continuously been fit to lead and outranked its leader. */
  steadySinceMs: Ms | null;
  askedMs: Ms;
  /** This node won its latest pre-vote with consent, and notified the leader. */
  won: boolean;
  /** The consent was unsolicited: the leader wants to transfer leadership. */
  invited: boolean;
  /** The last known leader (possibly this node), and since when, on this node's clock. */
  current: PeerId | null;
  currentSinceMs: Ms;
  /** The current leader came by take-over, according to its opening entry. */
  byTakeover: boolean;
  /** When the last take-over was seen here; null: none. */
  lastTakeoverMs: Ms | null;
  cooldownMs: Ms;
  ended: EndedTransfer | null;
}

export function createChallenge(options: ConsensusOptions): Challenge {
  const challenge: Challenge = {
    steadySinceMs: null,
    askedMs: Number.NEGATIVE_INFINITY,
    won: false,
    invited: false,
    current: null,
    currentSinceMs: 0,
    byTakeover: false,
    lastTakeoverMs: null,
    cooldownMs: options.timing.takeoverCooldownMs,
    ended: null,
  };
  recall(challenge, options);
  return challenge;
}

/**
 * After a restart, the log shows whether a take-over ever happened, but not when. Assume that it
 * just happened, and assume the same if the history was compacted.
 */
function recall(challenge: Challenge, options: ConsensusOptions): void {
  const { entries, snapshot } = options.restored;
  const nowMs = options.now.monoMs;
  const opening = entries.findLast((entry) => entry.kind === 'empty' && entry.data.length > 0);
  if (opening) readOpening(challenge, opening, nowMs);
  else if (snapshot) challenge.lastTakeoverMs = nowMs;
}

/** A new leader (or this node) is known. */
export function noteLeader(core: RaftState, leader: PeerId): void {
  const { challenge } = core;
  challenge.won = false;
  if (challenge.ended) settleTransfer(core, challenge.ended, leader);
  challenge.ended = null;
  if (challenge.current === leader) return;
  challenge.cooldownMs = cooldownAfter(core);
  challenge.current = leader;
  challenge.currentSinceMs = core.now.monoMs;
  challenge.byTakeover = false;
}

/** The cool-down that applies after the current leader. */
function cooldownAfter(core: RaftState): Ms {
  const { challenge, now } = core;
  const { holdMs, takeoverCooldownMs } = core.options.timing;
  if (!challenge.current) return challenge.cooldownMs;
  const lastedMs = now.monoMs - challenge.currentSinceMs;
  if (lastedMs >= holdsToReset * holdMs) return takeoverCooldownMs;
  if (challenge.byTakeover && lastedMs < holdMs)
    return Math.min(cooldownMsMax, challenge.cooldownMs * 2);
  return challenge.cooldownMs;
}

/** The cool-down for the opening entry of this node's term. */
export function cooldownAtStart(core: RaftState): Ms {
  const cooldownMs = cooldownAfter(core);
  noteLeader(core, core.id);
  core.challenge.cooldownMs = cooldownMs;
  return cooldownMs;
}

export function noteLeadershipEnded(core: RaftState, lead: LeaderState): void {
  const { transfer } = lead;
  if (!transfer) return;
  const { to, reason, waiting } = transfer;
  core.challenge.ended = { to, reason, waiting };
}

/** Reads from a committed opening entry how the term began, and the cool-down. */
export function noteOpening(core: RaftState, entry: Entry): void {
  if (entry.kind === 'empty' && entry.data.length > 0)
    readOpening(core.challenge, entry, core.now.monoMs);
}

function readOpening(challenge: Challenge, entry: Entry, nowMs: Ms): void {
  const opening: unknown = decodeCbor(entry.data);
  if (opening === null || typeof opening !== 'object') return;
  if ('cooldownMs' in opening && typeof opening.cooldownMs === 'number')
    challenge.cooldownMs = opening.cooldownMs;
  challenge.byTakeover = 'byTakeover' in opening && opening.byTakeover === true;
  const ever = 'takeoverEver' in opening && opening.takeoverEver === true;
  if (challenge.byTakeover || (ever && challenge.lastTakeoverMs === null))
    challenge.lastTakeoverMs = nowMs;
}

/** A majority would vote for this node: notify the leader that it can transfer. */
export function onConsentedPreVoteWon(core: RaftState, consent: LeaseRelease): void {
  if (core.leader !== consent.leader || core.hard.term !== consent.term) return;
  core.challenge.won = !core.challenge.invited;
  send(core, consent.leader, { type: 'takeover', ...header(core), phase: 'ready' });
}
