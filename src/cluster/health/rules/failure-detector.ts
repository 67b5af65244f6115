/**
 * Classifies members as alive, suspect, failed or left. It uses SWIM probes over existing links and
 * Lifeguard's local health multiplier (`doubt`). Accusations travel in the accuser's signed health
 * record, so nodes without a link learn of a failure too, and the accused refutes them with a newer
 * record.
 *
 * A suspect fails after `suspectMsMin` if enough others confirm, and otherwise after `suspectMsMax`
 * times the multiplier. Time during which the local event loop stalled counts against no peer.
 *
 * A second level, `strain`, says that answers are merely slow: this node's timers are late, or
 * suspicions in a large cluster prove wrong. Only a closed link is then believed as soon as usual.
 */
import type { Ms, PeerId } from '#base/brand.ts';
import type { Prng } from '#base/prng.ts';
import { crowdFactor, pushedMembersMax } from '#base/wire/cluster/gossip-pace.ts';
import {
  type Accusation,
  accusationsMax,
  type Beat,
  createAccusations,
  isCredible,
  isOlder,
} from './accusations.ts';
import type { Flaps } from './flaps.ts';
import { createLocalHealth, lagMsMin, strainMsMin } from './local-health.ts';
import type { ProbeRules } from './probes.ts';
import { createProbes, type ProbeAction, type ProbeResult } from './probes.ts';
import { republishMs } from './publish-schedule.ts';
import { type Member, type MemberState, newcomer, noteReturn, unheard } from './watched-member.ts';

/** The part of a health record that the detector reads. */
export interface HealthMessage extends Beat {
  readonly leaving: boolean;
  readonly accused: readonly Accusation[];
}

export type DetectorAction =
  | ProbeAction
  /**
   * Republish this node's health record: an accusation was added or withdrawn, or this node is
   * accused. The new beat must exceed `above`, which refutes the accusations against this node.
   */
  | { readonly type: 'say'; readonly above: number }
  | {
      readonly type: 'changed';
      readonly peer: PeerId;
      readonly from: MemberState;
      readonly to: MemberState;
      /** The other accusers; `why` is this node's own reason. */
      readonly accusers: readonly PeerId[];
      readonly why: string;
      /** The highest local health level since the suspicion began. */
      readonly doubt: number;
    };

export interface MemberView {
  readonly state: MemberState;
  readonly sinceMs: Ms;
  /** When the peer was last heard, directly or by gossip; null if never. */
  readonly heardMs: Ms | null;
  readonly flaps: Flaps;
}

export interface FailureDetector {
  /** `areJoining`: those that the detector does not know yet may have been admitted just now. */
  setMembers(peers: readonly PeerId[], nowMs: Ms, areJoining?: boolean): void;
  link(peer: PeerId, open: boolean, nowMs: Ms): void;
  /** Records any traffic from this peer over its own link. */
  heard(peer: PeerId, nowMs: Ms): void;
  result(result: ProbeResult, nowMs: Ms): void;
  /** `publishedMs` is when the peer published the record, which may have been relayed for long. */
  record(peer: PeerId, message: HealthMessage, nowMs: Ms, publishedMs?: Ms): void;
  /** Runs due timeouts and returns the resulting actions. Call it after every input but `heard`. */
  step(nowMs: Ms): DetectorAction[];
  nextWakeMs(): Ms;
  view(peer: PeerId): MemberView | null;
  /** Whether this node has had a link to the peer, and so knows whether it can reach it. */
  knowsLink(peer: PeerId): boolean;
  /** The accusations for this node's own record. */
  accusations(): Accusation[];
  doubt(): number;
}

export interface DetectorOptions {
  readonly self: PeerId;
  /** This node's own newest record. */
  readonly own: () => Beat;
  /** Whether the mesh opens this link again after it has closed. @default true */
  readonly keepsLink?: (peer: PeerId) => boolean;
  /** Whether a few other nodes are sure to see this member's failure. @default false */
  readonly hasOwnWitnesses?: (peer: PeerId) => boolean;
  readonly prng: Prng;
  readonly rules?: DetectorRules;
  readonly nowMs: Ms;
}

