/**
 * The incidents about copies and stores, and the sentences on what an outage means for the pins.
 *
 * What they say about repairs follows the planner (replication/plan/replication.ts): the copies of
 * a silent node are replaced after the grace time, up to each pin's maximum, only on a node that
 * has none and matches the pin's rule, and not during a pause. Pins below their minimum go first.
 */
import type { Ms } from '#base/brand.ts';
import { giveUpText } from '#base/wording/copy-text.ts';
import { listOf, plural, spanOf } from '#base/words.ts';
import { namesOf, pinsHave, run, type Sentences, textOf } from './incident-text.ts';
import {
  alertOf,
  type CopyOutlook,
  type Incident,
  isDown,
  type MemberSituation,
  type Members,
  mayLead,
  type Situation,
  shortWhenAlone,
  type UnknownCopies,
} from './situation.ts';

/** Every new pin lacks copies for a moment. */
const shortMsMin: Ms = 10_000;
/** Planned restarts of kubos explain a lack of copies for this long. */
const restartShortMs: Ms = 120_000;

export function unreadableSentence({ outlook }: Situation): string | null {
  if (!outlook?.unreadable) return null;
  return `${pinsHave(outlook.unreadable)} no copy on a running node.`;
}

/** When the leader replaces the copies of these members, as a clause. */
function repairClause(situation: Situation, names: readonly string[]): string {
  const { pause, replication, repairGraceMs } = situation;
  if (pause !== null) return 'repair waits until the cluster is resumed';
  if (replication === null) return 'repair waits for a leader';
  const waitsMs = situation.members
    .filter((member) => names.includes(member.name) && mayLead(member) && !member.draining)
    .map(({ name }) => replication.unknown?.find(({ node }) => node === name))
    .map((unknown) => (unknown?.overdue ? 0 : Math.max(1, repairGraceMs - (unknown?.forMs ?? 0))));
  const waitMs = Math.max(0, ...waitsMs);
  if (waitMs === 0) return 'repair proceeds as bandwidth and free space allow';
  return `repair starts within ${spanOf(waitMs, Math.ceil)}`;
}

const withinRules = ({ bound }: CopyOutlook): string => (bound > 0 ? ' within the rule' : '');

const fewer = 'fewer copies than before';

export function copySentences(situation: Situation, down: Members): Sentences {
  const { outlook, replication } = situation;
  if (outlook === null || outlook.affected === 0) return [];
  const { affected, unreadable, repairable, stuck, refillable, copies } = outlook;
  const short = repairable + stuck;
  const repair = repairClause(situation, namesOf(down));
  if (short + unreadable === 0) {
    // An allocated copy may be incomplete. Only the leader's count rules that out.
    const isSure = replication !== null && replication.underReplicated <= outlook.tooFewNodes;
    const assurance = isSure ? ', but none is below its minimum' : '';
    const which = refillable < affected ? `for ${refillable} of them, ` : '';
    const refill = refillable > 0 ? `; ${which}${repair}` : '';
    return [`${pinsHave(affected)} ${fewer}${assurance}${refill}.`];
  }
  const lack = copies ? `${copies.left} of ${plural(copies.min, 'copy', 'copies')}` : null;
  const noNode = `too few other nodes can take a copy${withinRules(outlook)}`;
  const mixed = `${repair}, but for ${stuck} of them ${noNode}`;
  const next = stuck === 0 ? repair : repairable === 0 ? noNode : mixed;
  const others = `${plural(refillable, 'other pin has', 'other pins have')} ${fewer}`;
  const afterwards = `, and ${refillable === 1 ? 'is' : 'are'} refilled after those`;
  return [
    unreadableSentence(situation),
    short > 0 && `${pinsHave(short)} ${lack ?? 'fewer copies than the minimum'}; ${next}.`,
    refillable > 0 && `${others}${repairable > 0 ? afterwards : `; ${repair}`}.`,
  ];
}

/** The pins that members' outages put below their minimum, by their allocations. */
export const lackingOf = (outlook: CopyOutlook | null): number =>
  outlook ? outlook.unreadable + outlook.repairable + outlook.stuck : 0;

/** The status also shows the leader's count, which goes by verified copies and may lag. */
export function otherCountSentence({ outlook, replication }: Situation): string | null {
  const lacking = lackingOf(outlook);
  if (replication === null || lacking === 0 || lacking === replication.underReplicated) return null;
  return (
    'These numbers go by where copies are allocated. By verified copies, the leader counts ' +
    `${plural(replication.underReplicated, 'pin')} as under-replicated in all.`
  );
}

/** The leader may know of a stopped kubo this much earlier than the member's record says why. */
const recordLagMs: Ms = 5000;

const restartsKubo = ({ record }: Pick<MemberSituation, 'record'>): boolean =>
  record?.reasons.some((one) => one.component === 'ipfs' && one.code === 'daemon-restarting') ??
  false;

/** Whether these copies are unknown only because their kubo is restarted as planned. */
function isPlanned(
  { members }: Situation,
  { node, cause, forMs, overdue }: UnknownCopies,
): boolean {
  const record = members.find(({ name }) => name === node)?.record;
  if (!record || overdue || cause !== 'store-down') return false;
  const kubo = record.daemons.find(({ type }) => type === 'ipfs');
  const seemsWell = kubo?.mode === 'managed' && ['running', 'starting'].includes(kubo.state);
  if (seemsWell && forMs < recordLagMs) return true;
  return restartsKubo({ record });
}

