/** The incidents about members: a lost quorum or leader, members that are down, and alarms. */
import type { Ms } from '#base/brand.ts';
import { isTooOld, oldestRelease, upgradeAdvice } from '#base/wire/releases.ts';
import { listOf, plural, spanOf } from '#base/words.ts';
import { isShutOutByExpiry } from './clock-incidents.ts';
import {
  copySentences,
  lackingOf,
  otherCountSentence,
  unreadableSentence,
} from './copy-incidents.ts';
import { namesOf, recoveryLink, run, textOf, whereToRun } from './incident-text.ts';
import {
  alertOf,
  type Incident,
  isDown,
  type MemberSituation,
  type Members,
  refusedByClock,
  type Situation,
} from './situation.ts';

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

const alarmTexts = new Map([
  [
    'corrupt',
    (name: string): string =>
      `The log of ${name} contradicts the leader's. Stop its agent and save its data folder, ` +
      `then follow ${recoveryLink('A node is corrupt')}.`,
  ],
  [
    'identity-clash',
    (name: string): string =>
      `Two machines run with the key of ${name}. Stop the copy, then follow ` +
      `${recoveryLink('Two machines run with one key')}.`,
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
      `or forgotten must follow ${recoveryLink('Rejoin with a new key')}.`,
  ],
]);

const leaderless = ['no-quorum', 'no-leader', 'leader-unheard'];

export function degraded(situation: Situation): Incident[] {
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

export function membersDown(situation: Situation): Incident[] {
  const { self, outlook, degradedReason, failureTolerance, strays } = situation;
  const isLost = degradedReason === 'no-quorum';
  // A link that large packets block makes a running member look failed now and then.
  const blocked = (situation.narrowLinks ?? []).flat();
  const tooOld = namesOf(situation.members.filter(({ version }) => isTooOld(version)));
  const running = [...strays, ...refusedByClock(situation), ...blocked, ...tooOld];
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

export function memberAlarms({ members, strays, self, degradedReason }: Situation): Incident[] {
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
    `must rejoin: see ${recoveryLink('A majority of the voters is gone for good')}.`;
  const oldText = ({ name, version }: MemberSituation): string =>
    `${name} runs release ${version}, and is refused by ${self}, which needs ${oldestRelease} or ` +
    `later. Either ${upgradeAdvice}.`;
  return [
    ...alarms,
    ...strays.map((name) => critical('stray', name, strayText(name))),
    ...members
      .filter(({ version }) => isTooOld(version))
      .map((member) => critical('release-too-old', member.name, oldText(member))),
  ];
}

/** Reports a pause or a drain that an operator has asked for, and may have forgotten. */
export function maintenance(situation: Situation): Incident[] {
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