/** One linked peer is probed every `probeEveryMs`, unless it was heard within that time. */
interface DetectorRules extends ProbeRules {
  readonly suspectMsMin: Ms;
  readonly suspectMsMax: Ms;
  /** With this many other accusers a suspicion lasts `suspectMsMin`, whatever the doubt. */
  readonly confirmations: number;
  /**
   * A member that was never heard is marked failed after this, times the multiplier. A large
   * cluster allows longer, because its records take several exchanges to arrive.
   */
  readonly unheardMs: Ms;
  /**
   * In a larger cluster, a node waits up to this times the square of the number of members beyond
   * ten before it probes. Others may report first, and simultaneous reports would flood the gossip.
   */
  readonly witnessMs: Ms;
  /** A peer whose link closed is probed after this delay, so that an election can go first. */
  readonly linkLostMs: Ms;
}

/** With these defaults, all nodes mark a killed node as failed within 5 s. */
export const detectorRules: DetectorRules = {
  probeEveryMs: 1000,
  answerMs: 500,
  suspectMsMin: 1500,
  suspectMsMax: 2000,
  confirmations: 2,
  unheardMs: 10_000,
  witnessMs: 0.3,
  linkLostMs: 300,
};

/** Up to this many members, every observer probes without delay. */
const witnessesUsual = 10;
const witnessMsMax: Ms = 2500;
/** How long a member's own witnesses have to report, and how much wider the others then spread. */
const deferral = { ms: 5000, spread: 8 };
/** A large cluster probes only links that have been quiet for long. They then need no ping. */
const quietRoundsMax = 4;
/** A new member has this long to finish its start and to publish its first health record. */
const startMsMax: Ms = 60_000;
/**
 * While more members than this are that new, their handshakes and records keep all members busy,
 * and a suspect has longer to answer.
 */
const joinsUsual = 10;
const rushSuspectMs: Ms = 10_000;
/** How long weak evidence of a failure must last. */
const patienceMs: Ms = 10_000;
/** Longer than the mesh's longest pause between two dials, with a handshake. */
const relinkMs: Ms = 8000;

/**
 * How long an observer of a failure waits before it probes. The wait is usually long and rarely
 * short, so a few report well before the rest, however many saw the failure (RFC 5401,
 * `RandomBackoff`).
 */
function witnessWaitMs(rules: DetectorRules, members: number, prng: Prng): Ms {
  const beyond = Math.max(0, members - witnessesUsual);
  const longestMs = Math.min(witnessMsMax, rules.witnessMs * beyond ** 2);
  const steepness = Math.log(Math.max(1, members)) + 1;
  return (longestMs / steepness) * Math.log1p(prng.range(0, 1) * Math.expm1(steepness));
}

