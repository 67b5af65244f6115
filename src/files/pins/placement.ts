/** Turns what a user asks about a pin's nodes into its policy, or refuses it with the reason. */
import { AgentError } from '#base/error.ts';
import type { Role } from '#base/wire/cluster/member.ts';
import {
  everywhereMax,
  isTag,
  matches,
  type Rule,
  type Tagged,
  termsOf,
} from '#base/wire/files/pin-rule.ts';
import { listOf, plural } from '#base/words.ts';
import { type Copies, copiesOf, type PinRequest } from '#cluster/catalog/pins/pin-request.ts';
import { isStoring } from '#replication/plan/observed.ts';

const knownMax = 30;

export type RulePolicy = Pick<PinRequest, 'min' | 'max' | 'on'>;

export interface RuleRequest extends RulePolicy {
  readonly everywhere?: boolean | undefined;
}

export interface Fleet {
  /** May be empty if neither the request nor the pin has a rule. */
  readonly members: readonly (Tagged & { readonly role: Role })[];
  /** The copies of a new pin whose request names none. */
  readonly usual: Copies;
}

/** The existing pin, or the one whose copies and rule a new pin inherits. */
export type PlacedPin = Copies & { readonly on?: Rule | undefined };

const refusal = (why: string): AgentError => new AgentError('bad-request', why);

function knownText(known: readonly string[]): string {
  const sorted = [...new Set(known)].sort();
  return `${sorted.slice(0, knownMax).join(', ')}${sorted.length > knownMax ? ', ...' : ''}`;
}

function checkTerm(term: string, members: Fleet['members']): void {
  const storing = members.filter(({ role }) => isStoring(role));
  if (isTag(term)) {
    const tags = storing.flatMap(({ tags }) => termsOf(tags));
    if (tags.includes(term)) return;
    const known = tags.length > 0 ? `the tags are ${knownText(tags)}` : 'no node has any tags';
    throw refusal(`no node that holds copies has the tag ${term}; ${known}`);
  }
  if (storing.some(({ name }) => name === term)) return;
  const role = members.find(({ name }) => name === term)?.role;
  const why = role ? `${term} is a ${role} and holds no copies` : `no node is named ${term}`;
  throw refusal(
    `${why}; the nodes that hold copies are ${knownText(storing.map(({ name }) => name))}`,
  );
}

/** Fields that stay undefined keep their values. Throws `bad-request`. */
export function placementOf(request: RuleRequest, pin: PlacedPin | null, fleet: Fleet): RulePolicy {
  const { min, on, everywhere } = request;
  const { members } = fleet;
  const current: PlacedPin = pin ?? fleet.usual;
  if (everywhere && request.max !== undefined)
    throw refusal('`everywhere` takes the place of `max`: give one of them');
  for (const term of on ?? []) checkTerm(term, members);
  const named = new Set(on?.filter((term) => !isTag(term))).size;
  let max = everywhere ? everywhereMax : request.max;
  // Every named node gets a copy, unless `max` says otherwise. A rule never lowers `min`.
  if (max === undefined && named > 0)
    max = Math.max(min ?? current.min, on?.some(isTag) ? Math.max(named, current.max) : named);
  const rule = on ?? current.on ?? [];
  const matching = members.filter((node) => isStoring(node.role) && matches(rule, node));
  const needed = copiesOf({ min, max }, current).min;
  const isChanged = on !== undefined || needed > current.min;
  if (rule.length === 0 || !isChanged || matching.length >= needed) return { min, max, on };
  if (matching.length === 0) throw refusal(`no node matches all of ${rule.join(', ')}`);
  const names = listOf(matching.map(({ name }) => name).sort());
  throw refusal(
    `the pin needs ${plural(needed, 'copy', 'copies')}, but its rule (${rule.join(', ')}) allows ` +
      `only ${names}; allow more nodes, or set min to ${matching.length}`,
  );
}
