/**
 * Turns what one node knows of the cluster into incidents: what is wrong, since when, what is at
 * risk and what to do. `/status` carries them, and every command and page shows that text as it is.
 *
 * What they say about repairs follows the planner (replication/plan/replication.ts): the copies of
 * a silent node are replaced after the grace time, up to each pin's maximum, only on a node that
 * has none and matches the pin's rule, and not during a pause. Pins below their minimum go first.
 */

import type { Ms } from '../../base/brand.ts';
import { listOf, plural, spanOf } from '../../base/words.ts';
import { type Severity, severities } from '../../wire/alert-rules.ts';
import type { Answer } from '../../wire/answers/answer.ts';
import { knownHomeFile, repositoryDamaged, repositoryLost } from '../../wire/daemon-repository.ts';
import { supports } from '../../wire/features.ts';
import type { HealthGossip } from '../../wire/health-record.ts';
import type { TargetCondition } from '../../wire/monitoring-rows.ts';
import type { Removal } from '../../wire/removal-message.ts';
import { renewalAdvice } from '../../wording/chain-text.ts';
import { giveUpText } from '../../wording/copy-text.ts';
import { daemonStateText, daemonTitle } from '../../wording/daemon-text.ts';
import { alertText } from '../../wording/event-text.ts';
import { capitalized } from '../../wording/phrases.ts';
import { backupIncidents } from './backup-incidents.ts';
import { chainIncidents, isInDispute, upgradeCode } from './chain-incidents.ts';
import { type Clocks, clockIncidents, isShutOutByExpiry } from './clock-incidents.ts';
import { failingDaemons } from './conditions.ts';
import { workRemedies } from './daemon-work.ts';
import { type Exposure, fleetIncidents, ownRemoval } from './fleet-incidents.ts';
import { writesRefused } from './name-writes.ts';
import { type VoterSituation, voterIncidents } from './voter-incidents.ts';

export type Incident = Answer<'Incident'>;

export interface MemberSituation
  extends Pick<
    Answer<'Member'>,
    'name' | 'role' | 'version' | 'state' | 'lastSeenMs' | 'draining' | 'alarms'
  > {
  readonly isVoter: boolean;
  /** The member takes part in decisions now, if it is a voter. */
  readonly canVote: boolean;
  /** null unless the record is current. */
  readonly record: Pick<
    HealthGossip,
    'daemons' | 'figures' | 'grade' | 'reasons' | 'chain' | 'networkKeys'
  > | null;
}

/** Numbers of pins, by their allocations. */
export interface CopyOutlook {
  /** Pins with a copy on a member that is down. The next four are disjoint parts of these. */
  readonly affected: number;
  /** No running member is allocated a copy. */
  readonly unreadable: number;
  /** Below the minimum, and enough other members can take copies. */
  readonly repairable: number;
  /** Below the minimum, and too few other members can take copies. */
  readonly stuck: number;
  /** Not below the minimum, and another member can take a copy. */
  readonly refillable: number;
  /** What is left of the repairable and stuck pins, if it is the same for all. */
  readonly copies: { readonly left: number; readonly min: number } | null;
  /** Pins that are not affected, and ask for more copies than there are members to take them. */
  readonly tooFewNodes: number;
  /** The pins of `stuck` and `tooFewNodes` that have a rule. */
  readonly bound: number;
  /** The nodes that rules name although they are no members, as after a restore. */
  readonly absentNodes: readonly string[];
}