export function createFailureDetector(options: DetectorOptions): FailureDetector {
  const { self, prng, rules = detectorRules } = options;
  const members = new Map<PeerId, Member>();
  const doubt = createLocalHealth(options.nowMs);
  const strain = createLocalHealth(options.nowMs);
  const accusations = createAccusations();
  const probes = createProbes({ prng, rules, doubt, nowMs: options.nowMs });
  let actions: DetectorAction[] = [];
  /** The number of `alive` members, kept incrementally to avoid a count per suspect. */
  let living = 0;
  let rushUntilMs = options.nowMs;
  let newUntilMs = options.nowMs;
  let wakeMs = options.nowMs + rules.probeEveryMs;

  const sinceHeardMs = (member: Member, nowMs: Ms): Ms =>
    nowMs - (member.heardMs ?? Number.NEGATIVE_INFINITY);

  const isCrowd = (): boolean => members.size > pushedMembersMax;

  function move(peer: PeerId, member: Member, to: MemberState, nowMs: Ms): void {
    const accusers = accusations.of(peer, member);
    const { state: from, why } = member;
    if (to === 'suspect') member.doubt = doubt.level();
    if (to === 'failed') member.owesRecord = true;
    // Count a return only if others saw the failure too; this node may have been cut off itself.
    if (from === 'failed' && to === 'alive' && member.agreed) noteReturn(member, nowMs);
    actions.push({ type: 'changed', peer, from, to, accusers, why, doubt: member.doubt });
    living += Number(to === 'alive') - Number(from === 'alive');
    member.state = to;
    member.sinceMs = nowMs;
  }

  function acquit(member: Member): void {
    if (member.accused && member.publishAtMs === null) actions.push({ type: 'say', above: 0 });
    member.accused = false;
    member.sparedSinceMs = null;
    member.publishAtMs = null;
  }

  /**
   * Many nodes see the same failure, so one with poor local health lets the others report first.
   */
  const witnessAtMs = (fromMs: Ms): Ms =>
    fromMs + doubt.stretch(witnessWaitMs(rules, members.size, prng));

  /** All have a link to the leader. With slow gossip, every one of them would probe and publish. */
  const isDeferred = (peer: PeerId): boolean =>
    isCrowd() && options.hasOwnWitnesses?.(peer) === true;

  const deferralMs = (peer: PeerId): Ms =>
    isDeferred(peer) ? deferral.ms + deferral.spread * witnessWaitMs(rules, members.size, prng) : 0;

  /** Without a link, a probe keeps three helpers busy. */
  function probeSoon(peer: PeerId, member: Member, fromMs: Ms): void {
    const waitMs = !member.linked && isDeferred(peer) ? deferral.ms : 0;
    probes.hurry(peer, witnessAtMs(fromMs + waitMs));
  }

  function accuse(peer: PeerId, member: Member, why: string, nowMs: Ms): void {
    if (member.state === 'left' || member.accused || nowMs < member.relinksUntilMs) return;
    if (member.linked && strain.level() > 0) {
      member.sparedSinceMs ??= nowMs;
      if (nowMs - member.sparedSinceMs < patienceMs) {
        probes.hurry(peer, nowMs + rules.probeEveryMs);
        return;
      }
    }
    member.accused = true;
    member.clearedAbove = member.beat + 1;
    member.why = why;
    member.publishAtMs = nowMs + deferralMs(peer);
  }

  /** One accuser more than the required confirmations is enough. */
  const isSettled = (peer: PeerId, member: Member): boolean =>
    accusations.of(peer, member).length > rules.confirmations;

  /** Publishes a pending accusation unless enough others have; if so, checks again later. */
  function testify(peer: PeerId, member: Member, nowMs: Ms): void {
    if (member.publishAtMs === null || nowMs < member.publishAtMs) return;
    const enough = isSettled(peer, member);
    if (!enough) actions.push({ type: 'say', above: 0 });
    member.publishAtMs = enough ? witnessAtMs(nowMs + rules.probeEveryMs) : null;
  }

  /**
   * The first of many newcomers learns of the rush from the very member that the rush keeps busy.
   * So it doubts silence on an open link, unless it has heard all members and one of them agrees.
   */
  function mayMissRush(peer: PeerId, member: Member): boolean {
    if (!member.linked || member.sinceMs >= newUntilMs) return false;
    if (accusations.of(peer, member).length === 0) return true;
    return [...members.values()].some(({ heardMs }) => heardMs === null);
  }

  function failsAtMs(peer: PeerId, member: Member): Ms {
    const hasRun = member.incarnation > 0 || accusations.showThatRan(peer);
    const untilMs = mayMissRush(peer, member) ? Math.max(rushUntilMs, newUntilMs) : rushUntilMs;
    const rushEndMs = Math.min(untilMs, member.sinceMs + rushSuspectMs);
    const endMs = Math.max(suspicionEndMs(peer, member), rushEndMs);
    return hasRun ? endMs : Math.max(endMs, member.startsUntilMs);
  }

  function suspicionEndMs(peer: PeerId, member: Member): Ms {
    const accusers = accusations.of(peer, member).length;
    if (member.heardMs === null && !member.accused && accusers === 0)
      return member.sinceMs + doubt.stretch(rules.unheardMs) * crowdFactor(members.size);
    // If there are fewer possible confirmers than the rules require, all of them are enough.
    const witnesses = living - Number(member.state === 'alive');
    const settled = accusers > 0 && accusers >= Math.min(rules.confirmations, witnesses);
    // A confirmed suspicion does not depend on this node's probes, so doubt does not stretch it.
    const usualMs = settled ? rules.suspectMsMin : doubt.stretch(rules.suspectMsMax);
    const hasLostLink = member.wasLinked && !member.linked;
    // Under strain, the refutation may be waiting in a queue.
    const strainedMs = hasLostLink ? 0 : strain.stretch(rules.suspectMsMin);
    // In a large cluster every member has several witnesses, and a restarted one publishes late.
    const isRumour = !settled && !hasLostLink && !member.accused;
    const isWeak = isCrowd() && (isRumour || member.owesRecord);
    const weakMs = isWeak ? Math.max(strain.stretch(patienceMs), doubt.stretch(patienceMs)) : 0;
    return member.sinceMs + Math.max(usualMs, strainedMs, weakMs);
  }

  /**
   * Accusations also end when their authors restart. A failed member that runs would have published
   * a record by now, so it needs one to count as alive again.
   */
  function mayBeAlive({ heardMs, newsMs, state, sinceMs }: Member, nowMs: Ms): boolean {
    if (heardMs === null) return false;
    return state !== 'failed' || newsMs >= sinceMs || nowMs - sinceMs < republishMs(members.size);
  }

  /** Updates a member's state. Others' accusations count only if this node does not hear it. */
  function weigh(peer: PeerId, member: Member, nowMs: Ms): void {
    if (member.state === 'left') return;
    member.doubt = Math.max(member.doubt, doubt.level());
    const hears =
      member.linked && sinceHeardMs(member, nowMs) < 2 * rules.probeEveryMs + rules.answerMs;
    const byOthers = !hears && accusations.of(peer, member).length > 0;
    member.agreed = byOthers || (member.agreed && member.state !== 'alive');
    const blamed = member.accused || byOthers;
    if (blamed && member.state === 'alive') {
      if (!member.accused) {
        member.why = 'others do not reach it';
        if (member.linked && !isDeferred(peer)) probes.hurry(peer, nowMs);
        else probeSoon(peer, member, nowMs);
      }
      move(peer, member, 'suspect', nowMs);
    } else if (!blamed && member.state !== 'alive' && mayBeAlive(member, nowMs)) {
      if (isCrowd() && member.state === 'suspect' && member.why !== unheard) strain.grow(2, nowMs);
      member.why = '';
      move(peer, member, 'alive', nowMs);
    } else if (member.state === 'suspect' && nowMs >= failsAtMs(peer, member))
      move(peer, member, 'failed', nowMs);
  }

  function forgiveStandstill(nowMs: Ms): void {
    const lateMs = nowMs - wakeMs;
    if (lateMs >= strainMsMin) strain.grow(Math.ceil(lateMs / lagMsMin), nowMs);
    if (lateMs < lagMsMin) return;
    doubt.stoodStill(lateMs, nowMs);
    probes.postpone(lateMs, nowMs);
    for (const member of members.values()) if (member.state === 'suspect') member.sinceMs += lateMs;
  }

  function heard(peer: PeerId, nowMs: Ms): void {
    const member = members.get(peer);
    if (member === undefined) return;
    member.heardMs = nowMs;
    member.newsMs = nowMs;
    acquit(member);
  }

  /** The member runs. A missing link that no node reopens is then no sign of a failure. */
  function noteRunning(peer: PeerId, member: Member, nowMs: Ms): void {
    member.newsMs = nowMs;
    if (member.wasLinked && !member.linked) member.wasLinked = options.keepsLink?.(peer) ?? true;
    acquit(member);
  }

  function defend(accused: readonly Accusation[], nowMs: Ms): void {
    const own = options.own();
    const against = accused.filter(
      (one) => one.peer === self && !isOlder(one, own) && isCredible(one, own),
    );
    if (against.length === 0) return;
    doubt.grow(1, nowMs);
    actions.push({ type: 'say', above: Math.max(...against.map(({ beat }) => beat)) });
  }

  function record(peer: PeerId, message: HealthMessage, nowMs: Ms, publishedMs = nowMs): void {
    const member = members.get(peer);
    if (member === undefined || !isOlder(member, message)) return;
    const restarted = message.incarnation > member.incarnation;
    const wasDoubted = member.accused || member.state !== 'alive';
    const isBack = restarted && member.incarnation > 0;
    if (isBack) noteReturn(member, nowMs);
    if (isBack && !member.linked) member.relinksUntilMs = nowMs + strain.stretch(relinkMs);
    member.incarnation = message.incarnation;
    member.beat = message.beat;
    // A record from before the failure may arrive long after it.
    if (accusations.of(peer, member).length === 0) member.owesRecord = false;
    member.newsMs = nowMs;
    member.heardMs = Math.max(member.heardMs ?? publishedMs, publishedMs);
    if (isBack || (member.accused && message.beat > member.clearedAbove))
      noteRunning(peer, member, nowMs);
    else if (restarted) acquit(member);
    accusations.replace(peer, message.accused);
    defend(message.accused, nowMs);
    if (message.leaving) {
      member.why = 'it announced that it is leaving';
      if (member.state !== 'left') move(peer, member, 'left', nowMs);
    } else if (member.state === 'left' && restarted) move(peer, member, 'suspect', nowMs);
    // The record was relayed, which does not show that this node can reach the peer.
    else if (wasDoubted && member.wasLinked && !member.linked) probeSoon(peer, member, nowMs);
  }

  function startProbes(nowMs: Ms): void {
    const probed = (member: Member): boolean => member.wasLinked && member.state !== 'left';
    const those = (chosen: (member: Member) => boolean): PeerId[] =>
      [...members].filter(([, one]) => chosen(one)).map(([peer]) => peer);
    const quietMs = rules.probeEveryMs * Math.min(quietRoundsMax, crowdFactor(members.size));
    const quiet = () => those((one) => probed(one) && sinceHeardMs(one, nowMs) >= quietMs);
    const helpers = () => those((one) => one.linked && one.state === 'alive');
    const targetOf = (peer: PeerId) => {
      const member = members.get(peer);
      if (member === undefined || member.state === 'left') return null;
      // An answer on an open link outweighs any number of accusers.
      if (isSettled(peer, member) && (!member.linked || member.accused)) return null;
      // One helper's lost link would make many accuse, faster than the member may refute them.
      if (!member.wasLinked && isCrowd()) return null;
      return { peer, evidence: member.wasLinked };
    };
    actions.push(...probes.start({ quiet, targetOf, helpers, nowMs }));
  }

  function step(nowMs: Ms): DetectorAction[] {
    forgiveStandstill(nowMs);
    doubt.fade(nowMs);
    strain.fade(nowMs);
    for (const { peer, why } of probes.overdue(nowMs)) {
      const member = members.get(peer);
      if (member !== undefined) accuse(peer, member, why, nowMs);
    }
    let nextMs = Number.POSITIVE_INFINITY;
    for (const [peer, member] of members) {
      weigh(peer, member, nowMs);
      testify(peer, member, nowMs);
      const failsMs = member.state === 'suspect' ? failsAtMs(peer, member) : nextMs;
      nextMs = Math.min(nextMs, failsMs, member.publishAtMs ?? nextMs);
    }
    startProbes(nowMs);
    wakeMs = Math.max(nowMs + 1, Math.min(probes.nextWakeMs(), nextMs));
    const out = actions;
    actions = [];
    return out;
  }

  return {
    heard,
    record,
    step,
    setMembers: (peers, nowMs, areJoining = false) => {
      const wanted = new Set(peers.filter((peer) => peer !== self));
      for (const [peer, { state }] of members)
        if (!wanted.has(peer)) {
          living -= Number(state === 'alive');
          members.delete(peer);
          accusations.forget(peer);
        }
      if (areJoining && members.size === 0) newUntilMs = nowMs + rushSuspectMs;
      const startsUntilMs = areJoining ? nowMs + startMsMax : nowMs;
      for (const peer of wanted)
        if (!members.has(peer)) members.set(peer, newcomer(nowMs, startsUntilMs));
      const ends = [...members.values()].map((member) => member.startsUntilMs);
      rushUntilMs = ends.sort((a, b) => b - a)[joinsUsual] ?? nowMs;
    },
    link: (peer, open, nowMs) => {
      const member = members.get(peer);
      if (member === undefined) return;
      member.linked = open;
      if (open) {
        member.wasLinked = true;
        member.relinksUntilMs = nowMs;
        heard(peer, nowMs);
      } else {
        // Under strain a new link may close because its handshake took too long.
        if (strain.level() === 0) member.owesRecord = false;
        probeSoon(peer, member, nowMs + rules.linkLostMs);
      }
    },
    result: (result, nowMs) => {
      const verdict = probes.result(result);
      if (result.type === 'answered') heard(result.peer, nowMs);
      const member = verdict === null ? undefined : members.get(verdict.peer);
      if (verdict === null || member === undefined) return;
      if (verdict.reached) noteRunning(verdict.peer, member, nowMs);
      else accuse(verdict.peer, member, verdict.why, nowMs);
    },
    nextWakeMs: () => wakeMs,
    view: (peer) => members.get(peer) ?? null,
    knowsLink: (peer) => members.get(peer)?.wasLinked ?? false,
    accusations: () =>
      [...members]
        .filter(([, one]) => one.accused && one.publishAtMs === null)
        .slice(-accusationsMax)
        .map(([peer, { incarnation, clearedAbove: beat }]) => ({ peer, incarnation, beat })),
    doubt: () => doubt.level(),
  };
}
