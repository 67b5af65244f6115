/** Puts events and alerts into words. Each names its machine, and a pin by its name. */
import { listOf, shortCid } from '../words.ts';
import { daemonTitle } from './daemon-text.ts';
import { type Level, type Sentence, type Subject, sentences } from './event-sentences.ts';
import { capitalized, spaced } from './phrases.ts';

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
  readonly level: Level;
}

/** What a page of `GET /v1/events` says about its events. */
export interface EventNames {
  readonly node?: string | undefined;
  readonly names?: Readonly<Record<string, string>> | undefined;
}

type Data = Readonly<Record<string, unknown>>;

/** An alert's detail, with its machine unless the detail names it. */
export function alertText({ node, detail }: { node: string | null; detail: string }): string {
  const isNamed = node === null || detail.split(/[\s,;:]+/).includes(node);
  return isNamed ? detail : `${node}: ${detail}`;
}

type NameOf = (id: unknown) => string | undefined;

const memberText = (peer: unknown, nameOf: NameOf): string =>
  nameOf(peer) ?? `peer …${String(peer).slice(-6)}`;

function pinText({ cid, count }: Data, nameOf: NameOf): string {
  if (typeof cid !== 'string') return '';
  const name = nameOf(cid);
  const more = typeof count === 'number' && count > 1 ? ` and ${count - 1} more` : '';
  return `${name === undefined ? shortCid(cid) : `"${name}"`}${more}`;
}

function subjectOf(data: Data, self: string, nameOf: NameOf): Data & Subject {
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

const detailOf = ({ detail, error, note }: Data): unknown[] => [detail, error, note];

/** For a type of a newer release, and for data that lacks what its sentence needs. */
function generalText(type: string, subject: Data & Subject): [string, unknown] {
  const { self, member, pin, program } = subject;
  const about = [member, pin].filter(Boolean).join(', ');
  const where = program === '' ? ` on ${self}${about && `: ${about}`}` : `: ${program}`;
  return [`${capitalized(spaced(type))}${where}`, detailOf(subject)];
}

function ownText(sentence: Sentence<Data>, subject: Data & Subject): [string, unknown] | null {
  try {
    return [sentence.title(subject), (sentence.cause ?? detailOf)(subject)];
  } catch {
    return null;
  }
}

const sentenceByType = new Map(Object.entries(sentences)) as Map<string, Sentence<Data>>;

export function eventText({ type, data }: AnyEvent, { node, names = {} }: EventNames): EventText {
  const nameOf: NameOf = (id) => (Object.hasOwn(names, String(id)) ? names[String(id)] : undefined);
  const named = (text: string): string =>
    text.replace(/\b12D3KooW\w{44}\b/g, (peer) => memberText(peer, nameOf));
  const subject = subjectOf({ ...data }, node ?? 'this node', nameOf);
  const sentence = sentenceByType.get(type);
  const [title, causes] = (sentence && ownText(sentence, subject)) ?? generalText(type, subject);
  const parts = [causes].flat().filter((part) => typeof part === 'string' && part !== '');
  return { title: named(title), cause: named(parts.join('; ')), level: sentence?.level ?? 'plain' };
}

/** Every election and every pin causes several of these. */
const routine =
  /^(ballot|failure|acting-changed|standing|plan-.*|dialable|order-executed|copy-forgotten)$/;

export const isRoutine = ({ type }: AnyEvent): boolean => routine.test(type);

/** The last `count` events that are not routine. Of several with the same title, only the last. */
export function notableEvents<Event extends AnyEvent>(
  events: readonly Event[],
  names: EventNames,
  count: number,
): Event[] {
  const all = events.filter((event) => !isRoutine(event));
  const titles = all.map((event) => eventText(event, names).title);
  return all.filter((_, at) => titles.lastIndexOf(titles[at] ?? '') === at).slice(-count);
}