/** These causes are incidents at once. The others are normal until the grace time has passed. */
const storeTroubles = new Map([
  ['store-down', 'its content store is down'],
  ['rehashing', 'it found damage and checks them all'],
]);

export function copiesUnknown(situation: Situation): Incident[] {
  const running = namesOf(situation.members.filter((member) => !isDown(member)));
  return (situation.replication?.unknown ?? [])
    .filter(({ node }) => running.includes(node))
    .filter(({ cause, overdue }) => overdue || storeTroubles.has(cause))
    .filter((copies) => !isPlanned(situation, copies))
    .map(({ node, cause, forMs }) => {
      const why = storeTroubles.get(cause) ?? 'it does not confirm them to the leader';
      const text =
        `The copies on ${node} have not counted for ${spanOf(forMs)}: ${why}. Where another ` +
        `node can take them, ${repairClause(situation, [node])}. Run ${run(`health ${node}`)}.`;
      return { code: 'copies-unknown', severity: 'warning', nodes: [node], forMs, text };
    });
}

export function storesFull({ members, fullStores }: Situation): Incident[] {
  const stores = members.filter((one) => mayLead(one) && !isDown(one) && !one.draining);
  const full = stores.filter(({ name }) => fullStores.includes(name));
  if (full.length === 0) return [];
  const isAll = full.length === stores.length;
  const text = textOf([
    `${listOf(namesOf(full))} ${full.length === 1 ? 'has' : 'have'} no room for more content.`,
    isAll ? 'No node can take an add or a repair.' : 'New copies go to the other nodes.',
    'The names stored there give up their day of undo.',
    `Free space, raise content.storeBytesMax or add a machine. Run ${run('usage')}.`,
  ]);
  const severity = isAll ? 'critical' : 'warning';
  return [{ code: 'store-full', severity, nodes: namesOf(full), forMs: null, text }];
}

/** Adding any other machine does not help a pin whose rule names nodes. */
function absentAdvice(outlook: CopyOutlook | null): string | null {
  const nodes = outlook?.absentNodes ?? [];
  if (nodes.length === 0) return null;
  const isOne = nodes.length === 1;
  return (
    `Rules name ${listOf(nodes)}, which the cluster does not have: join ` +
    `${isOne ? 'a machine under that name' : 'machines under those names'}, or change the ` +
    `rule with ${run('pin add CID --on NODE')} or --anywhere.`
  );
}

/** The pins below their minimum that no member's outage accounts for. */
export function pinsShort(situation: Situation): Incident[] {
  const { replication, outlook } = situation;
  if (replication === null || outlook === null) return [];
  const isAlone = situation.members.length === 1;
  const absent = outlook.bound > 0 ? absentAdvice(outlook) : null;
  // A lone node is enough, but not for a rule that names other nodes, as after a restore.
  const elsewhere = absent === null ? 0 : outlook.bound;
  const tooFewNodes = isAlone ? elsewhere : outlook.tooFewNodes;
  const { withoutCopy = 0 } = replication;
  const total = isAlone
    ? Math.max(shortWhenAlone(replication), elsewhere)
    : replication.underReplicated;
  const count = total - lackingOf(outlook);
  const forMs = alertOf(situation, 'under-replicated', null)?.forMs ?? null;
  const { enabled = false, threshold } = situation.shortRule ?? {};
  // An alert that is due but missing opens in the next round.
  const isNew = forMs === null ? enabled && total > (threshold ?? 0) : forMs < shortMsMin;
  if (count <= (replication.arriving ?? 0) || (isNew && tooFewNodes === 0)) return [];
  const isRestart =
    situation.members.some(restartsKubo) ||
    replication.unknown?.some((one) => isPlanned(situation, one));
  if (isRestart && withoutCopy === 0 && (forMs ?? 0) < restartShortMs) return [];
  const isCopying = replication.fetching > 0 && tooFewNodes === 0 && withoutCopy === 0;
  const which = tooFewNodes >= count ? '' : ` for ${tooFewNodes} of them`;
  const advice =
    absent !== null && outlook.bound >= tooFewNodes
      ? ''
      : `: add a machine, ${outlook.bound > 0 ? 'change the rule, ' : ''}or lower the minimum`;
  const text = textOf([
    `${pinsHave(count)} fewer copies than the minimum.`,
    count < total && `With those on members that are down, ${total} are under-replicated.`,
    withoutCopy > 0 &&
      `${pinsHave(withoutCopy)} no complete copy on a running node. Unless fetching succeeds, ` +
        'bring back a machine that has the content, restore it from a backup, or add it again. ' +
        `Otherwise ${giveUpText}.`,
    tooFewNodes > 0 && `Too few nodes can take a copy${withinRules(outlook)}${which}${advice}.`,
    absent !== null && absent,
    isCopying && 'Copies are being fetched.',
    `Run ${run('pin ls --state under-replicated')} to see which.`,
  ]);
  const severity = withoutCopy > 0 ? 'critical' : 'warning';
  return [{ code: 'under-replicated', severity, nodes: [], forMs, text }];
}

export function rulesUnmet({ replication, outlook }: Situation): Incident[] {
  if (!replication?.outsideRule) return [];
  const advice = absentAdvice(outlook) ?? 'Tag or add a machine, or change the rule.';
  const text =
    `${pinsHave(replication.outsideRule)} a copy outside the rule, because too few nodes match ` +
    `it. ${advice} Run ${run('pin ls --state outside-rule')} to see which.`;
  return [{ code: 'outside-rule', severity: 'warning', nodes: [], forMs: null, text }];
}
