/** Puts events and alerts into words. Each names its machine, and a pin by its name. */
import { listOf, plural, shortCid } from '../base/words.ts';
import { daemonStateText, daemonTitle } from './daemon-text.ts';

export interface AnyEvent {
  readonly seq: number;
  readonly at: string;
  readonly type: string;
  readonly data: object;
}

export interface EventText {
  readonly title: string;
  /** Why it happened; empty if the event does not say. */
  readonly cause: string;
  readonly level: 'bad' | 'warn' | 'good' | 'plain';
}

/** What a page of `GET /v1/events` says about its events. Older agents say nothing. */
export interface EventNames {
  readonly node?: string | undefined;
  readonly names?: Readonly<Record<string, string>> | undefined;
}

type Data = Readonly<Record<string, unknown>>;

/** An event's data, and the names of what it is about. */
interface Subject extends Data {
  readonly self: string;
  readonly member: string;
  readonly pin: string;
  /** The daemon and its machine. */
  readonly program: string;
}

const spaced = (code: unknown): string => String(code).replace(/[-.]/g, ' ');

/** An alert's detail, with its machine unless the detail names it. */
export function alertText({ node, detail }: { node: string | null; detail: string }): string {
  const isNamed = node === null || detail.split(/[\s,;:]+/).includes(node);
  return isNamed ? detail : `${node}: ${detail}`;
}

const onNode = (node: unknown): string => (typeof node === 'string' ? ` on ${node}` : '');

function droppedText({ self, pin, reason }: Subject): string {
  if (reason === 'allocated-elsewhere') return `${self} freed its spare copy of ${pin}`;
  const why = reason === 'refused' ? 'whose add was refused' : 'which was unpinned';
  return `${self} freed the space of ${pin}, ${why}`;
}

const titles: Readonly<Record<string, (subject: Subject) => string>> = {
  started: ({ self, version }) => `Agent started on ${self}, version ${version}`,
  stopping: ({ self }) => `Agent is stopping on ${self}`,
  updated: ({ self, from, version }) => `${self} was updated from ${from} to ${version}`,
  'update-rolled-back': ({ self, version }) => `${self} rolled back the update to ${version}`,
  failure: ({ self, what }) => `Failure on ${self}: ${what}`,
  'state-changed': ({ self, leader, term, state }) =>
    leader === null ? `No leader; ${self} is a ${state}` : `${leader} leads in term ${term}`,
  'acting-changed': ({ self, acting }) => `${self} ${acting ? 'acts' : 'stopped acting'} as leader`,
  'configuration-changed': ({ voters }) => `Voters: ${[voters].flat().join(', ')}`,
  ballot: ({ self, kind, term, won }) =>
    `${self} ${won ? 'won' : 'lost'} a ${kind} in term ${term}`,
  takeover: ({ from, to }) => `Leadership goes from ${from} to ${to} by rank`,
  'member-joined': ({ member, role }) => `${member} has joined as a ${role}`,
  'member-alive': ({ member }) => `${member} is alive`,
  'member-suspect': ({ member }) => `${member} does not answer`,
  'member-failed': ({ member }) => `${member} has failed`,
  'member-left': ({ member }) => `${member} has stopped`,
  'member-removed': ({ member, how, by }) =>
    how === 'left' ? `${member} has left the cluster` : `${member} was forgotten by ${by}`,
  'health-changed': ({ self, to, score }) => `${self} is ${to}, score ${score}`,
  // The event marks the attempt. A link that comes back has an event of its own.
  'mesh-healed': ({ self }) => `${self} tries to repair its links`,
  'api-token-created': ({ id, scope, by }) => `API token ${id} (${scope}) was created by ${by}`,
  'api-token-revoked': ({ id, scope, by }) => `API token ${id} (${scope}) was revoked by ${by}`,
  'token-created': ({ self, role }) => `${self} made a join token for a ${role}`,
  'tls-certificate-reloaded': ({ self, expiresAt }) =>
    `New TLS certificate on ${self}, valid until ${expiresAt}`,
  'tls-certificate-refused': ({ self }) => `${self} refused its new TLS certificate`,
  'drain.set': ({ member }) => `${member} is draining`,
  'drain.clear': ({ member }) => `${member} is back in service`,
  'pause.set': ({ owner }) => `The cluster was paused by ${owner}`,
  'pause.clear': () => 'The cluster was resumed',
  'setting-changed': ({ key, value }) =>
    `${key} was ${value === null ? 'reset' : `set to ${value}`}`,
  'copies-short': ({ pins }) =>
    `Too few nodes can take the copies of ${plural(Number(pins), 'pin')}`,
  'copy-forgotten': droppedText,
  'plan-allocate': ({ pin, holders }) => `Copies of ${pin} go to ${holders}`,
  'plan-reallocate': ({ pin, reason }) =>
    (reason as { code?: string } | undefined)?.code === 'rebalance'
      ? `A copy of ${pin} moves to an emptier node`
      : `More copies of ${pin} are made`,
  'plan-trim': ({ pin, holders }) => `Only ${holders} keep ${pin}`,
  'plan-release': ({ pin }) => `Spare copies of ${pin} may be freed`,
  'plan-expire': ({ pin }) => `The pin of ${pin} has expired`,
  'possession-failed': ({ member, pin }) => `${member} failed a check of its copy of ${pin}`,
  'indexing-failed': ({ self, pin }) => `${self} could not index ${pin}`,
  'alert-firing': ({ rule, node }) => `Alert ${rule} fires${onNode(node)}`,
  'alert-resolved': ({ rule, node }) => `Alert ${rule} is resolved${onNode(node)}`,
  'daemon-starting': ({ program }) => `${program} is starting`,
  'daemon-ready': ({ program }) => `${program} is ready`,
  'daemon-failed': ({ program }) => `${program} has failed`,
  'daemon-stopped': ({ program }) => `${program} has stopped`,
  'daemon-recovered': ({ program }) => `${program} answers again`,
  'daemon-unresponsive': ({ program }) => `${program} does not answer`,
  'daemon-alert': ({ program }) => `${program} needs attention`,
  'daemon-external-state': ({ program, state }) => `${program} ${daemonStateText(String(state))}`,
  standing: ({ self, draining, paused }) =>
    `${self} is ${draining ? 'draining' : 'in service'}${paused ? ', and paused' : ''}`,
};