export interface Situation extends VoterSituation {
  readonly self: string;
  readonly degradedReason: string | null;
  readonly quorum: number;
  readonly members: readonly MemberSituation[];
  /** The alert rule that times a lack of copies. */
  readonly shortRule?: {
    readonly enabled: boolean;
    readonly threshold?: number | null | undefined;
  };
  readonly clocks?: Clocks;
  readonly removal?: Removal | null;
  readonly exposure?: Exposure | null;
  readonly backupTargets?: readonly TargetCondition[];
  /** The members whose stores count as full; see full-stores.ts. */
  readonly fullStores: readonly string[];
  /** Members in another epoch. */
  readonly strays: readonly string[];
  readonly pause: { readonly by: string; readonly reason: string; readonly forMs: Ms } | null;
  readonly repairGraceMs: Ms;
  /** The leader's counts; null while no leader reports. */
  readonly replication: {
    readonly underReplicated: number;
    readonly arriving?: number | undefined;
    readonly withoutCopy?: number | undefined;
    readonly outsideRule?: number | undefined;
    readonly stranded?: readonly { name: string; cid: string; node: string }[] | undefined;
    readonly detached?: readonly { name: string; cid: string; node: string }[] | undefined;
    readonly fetching: number;
    readonly unknown?: readonly UnknownCopies[];
  } | null;
  /** null if the catalog did not answer. */
  readonly outlook: CopyOutlook | null;
  /** The names whose old versions are long overdue for their release. */
  readonly namesHeldBack?: readonly string[];
  /** Pending and firing alerts. */
  readonly alerts: readonly OpenAlert[];
}

interface UnknownCopies {
  readonly node: string;
  readonly cause: string;
  readonly forMs: Ms;
  readonly overdue: boolean;
}

interface OpenAlert extends Pick<Answer<'Alert'>, 'rule' | 'node' | 'severity' | 'detail'> {
  readonly forMs: Ms;
  /** The alert fires and is not silenced. */
  readonly notifies: boolean;
}

type Members = readonly MemberSituation[];
type Sentences = readonly (string | false | null)[];

const incidentsMax = 20;
/** Every new pin lacks copies for a moment. */
const shortMsMin: Ms = 10_000;
/** Planned restarts of kubos explain a lack of copies for this long. */
const restartShortMs: Ms = 120_000;

export const isDown = ({ state }: Pick<MemberSituation, 'state'>): boolean =>
  state === 'failed' || state === 'left';

const namesOf = (members: readonly { readonly name: string }[]): string[] =>
  members.map(({ name }) => name);
const run = (command: string): string => `\`bellwether ${command}\``;
const pinsHave = (count: number): string => plural(count, 'pin has', 'pins have');
const textOf = (sentences: Sentences): string => sentences.filter(Boolean).join(' ');
const mayLead = ({ role }: MemberSituation): boolean => role === 'master' || role === 'worker';

const alertOf = ({ alerts }: Situation, rule: string, node: string | null): OpenAlert | null =>
  alerts.find((alert) => alert.rule === rule && alert.node === node) ?? null;

/** Names a member that takes the operator's commands, unless this one does. */
function whereToRun({ self, members }: Situation): string {
  const able = members.filter((member) => member.state === 'alive' && mayLead(member));
  if (able.some(({ name }) => name === self)) return '';
  return ` on ${able[0]?.name ?? 'a master or worker'}`;
}

/** The shortest or the longest of their silences; null if one was never heard. */
const silentMsOf = (members: Members, pick: (...spans: Ms[]) => Ms): Ms | null =>
  members.some(({ lastSeenMs }) => lastSeenMs === null)
    ? null
    : pick(...members.map(({ lastSeenMs }) => lastSeenMs ?? 0));

/** Members share a sentence only if the same words are true of each. */
function downSentences(down: Members, self: string): string {
  const groups = Map.groupBy(down, ({ state, lastSeenMs }) =>
    lastSeenMs === null
      ? `not answered since ${self} started`
      : `been ${state === 'left' ? 'stopped' : 'down'} for ${spanOf(lastSeenMs)}`,
  );
  return textOf(
    [...groups].map(
      ([words, group]) =>
        `${listOf(namesOf(group))} ${group.length === 1 ? 'has' : 'have'} ${words}.`,
    ),
  );
}

function unreadableSentence({ outlook }: Situation): string | null {
  if (!outlook?.unreadable) return null;
  return `${pinsHave(outlook.unreadable)} no copy on a running node.`;
}

