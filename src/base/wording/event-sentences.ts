/** The sentence, cause and level of every type of event. A type without them does not compile. */

import type { EventData } from '../wire/answers/events.ts';
import { listOf, plural } from '../words.ts';
import { ruleTitle } from './alert-text.ts';
import { renewalStepText } from './chain-text.ts';
import { planReasonText } from './copy-text.ts';
import {
  daemonCauseText,
  daemonStartText,
  daemonStateText,
  daemonStopText,
} from './daemon-text.ts';
import {
  actingReasonText,
  obstacleText,
  stateReasonText,
  takeoverFailureText,
} from './election-text.ts';
import { healthReasonText, storedReasonText } from './health-text.ts';
import { phrasesOf } from './phrases.ts';

export type Level = 'bad' | 'warn' | 'good' | 'plain';

/** The names of what an event is about. */
export interface Subject {
  readonly self: string;
  readonly member: string;
  readonly pin: string;
  readonly holders: string;
  /** The daemon and its machine. */
  readonly program: string;
}

export interface Sentence<Data> {
  readonly level: Level;
  title(subject: Data & Subject): string;
  /** Without it, the cause is the event's `detail`, `error` or `note`. */
  readonly cause: ((subject: Data & Subject) => string | readonly Part[]) | undefined;
}
type Part = string | null | undefined;

const at =
  (level: Level) =>
  <Data>(title: Sentence<Data>['title'], cause?: Sentence<Data>['cause']): Sentence<Data> => ({
    level,
    title,
    cause,
  });
const bad = at('bad');
const warn = at('warn');
const good = at('good');
const plain = at('plain');

export const stopReasonText = phrasesOf({
  SIGTERM: 'it was asked to stop',
  SIGINT: 'it was interrupted',
  SIGHUP: 'its terminal was closed',
  update: 'it restarts for an update',
  'parent ended': 'the process that started it has ended',
  'left the cluster': 'it has left the cluster',
});

/** The detail of a refused consensus message is often only the message's type. */
export const messageRefusalText = phrasesOf({
  'epoch-mismatch': 'the two are in different epochs',
  'cluster-mismatch': 'the two belong to different clusters',
  'version-mismatch': 'their releases do not understand each other',
  'impossible-term': 'its term is impossibly high',
  forbidden: "the sender's role does not allow it",
  'not-a-member': 'that node does not count this one as a member',
});

const damagedThing = phrasesOf({ log: 'log', block: 'block', 'host-key': 'content key' });

const onNode = (node: string | null): string => (typeof node === 'string' ? ` on ${node}` : '');

function stateTitle({ self, leader, term, state }: EventData['state-changed'] & Subject): string {
  if (leader !== null) return `${leader} leads in term ${term}`;
  return state === 'candidate' ? `${self} stands for election` : `${self} knows no leader`;
}

function votersTitle({ voters, outgoing }: EventData['configuration-changed']): string {
  if (outgoing) return `The voters are changing to ${voters.join(', ')}`;
  if (voters.length === 1) return `${voters[0]} is the only voter`;
  return `The voters are ${voters.join(', ')}`;
}

function ballotTitle({ self, kind, term, won }: EventData['ballot'] & Subject): string {
  if (kind === 'vote') return `${self} ${won ? 'won' : 'lost'} the election of term ${term}`;
  return `${self} asked whether it could win term ${term}, and it could${won ? '' : ' not'}`;
}

function droppedTitle({ self, pin, reason }: EventData['copy-forgotten'] & Subject): string {
  if (reason === 'allocated-elsewhere') return `${self} freed its spare copy of ${pin}`;
  const why = reason === 'refused' ? 'whose add was refused' : 'which was unpinned';
  return `${self} freed the space of ${pin}, ${why}`;
}

const planCause = ({ reason }: EventData['plan-trim']): string => planReasonText(reason?.code);
const memberCause = ({ why }: EventData['member-alive']): string => why;
const givenReason = ({ reason }: { readonly reason: string }): string => reason;
const daemonCause = (data: { readonly cause: string; readonly detail?: string }): Part[] => [
  daemonCauseText(data.cause),
  data.detail,
];
const tokenName = ({ id, name, scope }: EventData['api-token-created']): string =>
  `The ${scope} token ${name ? `"${name}"` : id}`;

/** Who did something: a token's id or name, or `node:NAME` for that node's own token. */
export const callerText = (by: string): string => by.replace(/^node:(.*)/, "$1's own token");