const levels: readonly (readonly [RegExp, EventText['level']])[] = [
  [/fail|died|corrupt|clash|backwards|firing|rolled-back|alert$/, 'bad'],
  [/suspect|refused|short|unresponsive|degraded|damage|resigned|apart|deaf/, 'warn'],
  [/alive|joined|ready|recovered|restored|resolved|started|^updated/, 'good'],
];

type NameOf = (id: unknown) => string | undefined;

function causeOf(data: Data, nameOf: NameOf): string {
  const { reason, why, cause, detail, error, reasons, note, trouble } = data;
  const code = (reason as { code?: unknown } | null)?.code ?? reason;
  return [code, why, cause, detail, error, reasons, note, trouble]
    .flat()
    .filter((part): part is string => typeof part === 'string' && part !== '')
    .map((part) => (/^[a-z-]+$/.test(part) ? spaced(part) : part))
    .join('; ')
    .replace(/\b12D3KooW\w{44}\b/g, (peer) => memberText(peer, nameOf));
}

const memberText = (peer: unknown, nameOf: NameOf): string =>
  nameOf(peer) ?? `peer …${String(peer).slice(-6)}`;

function pinText({ cid, count }: Data, nameOf: NameOf): string {
  if (typeof cid !== 'string') return '';
  const name = nameOf(cid);
  const more = typeof count === 'number' && count > 1 ? ` and ${count - 1} more` : '';
  return `${name === undefined ? shortCid(cid) : `"${name}"`}${more}`;
}

function subjectOf(data: Data, self: string, nameOf: NameOf): Subject {
  const member = data.name ?? data.node ?? (data.peer ? memberText(data.peer, nameOf) : '');
  const peers = Array.isArray(data.peers) ? data.peers : [];
  return {
    ...data,
    self,
    member: String(member),
    holders: listOf(peers.map((peer) => memberText(peer, nameOf))),
    pin: pinText(data, nameOf),
    program: data.daemon ? `${daemonTitle(String(data.daemon))} on ${self}` : '',
  };
}

/** The title of an event that has none of its own. */
function generalTitle(type: string, { self, member, pin, program }: Subject): string {
  const plain = spaced(type).replace(/^./, (letter) => letter.toUpperCase());
  if (program !== '') return `${plain}: ${program}`;
  const about = [member, pin].filter(Boolean).join(', ');
  return `${plain} on ${self}${about === '' ? '' : `: ${about}`}`;
}

export function eventText({ type, data }: AnyEvent, { node, names = {} }: EventNames): EventText {
  const nameOf: NameOf = (id) => (Object.hasOwn(names, String(id)) ? names[String(id)] : undefined);
  const subject = subjectOf({ ...data }, node ?? 'this node', nameOf);
  const title = Object.hasOwn(titles, type) ? titles[type]?.(subject) : undefined;
  return {
    title: title ?? generalTitle(type, subject),
    cause: type === 'copy-forgotten' ? '' : causeOf({ ...data }, nameOf),
    level: levels.find(([pattern]) => pattern.test(type))?.[1] ?? 'plain',
  };
}

/** Every election and every pin causes several of these. */
const routine =
  /^(ballot|failure|acting-changed|standing|plan-.*|dialable|order-executed|copy-forgotten)$/;

/** The last `count` events that are not routine. Of several with the same title, only the last. */
export function notableEvents<Event extends AnyEvent>(
  events: readonly Event[],
  names: EventNames,
  count: number,
): Event[] {
  const all = events.filter(({ type }) => !routine.test(type));
  const titles = all.map((event) => eventText(event, names).title);
  return all.filter((_, at) => titles.lastIndexOf(titles[at] ?? '') === at).slice(-count);
}