function noQuorum(situation: Situation): Incident {
  const { self, members, quorum } = situation;
  const voters = members.filter(({ isVoter }) => isVoter);
  const silent = voters.filter(({ state }) => state !== 'alive');
  const mute = voters.filter(({ state, canVote }) => state === 'alive' && !canVote);
  const voting = voters.length - silent.length - mute.length;
  const they = silent.length === 1 ? 'it is' : 'they are';
  const text = textOf([
    `There is no quorum: ${self} counts ${voting} of ${plural(voters.length, 'voter')}`,
    `and needs ${quorum}, so nothing can be changed or repaired.`,
    silent.length > 0 && downSentences(silent, self),
    unreadableSentence(situation),
    mute.length > 0 && `${listOf(namesOf(mute))} cannot vote; ${run('health NAME')} says why.`,
    silent.length > 0 &&
      `Start ${listOf(namesOf(silent))}, or check the network. ` +
        `Only if ${they} gone for good, run ` +
        `${run('recover --force-new-epoch')}${whereToRun(situation)}.`,
  ]);
  const nodes = namesOf([...silent, ...mute]);
  const forMs = silent.length > 0 ? silentMsOf(silent, Math.min) : null;
  return { code: 'no-quorum', severity: 'critical', nodes, forMs, text };
}

const recovery = (section: string): string => `"${section}" in docs/recovery.md`;

const alarmTexts = new Map([
  [
    'corrupt',
    (name: string): string =>
      `The log of ${name} contradicts the leader's. Stop its agent and save its data folder, ` +
      `then follow ${recovery('A node is corrupt')}.`,
  ],
  [
    'identity-clash',
    (name: string): string =>
      `Two machines run with the key of ${name}. Stop the copy, then follow ` +
      `${recovery('Two machines run with one key')}.`,
  ],
]);

const degradedTexts = new Map([
  ...alarmTexts,
  ['no-leader', (): string => 'An election is running, and changes wait for it.'],
  [
    'leader-unheard',
    (self: string): string =>
      `${self} does not hear the leader, so what it shows may be old. ` +
      `Run ${run('doctor')} to check its links.`,
  ],
  [
    'store-failed',
    (self: string): string =>
      `${self} cannot write to its data folder, so it takes no changes. Free 80 MiB on its disk ` +
      'or repair it, and the agent restarts itself.',
  ],
  [
    'version',
    (self: string): string =>
      `The release on ${self} is too old for the cluster's log, so it takes no changes. ` +
      'Install the release of the other members, and restart its agent.',
  ],
  [
    'not-joined',
    (self: string): string =>
      `${self} is not a member. A new node waits until a member answers. One that was revoked ` +
      `or forgotten must follow ${recovery('Rejoin with a new key')}.`,
  ],
]);

/** The members that run, but whose clocks keep them from working with this node. */
const refusedByClock = ({ clocks }: Situation): string[] =>
  namesOf(clocks?.others.filter(({ isRefused }) => isRefused) ?? []);

const leaderless = ['no-quorum', 'no-leader', 'leader-unheard'];