export const sentences: { readonly [Type in keyof EventData]: Sentence<EventData[Type]> } = {
  started: good(({ self, version }) => `Agent started on ${self}, version ${version}`),
  stopping: plain(
    ({ self }) => `Agent is stopping on ${self}`,
    ({ reason }) => stopReasonText(reason),
  ),
  failure: bad(({ self, what }) => `Failure on ${self}: ${what}`),
  'history-restarted': plain(({ self }) => `The event history of ${self} has begun anew`),
  'damage-found': warn(({ self }) => `${self} found a damaged block, and fetches it again`),
  'damage-repaired': warn(({ self, what }) => `${self} repaired a damaged ${damagedThing(what)}`),
  'log-note': plain(({ self }) => `${self} noticed something in its log at the start`),
  'event-store-note': plain(({ self }) => `${self} noticed something in its event files`),

  'state-changed': plain(stateTitle, ({ reason }) => stateReasonText(reason)),
  'acting-changed': plain(
    ({ self, acting }) => `${self} ${acting ? 'acts' : 'stopped acting'} as leader`,
    ({ reason }) => actingReasonText(reason),
  ),
  'configuration-changed': plain(votersTitle),
  'member-joined': good(({ member, role }) => `${member} has joined as a ${role}`),
  ballot: plain(ballotTitle),
  takeover: plain(
    ({ from, to, result }) =>
      result === 'done'
        ? `${to} took over from ${from}, because its rank is higher`
        : `${to} could not take over from ${from}`,
    ({ result }) => (result === 'done' ? '' : takeoverFailureText(result)),
  ),
  resigned: warn(
    ({ self, to }) => `${self} gives up the lead${to ? ` to ${to}` : ''}`,
    ({ reason }) => stateReasonText(reason),
  ),
  'leader-degraded': warn(
    ({ self, reason }) =>
      reason === null ? `${self} is fit to lead again` : `${self} leads only as a last resort`,
    ({ reason }) => obstacleText(reason),
  ),
  corruption: bad(({ self }) => `The log of ${self} contradicts the leader's`),
  'log-went-backwards': bad(({ member }) => `${member} has lost log entries that it had confirmed`),
  'clocks-apart': warn(({ self }) => `The clock of ${self} differs from the cluster's`),

  'frame-refused': warn(({ self, member }) => `${self} refused a message from ${member}`),
  'gossip-refused': warn(({ self, member }) => `${self} refused gossip from ${member}`),
  'hello-failed': warn(({ self, member }) => `${self} could not introduce itself to ${member}`),
  'token-refused': warn(({ self, member }) => `${self} refused the join token of ${member}`),
  'peer-refused': warn(({ self, member }) => `${self} refused a request from ${member}`),
  'message-refused': warn(
    ({ self, member }) => `A consensus message between ${self} and ${member} was refused`,
    ({ code, detail }) =>
      messageRefusalText.codes.some((known) => known === code) ? messageRefusalText(code) : detail,
  ),
  'connection-refused': warn(({ self, address }) => `${self} refused a connection from ${address}`),
  'entries-held-back': warn(
    ({ self, member }) => `${self} slows down ${member}, which changes its records too often`,
  ),

  'authority-changed': plain(() => 'The cluster has a new CA key'),
  'authority-received': plain(({ self }) => `${self} has received the CA key`),
  'authority-deleted': plain(({ self }) => `${self} has deleted its copy of the CA key`),
  'authority-given': plain(({ self, member }) => `${self} gave the CA key to ${member}`),
  'authority-held': plain(({ self }) => `${self} holds the next CA key`),
  'authority-retired': plain(({ self }) => `${self} retired the earlier CA keys`),
  'authority-rotated': plain(({ self }) => `${self} replaced the CA key`),
  'certificate-issued': plain(
    ({ self, member, role }) => `${self} certified ${member} as a ${role}`,
  ),
  'certificate-renewed': plain(
    ({ self, member }) => `${self} renewed the certificate of ${member}`,
  ),
  'certificate-revoked': plain(
    ({ member }) => `The certificate of ${member} was revoked`,
    givenReason,
  ),
  'own-certificate-renewed': plain(({ self }) => `${self} has a new certificate`),
  'role-changed': plain(({ self, from, to }) => `${self} was a ${from}, and is now a ${to}`),
  'role-set': plain(({ member, role, zone }) => `${member} was made a ${role} in zone ${zone}`),
  'token-created': plain(({ self, role }) => `${self} made a join token for a ${role}`),
  'identity-clash': bad(
    ({ own, self, member }) => `Two machines run with the key of ${own ? self : member}`,
  ),
  'network-key-added': plain(({ by }) => `A network key was added by ${by}`),
  'network-key-switched': plain(
    ({ by }) => `The cluster was switched to a new network key by ${by}`,
  ),
  'network-keys-changed': plain(
    ({ self, accepts }) => `${self} now accepts ${plural(accepts.length, 'network key')}`,
  ),
  'network-keys-retired': plain(({ by }) => `The earlier network keys were retired by ${by}`),

  'api-token-created': plain((data) => `${tokenName(data)} was created by ${callerText(data.by)}`),
  'api-token-revoked': plain((data) => `${tokenName(data)} was revoked by ${callerText(data.by)}`),
  'tls-certificate-reloaded': plain(
    ({ self, expiresAt }) => `${self} has a new TLS certificate, valid until ${expiresAt}`,
  ),
  'tls-certificate-refused': warn(({ self }) => `${self} refused its new TLS certificate`),

  'member-alive': good(({ member }) => `${member} is alive`),
  'member-suspect': warn(({ member }) => `${member} may be down`, memberCause),
  'member-failed': bad(({ member }) => `${member} has failed`, memberCause),
  'member-left': plain(({ member }) => `${member} has stopped`, memberCause),
  'health-changed': plain(
    ({ self, to, score }) => `${self} is ${to}, with a score of ${score}`,
    ({ reasons }) => reasons.map(storedReasonText),
  ),
  dialable: plain(
    ({ self, dialable }) =>
      dialable === null
        ? `${self} does not know whether others can dial it`
        : `Other members ${dialable ? 'can' : 'cannot'} dial ${self}`,
    ({ notBy }) => (notBy.length === 0 ? '' : `${listOf(notBy)} tried in vain`),
  ),
  // The event marks the attempt. A link that comes back has an event of its own.
  'mesh-healed': plain(
    ({ self }) => `${self} tries to repair its links`,
    ({ why }) => why.split(', ').map((code) => healthReasonText(code)),
  ),

  'drain.set': plain(({ member }) => `${member} is draining`, givenReason),
  'drain.clear': plain(({ member }) => `${member} is back in service`),
  'pause.set': plain(
    ({ owner }) => `The cluster was paused by ${owner}`,
    ({ reason }) => reason,
  ),
  'pause.clear': plain(() => 'The cluster was resumed'),
  'stop.release': plain(({ member }) => `${member} no longer holds the turn to stop`),
  standing: plain(
    ({ self, draining, paused }) =>
      `${self} is ${draining ? 'draining' : 'in service'}${paused ? ', during a pause' : ''}`,
    ({ trouble }) => (trouble ? `it leads only as a last resort: ${obstacleText(trouble)}` : ''),
  ),
  'member-removed': plain(({ member, how, by }) =>
    how === 'left' ? `${member} has left the cluster` : `${member} was forgotten by ${by}`,
  ),

  updated: good(({ self, from, version }) => `${self} was updated from ${from} to ${version}`),
  'update-rolled-back': bad(({ self, version }) => `${self} rolled back the update to ${version}`),
  'update-failed': bad(
    ({ self, version }) => `${self} could not update${version ? ` to ${version}` : ''}`,
  ),

  'plan-allocate': plain(({ pin, holders }) => `Copies of ${pin} go to ${holders}`, planCause),
  'plan-reallocate': plain(
    ({ pin, reason }) =>
      reason.code === 'rebalance'
        ? `A copy of ${pin} moves to an emptier node`
        : `More copies of ${pin} are made`,
    planCause,
  ),
  'plan-trim': plain(({ pin, holders }) => `Copies of ${pin} stay only on ${holders}`, planCause),
  'plan-release': plain(({ pin }) => `Spare copies of ${pin} may be freed`, planCause),
  'plan-expire': plain(({ pin }) => `The pin of ${pin} has expired`),
  'copies-short': warn(({ pin, pins }) => {
    const more = pins > 1 ? ` and ${pins - 1} more` : '';
    return `Too few nodes can take the copies of ${pin ? pin + more : plural(pins, 'pin')}`;
  }),
  'copy-forgotten': plain(droppedTitle),
  'possession-failed': bad(({ member, pin }) => `${member} failed a check of its copy of ${pin}`),
  'order-executed': plain(({ self, from }) => `${self} carried out an order of the leader ${from}`),
  'order-refused': warn(({ self, from }) => `${self} refused an outdated order from ${from}`),
  'content-died': bad(({ self }) => `The content store of ${self} has ended, and is started again`),
  'content-refused': warn(({ self }) => `The content store of ${self} refused a call`),
  'content-pin-lost': warn(({ self, pin }) => `${self} has lost its copy of ${pin}`),
  'content-engine-changed': plain(
    ({ self, copies }) =>
      `${self} has another engine, which takes over ${plural(copies, 'copy', 'copies')}`,
  ),
  'content-failure': bad(({ self }) => `The content store of ${self} reports a failure`),
  'content-found': plain(
    ({ self, blocks }) => `${self} rebuilt its table of blocks from ${plural(blocks, 'file')}`,
  ),
  'content-restarted': good(({ self }) => `The content store of ${self} runs again`),
  'content-moved': plain(({ self }) => `The content port of ${self} is reached in a new way`),
  'content-not-announced': warn(
    ({ self }) => `Other members may not reach the content port of ${self}`,
    ({ detail, remedy }) => [detail, remedy],
  ),

  'mirror-waits': warn(() => 'Pins wait to be passed to ipfs-cluster'),
  'mirror-recovered': good(() => 'Pins are passed to ipfs-cluster again'),
  'cluster-pin': plain(({ self, pin }) => `${self} pinned ${pin} in ipfs-cluster`),
  'cluster-unpin': plain(({ self, pin }) => `${self} unpinned ${pin} in ipfs-cluster`),
  'cluster-unpin-followed': plain(
    ({ self, pin, name }) => `${self} removed the pin ${name ? `"${name}"` : pin}`,
    () => 'it was unpinned in ipfs-cluster',
  ),
  'cluster-pin-restored': warn(
    ({ self, pin }) => `${self} pinned ${pin} in ipfs-cluster again`,
    () => 'ipfs-cluster lacked it, but was not seen to unpin it, or it is still needed here',
  ),
  'cluster-refill': plain(({ self, pin }) => `${self} asked ipfs-cluster to fetch ${pin} again`),
  'kubo-pin-restored': good(({ self, pin }) => `${self} pinned ${pin} in its kubo again`),

  'indexing-failed': bad(({ self, pin }) => `${self} could not index ${pin}`),

  'alert-firing': bad(({ rule, node }) => `The alert "${ruleTitle(rule)}" fires${onNode(node)}`),
  'alert-resolved': good(
    ({ rule, node }) => `The alert "${ruleTitle(rule)}" is resolved${onNode(node)}`,
  ),
  'alert-delivery-failed': bad(({ self, receiver }) => `${self} could not notify ${receiver}`),
  'setting-changed': plain(
    ({ key, value }) => `The setting ${key} was ${value === null ? 'reset' : `set to ${value}`}`,
  ),

  'daemon-adopted': plain(({ program }) => `${program} was found running, and is supervised again`),
  'daemon-starting': plain(
    ({ program }) => `${program} is starting`,
    ({ reason }) => daemonStartText(reason),
  ),
  'daemon-ready': good(({ program }) => `${program} is ready`),
  'daemon-unresponsive': warn(
    ({ program }) => `${program} does not answer`,
    ({ cause }) => (cause === 'unresponsive' ? '' : daemonCauseText(cause)),
  ),
  'daemon-recovered': good(({ program }) => `${program} answers again`),
  'daemon-stopped': plain(
    ({ program }) => `${program} has stopped`,
    ({ reason }) => daemonStopText(reason),
  ),
  'daemon-failed': bad(({ program }) => `${program} has failed`, daemonCause),
  'daemon-waits': plain(({ program, what }) => `${program} waits for ${what}`),
  'daemon-alert': bad(({ program }) => `${program} needs attention`, daemonCause),
  'daemon-auto-heal': plain(
    ({ program, on }) => `Automatic restarts of ${program} are ${on ? 'on' : 'off'}`,
  ),
  'daemon-renewal': plain(({ program, step }) => `Renewal of ${program}: ${renewalStepText(step)}`),
  'daemon-deaf': warn(({ program }) => `${program} did not take the request to stop`),
  'daemon-not-stored': warn(({ program }) => `The state of ${program} could not be saved`),
  'daemon-refused': warn(({ program }) => `A process that may be ${program} was left alone`),
  'daemon-port': plain(({ program }) => `${program} does not use its usual port`),
  'daemon-renewed': plain(({ program }) => `${program} is being restarted`, givenReason),
  'daemon-external-state': plain(({ program, state }) => `${program} ${daemonStateText(state)}`),
};