function degraded(situation: Situation): Incident[] {
  const { degradedReason: code, self } = situation;
  if (code === null) return [];
  // Neither an election nor a new epoch helps a node whose own clock or certificate shuts it out.
  const isShutOut = situation.clocks?.majorityAheadMs && refusedByClock(situation).length > 0;
  if ((isShutOut || isShutOutByExpiry(situation.clocks)) && leaderless.includes(code)) return [];
  if (code === 'no-quorum') return [noQuorum(situation)];
  const text =
    degradedTexts.get(code)?.(self) ?? `${self} cannot tell its state. Its log says why.`;
  const forMs = alertOf(situation, 'no-leader', self)?.forMs ?? null;
  const unreached = situation.cuts?.flatMap((cut) =>
    cut.includes(self) ? cut.filter((name) => name !== self) : [],
  );
  if (code === 'no-leader' && unreached?.length) {
    const cutOff =
      `${self} knows no leader, and has no link to ${listOf(unreached)}. ` +
      'The others may have a leader: send changes to another node.';
    return [{ code, severity: 'critical', nodes: [self], forMs, text: cutOff }];
  }
  if (code === 'no-leader') return [{ code, severity: 'warning', nodes: [], forMs, text }];
  return [{ code, severity: 'critical', nodes: [self], forMs, text }];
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

function copySentences(situation: Situation, down: Members): Sentences {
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
const lackingOf = (outlook: CopyOutlook | null): number =>
  outlook ? outlook.unreadable + outlook.repairable + outlook.stuck : 0;

/** The status also shows the leader's count, which goes by verified copies and may lag. */
function otherCountSentence({ outlook, replication }: Situation): string | null {
  const lacking = lackingOf(outlook);
  if (replication === null || lacking === 0 || lacking === replication.underReplicated) return null;
  return (
    'These numbers go by where copies are allocated. By verified copies, the leader counts ' +
    `${plural(replication.underReplicated, 'pin')} as under-replicated in all.`
  );
}

/** `forget` needs a leader, and is refused for the last master. It would give up the last copy. */
function downRemedy(situation: Situation, down: Members): string {
  const { members, outlook, degradedReason } = situation;
  const start = `Start ${listOf(namesOf(down))}`;
  const hasMaster = members.some(({ role, state }) => role === 'master' && state === 'alive');
  if (!hasMaster && down.some(({ role }) => role === 'master'))
    return `${start}: without a master, no machine can join and no certificate is renewed.`;
  if (outlook?.unreadable || degradedReason !== null) return `${start}.`;
  const [first] = down;
  const forget = run(`forget ${down.length === 1 ? first?.name : 'NAME'}`);
  const who = down.length === 1 ? 'it' : 'one';
  return `${start}, or if ${who} is gone for good, run ${forget}${whereToRun(situation)}.`;
}

function membersDown(situation: Situation): Incident[] {
  const { self, outlook, degradedReason, failureTolerance, strays } = situation;
  const isLost = degradedReason === 'no-quorum';
  // A link that large packets block makes a running member look failed now and then.
  const blocked = (situation.narrowLinks ?? []).flat();
  const running = [...strays, ...refusedByClock(situation), ...blocked];
  const down = situation.members.filter(
    (member) => isDown(member) && !(isLost && member.isVoter) && !running.includes(member.name),
  );
  if (down.length === 0 || isShutOutByExpiry(situation.clocks)) return [];
  const base = { code: 'member-down', nodes: namesOf(down), forMs: silentMsOf(down, Math.max) };
  const since = downSentences(down, self);
  if (isLost) return [{ ...base, severity: 'warning', text: since }];
  const isLastVoter = failureTolerance === 0 && down.some(({ isVoter }) => isVoter);
  const isPlanned = lackingOf(outlook) === 0 && down.every(({ draining }) => draining);
  const text = textOf([
    since,
    isPlanned && `${down.length === 1 ? 'It was' : 'They were'} drained.`,
    ...copySentences(situation, down),
    isLastVoter && 'If one more voter fails, there may be no leader.',
    downRemedy(situation, down),
    otherCountSentence(situation),
  ]);
  return [{ ...base, severity: isPlanned ? 'info' : 'critical', text }];
}

/** Each try of a daemon that keeps crashing is a start. Its alert lasts through those. */
function daemonsOf(situation: Situation, member: MemberSituation): HealthGossip['daemons'] {
  const { detail = '' } = alertOf(situation, 'daemon-down', member.name) ?? {};
  return (member.record?.daemons ?? []).map((daemon) => {
    const looping = `${daemonTitle(daemon.type)} ${daemonStateText('crash-loop')}`;
    const isRetry = daemon.state === 'starting' && detail.includes(looping);
    return isRetry ? { ...daemon, state: 'crash-loop' } : daemon;
  });
}

/** A command for a member's daemon. It is relayed if both nodes' roles and releases allow that. */
function daemonCommand(situation: Situation, member: MemberSituation, command: string): string {
  const { self, members } = situation;
  if (member.name === self) return run(command);
  const isLeecher = members.some(({ name, role }) => name === self && role === 'leecher');
  const relays = member.version === null || supports(member.version, 'daemon-relay');
  if (isLeecher || !relays) return `${run(command)} on ${member.name}`;
  return run(`${command} --node ${member.name}`);
}

const startCommand = (situation: Situation, member: MemberSituation, type: string): string =>
  daemonCommand(situation, member, `daemon start ${type} --force`);

/** `detail` is that of the daemon's health reason. Its first sentence names the folder. */
function repositoryText(
  situation: Situation,
  member: MemberSituation,
  { type, detail }: { type: string; detail: string },
): string {
  const start = startCommand(situation, member, type);
  return (
    `${daemonTitle(type)} on ${member.name} is not started: ${detail.split('. ')[0]}. Mount its ` +
    `disk, and run ${start}. To go on without it, first delete daemons/${type}/${knownHomeFile} ` +
    'in the data folder.'
  );
}

function daemonsDown(situation: Situation): Incident[] {
  return situation.members.flatMap((member) =>
    failingDaemons(daemonsOf(situation, member)).map(({ type, state, mode }): Incident => {
      const { name } = member;
      const forMs = alertOf(situation, 'daemon-down', name)?.forMs ?? null;
      const base = { severity: 'critical' as const, nodes: [name], forMs };
      const { detail = '' } =
        member.record?.reasons.find(({ component }) => component === type) ?? {};
      if (detail.startsWith(repositoryLost)) {
        const text = repositoryText(situation, member, { type, detail });
        return { code: 'repository-lost', ...base, text };
      }
      const command = `daemon ${mode === 'managed' ? 'logs' : 'status'} ${type}`;
      const text = textOf([
        `${daemonTitle(type)} on ${name} ${daemonStateText(state)}.`,
        forMs !== null && `It has been down for ${spanOf(forMs)}.`,
        detail.startsWith(repositoryDamaged)
          ? `${capitalized(detail)}. Then run ${startCommand(situation, member, type)}.`
          : `Run ${daemonCommand(situation, member, command)} to see why.`,
      ]);
      return { code: 'daemon-down', ...base, text };
    }),
  );
}

/** The remedies for a daemon that runs but does not do its job, the most telling reason first. */
const daemonRemedies = new Map([
  [
    'daemon-unwritable',
    'Free space on its disk, or repair it. It then needs a restart, which the agent does only ' +
      'for a daemon that it manages and may heal.',
  ],
  [
    'daemon-cut-off',
    'Open that port between the machines, and check that they use the same key or secret.',
  ],
  ['daemon-pinset-behind', 'Check its disk, its log and which peers it trusts.'],
  ...workRemedies,
  ['daemon-problem-lasts', null],
]);

function daemonsImpaired(situation: Situation): Incident[] {
  return situation.members.flatMap((member) =>
    (member.record?.daemons ?? []).flatMap(({ type }): Incident[] => {
      for (const [code, remedy] of daemonRemedies) {
        const reason = member.record?.reasons.find(
          (one) => one.component === type && one.code === code,
        );
        if (reason === undefined) continue;
        const text = textOf([
          `${daemonTitle(type)} on ${member.name}: ${reason.detail}.`,
          remedy,
          `Run ${daemonCommand(situation, member, `daemon status ${type}`)}.`,
        ]);
        const severity = code === 'daemon-unwritable' ? 'critical' : 'warning';
        return [{ code, severity, nodes: [member.name], forMs: null, text }];
      }
      return [];
    }),
  );
}

const chainsAstray = (situation: Situation): Incident[] =>
  chainIncidents(
    situation.members.flatMap((member) => {
      const command = (words: string): string => daemonCommand(situation, member, words);
      return member.record?.chain ? { ...member.record.chain, name: member.name, command } : [];
    }),
  );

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

function copiesUnknown(situation: Situation): Incident[] {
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

function storesFull({ members, fullStores }: Situation): Incident[] {
  const stores = members.filter((one) => mayLead(one) && !isDown(one) && !one.draining);
  const full = stores.filter(({ name }) => fullStores.includes(name));
  if (full.length === 0) return [];
  const isAll = full.length === stores.length;
  const text = textOf([
    `${listOf(namesOf(full))} ${full.length === 1 ? 'has' : 'have'} no room for more content.`,
    isAll ? 'No node can take an add or a repair.' : 'New copies go to the other nodes.',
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
function pinsShort(situation: Situation): Incident[] {
  const { replication, outlook } = situation;
  if (replication === null || outlook === null) return [];
  const { tooFewNodes } = outlook;
  const { withoutCopy = 0 } = replication;
  const total = replication.underReplicated;
  const count = total - lackingOf(outlook);
  const forMs = alertOf(situation, 'under-replicated', null)?.forMs ?? null;
  const { enabled = false, threshold } = situation.shortRule ?? {};
  // An alert that is due but missing opens in the next round.
  const isNew = forMs === null ? enabled && total > (threshold ?? 0) : forMs < shortMsMin;
  if (count <= (replication.arriving ?? 0) || (isNew && tooFewNodes === 0)) return [];
  const isRestart =
    situation.members.some(restartsKubo) ||
    replication.unknown?.some((one) => isPlanned(situation, one));
  if (isRestart && (forMs ?? 0) < restartShortMs) return [];
  const isCopying = replication.fetching > 0 && tooFewNodes === 0 && withoutCopy === 0;
  const which = tooFewNodes >= count ? '' : ` for ${tooFewNodes} of them`;
  const absent = outlook.bound > 0 ? absentAdvice(outlook) : null;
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

function rulesUnmet({ replication, outlook }: Situation): Incident[] {
  if (!replication?.outsideRule) return [];
  const advice = absentAdvice(outlook) ?? 'Tag or add a machine, or change the rule.';
  const text =
    `${pinsHave(replication.outsideRule)} a copy outside the rule, because too few nodes match ` +
    `it. ${advice} Run ${run('pin ls --state outside-rule')} to see which.`;
  return [{ code: 'outside-rule', severity: 'warning', nodes: [], forMs: null, text }];
}

function namesStranded({ replication }: Situation): Incident[] {
  const [first, ...others] = replication?.stranded ?? [];
  if (first === undefined) return [];
  const { name, cid, node } = first;
  const more = others.length === 0 ? '' : `, nor that of ${plural(others.length, 'other name')}`;
  const text = textOf([
    `No running node has the current version of ${name}${more}.`,
    `The newest one that is left is ${cid}, on ${node}.`,
    `Start its other holders, or give up the later writes with ${run(`name rollback ${name}`)}.`,
  ]);
  return [{ code: 'name-unavailable', severity: 'critical', nodes: [], forMs: null, text }];
}

function statesDetached({ replication }: Situation): Incident[] {
  const [first, ...others] = replication?.detached ?? [];
  if (first === undefined) return [];
  const { name, cid, node } = first;
  const text = textOf([
    `${node} has ${cid}, which is all that is left of some edits of a name ${name}.`,
    'It is pinned, but the name has moved since, or the state may be that of a removed name.',
    `Check its files, and see whether ${run(`name history ${name}`)} offers it for a rollback.`,
    `Discard it with ${run(`pin rm ${cid}`)}.`,
    ...(others.length === 0
      ? []
      : [`The same is true of ${plural(others.length, 'other state')}.`]),
  ]);
  return [{ code: 'state-detached', severity: 'warning', nodes: [], forMs: null, text }];
}

function versionsHeldBack({ namesHeldBack = [], pause }: Situation): Incident[] {
  const [first, ...others] = namesHeldBack;
  if (first === undefined) return [];
  const more = others.length === 0 ? '' : ` and ${plural(others.length, 'other name')}`;
  const text = textOf([
    `The old versions of ${first}${more} are not being released.`,
    'They keep their space, and a name with too many refuses writes.',
    pause === null
      ? `They go once the current version has its copies: run ${run(`pin status @${first}`)}.`
      : 'They go once the cluster is resumed.',
  ]);
  return [{ code: 'versions-held-back', severity: 'warning', nodes: [], forMs: null, text }];
}

function memberAlarms({ members, strays, self, degradedReason }: Situation): Incident[] {
  const critical = (code: string, name: string, text: string): Incident => {
    return { code, severity: 'critical', nodes: [name], forMs: null, text };
  };
  const alarms = members.flatMap(({ name, alarms: codes }) =>
    [...alarmTexts]
      .filter(([code]) => codes.includes(code) && !(name === self && code === degradedReason))
      .map(([code, text]) => critical(code, name, text(name))),
  );
  const strayText = (name: string): string =>
    `${name} and ${self} are in different epochs and ignore each other. The one in the old epoch ` +
    `must rejoin: see ${recovery('A majority of the voters is gone for good')}.`;
  return [...alarms, ...strays.map((name) => critical('stray', name, strayText(name)))];
}

/** Incidents report these from the state itself, without waiting for the alert to fire. */
const rulesCovered = ['no-leader', 'member-failed', 'under-replicated', 'daemon-down'];

function adviceOn({ rule, node }: OpenAlert, situation: Situation): string {
  const member = situation.members.find(({ name }) => name === node);
  if (rule === 'disk' && member?.record?.figures?.lotus_disk_percent !== undefined) {
    if (isInDispute(situation.members.flatMap(({ record }) => record?.chain ?? [])))
      return "Make room, but keep Lotus's chain store while the members' chains differ.";
    const renew = daemonCommand(situation, member, 'daemon renew lotus');
    return `If Lotus's chain store fills it, run ${renew} in time, ${renewalAdvice}.`;
  }
  if (rule === 'storage-damage' && member?.record?.figures?.damage_repairs !== undefined)
    return `Check the disk of ${node}. Run ${run('status')} there to see what was damaged.`;
  if (rule === 'backup-stale')
    return `Check the nightly job, or run ${run('backup --to TARGET')} to see why it fails.`;
  return `Run ${run(node === null ? 'members' : `health ${node}`)}.`;
}

function otherAlerts(situation: Situation, told: readonly Incident[]): Incident[] {
  const down = namesOf(situation.members.filter(isDown));
  const isVoterLacking =
    down.length + voterIncidents(situation).length > 0 || refusedByClock(situation).length > 0;
  const chains = chainsAstray(situation).filter(({ code }) => code !== upgradeCode);
  const isTold = ({ rule, node }: OpenAlert): boolean =>
    rulesCovered.includes(rule) ||
    (rule === 'no-failure-tolerance' && isVoterLacking) ||
    (rule === 'storage-damage' && told.some(({ nodes }) => nodes.includes(node ?? ''))) ||
    (rule === 'lotus-behind' && chains.some(({ nodes }) => nodes.includes(node ?? ''))) ||
    // The last figures of a member that is down are not current.
    down.includes(node ?? '');
  return situation.alerts
    .filter((alert) => alert.notifies && !isTold(alert))
    .map((alert) => {
      const { rule, severity, node, forMs } = alert;
      const text = textOf([
        `${alertText(alert)} (for ${spanOf(forMs)}).`,
        adviceOn(alert, situation),
      ]);
      return { code: rule, severity, nodes: node === null ? [] : [node], forMs, text };
    });
}

const linkAdvice =
  'A silent connection is closed and dialled again. If this lasts or returns, check the ' +
  'firewall or NAT between them.';

/** The reasons of a health score that are incidents of their own, with what follows from each. */
const reasonTexts = new Map<string, { severity: Severity; advice: string }>([
  ['content-link-silent', { severity: 'warning', advice: linkAdvice }],
  ['mesh-link-silent', { severity: 'warning', advice: linkAdvice }],
  [
    'content-failed',
    {
      severity: 'critical',
      advice:
        'Its content store does not run, and is started again. If this lasts and a file is ' +
        "the cause, give the agent's user access to it, or repair the disk.",
    },
  ],
  [
    'content-unwritable',
    {
      severity: 'critical',
      advice:
        'Its content store fails every write, so it takes no adds or copies. Check that its disk ' +
        "is mounted for writing and has inodes and quota, and that the agent's user may write.",
    },
  ],
  [
    'block-damaged',
    {
      severity: 'warning',
      advice:
        'The block is fetched again from any node that has it. If this lasts, repair the disk or ' +
        `its permissions, and add the content again; ${run('pin ls --state under-replicated')} ` +
        `shows which, and ${run('pin verify CID')} lists its damaged paths.`,
    },
  ],
  [
    'file-unusable',
    {
      severity: 'warning',
      advice: `Repair or replace the file as ${recovery('A stored file is damaged')} says.`,
    },
  ],
  [
    'handshakes-fail',
    {
      severity: 'critical',
      advice: 'If its network.key differs from that of the other members, copy theirs and restart.',
    },
  ],
  [
    'leader-rarely-acts',
    {
      severity: 'warning',
      advice:
        'Its heartbeats are answered too late, so copies are placed and repaired slowly. Relieve ' +
        'its uplink and its CPU, set timing.preset to wan on all nodes, or run ' +
        `${run('switchover')}.`,
    },
  ],
  [
    'log-behind',
    {
      severity: 'warning',
      advice:
        'What it shows is old, and its writes may time out. Use another node, write less, or set ' +
        'content.sendBytesPerSecond if copies fill the link.',
    },
  ],
  [
    'indexing-stalled',
    {
      severity: 'warning',
      advice: `Search lacks new content until that ends. Run ${run('index status')}.`,
    },
  ],
  [
    'dht-unreachable',
    {
      severity: 'warning',
      advice: 'Announcements wait. Check ipfsNetwork.bootstrap, and that it may dial out by TCP.',
    },
  ],
  [
    'gateway-unusable',
    {
      severity: 'warning',
      advice:
        'IPFS nodes cannot fetch what is public. gateway.url must lead to the gateway by HTTPS ' +
        'and HTTP/2, also from this node.',
    },
  ],
  [
    'announcements-overdue',
    { severity: 'warning', advice: `Run ${run('public')} on that node to see which.` },
  ],
  [
    'kubo-collecting',
    { severity: 'info', advice: 'It gives way to adds and copies, unless space is short.' },
  ],
]);

const healthReasons = ({ members }: Situation): Incident[] =>
  members.flatMap(({ name, record }) =>
    (record?.reasons ?? []).flatMap(({ code, detail }) => {
      const told = reasonTexts.get(code);
      if (told === undefined) return [];
      const text = `On ${name}: ${detail}. ${told.advice}`;
      return { code, severity: told.severity, nodes: [name], forMs: null, text };
    }),
  );

/** Unhealthy members that no other incident names. A degraded cluster lowers every score. */
function membersUnhealthy(situation: Situation, told: readonly Incident[]): Incident[] {
  if (situation.degradedReason !== null) return [];
  return situation.members
    .filter((member) => member.record?.grade === 'unhealthy' && !isDown(member))
    .filter(({ name }) => !told.some(({ nodes }) => nodes.includes(name)))
    .map(({ name, record }) => {
      const why = record?.reasons[0]?.detail;
      const text = `${name} is unhealthy${why ? `: ${why}` : ''}. Run ${run(`health ${name}`)}.`;
      return { code: 'unhealthy', severity: 'warning', nodes: [name], forMs: null, text };
    });
}

/** What an operator has asked for, and may have forgotten. */
function maintenance(situation: Situation): Incident[] {
  const { pause, members } = situation;
  const where = whereToRun(situation);
  const drains = members
    .filter((member) => member.draining && !isDown(member))
    .map(({ name }): Incident => {
      const text =
        `${name} is draining: it gets no copies, and its own no longer count. ` +
        `Run ${run(`undrain ${name}`)}${where} to put it back in service.`;
      return { code: 'draining', severity: 'info', nodes: [name], forMs: null, text };
    });
  if (pause === null) return drains;
  const reason = pause.reason === '' ? '' : ` (${pause.reason})`;
  const text =
    `The cluster has been paused by ${pause.by} for ${spanOf(pause.forMs)}${reason}, so nothing ` +
    `is repaired or indexed. Run ${run('resume')}${where} to end that.`;
  return [{ code: 'paused', severity: 'warning', nodes: [], forMs: pause.forMs, text }, ...drains];
}

/** The most severe first, and causes before their effects. */
export function incidentsOf(situation: Situation): Incident[] {
  // All else that a removed node knows of the cluster is out of date.
  if (situation.removal) return [ownRemoval(situation.self, situation.removal)];
  const ofStores = [...memberAlarms(situation), ...copiesUnknown(situation)];
  const faults = [
    ...(situation.clocks ? clockIncidents(situation.self, situation.clocks) : []),
    ...degraded(situation),
    ...membersDown(situation),
    ...voterIncidents(situation),
    ...daemonsDown(situation),
    ...daemonsImpaired(situation),
    ...fleetIncidents(situation),
    ...chainsAstray(situation),
    ...ofStores,
    ...storesFull(situation),
    ...healthReasons(situation),
    ...pinsShort(situation),
    ...rulesUnmet(situation),
    ...namesStranded(situation),
    ...writesRefused(situation.members),
    ...statesDetached(situation),
    ...versionsHeldBack(situation),
    ...backupIncidents(situation.backupTargets ?? []),
    ...otherAlerts(situation, ofStores),
  ];
  const all = [...faults, ...membersUnhealthy(situation, faults), ...maintenance(situation)];
  const weightOf = ({ severity }: Incident): number => severities.indexOf(severity);
  return all.sort((a, b) => weightOf(b) - weightOf(a)).slice(0, incidentsMax);
}
