/**
 * A pin's rule limits the nodes that may hold it. Each term is a node's name or a tag, `KEY=VALUE`.
 * A node matches if it is named, or if for every key of the rule it has one of the listed values.
 */
import { z } from 'zod';

/** Without terms, every node matches. */
export type Rule = readonly string[];
export type Tags = Readonly<Record<string, string>>;

export interface Tagged {
  readonly name: string;
  readonly tags: Tags;
}

/** The greatest `max`. A pin with this maximum is kept on every node that matches its rule. */
export const everywhereMax = 100;

const word = '[A-Za-z0-9][\\w./-]{0,62}';
const takesWord = 'must be 1 to 63 letters, digits and _ . / -, starting with a letter or digit';
const tagWord = z.string().regex(new RegExp(`^${word}$`), { error: takesWord });
const tagsMax = 32;

export const tagsSchema = z
  .record(tagWord, tagWord)
  .refine((tags) => Object.keys(tags).length <= tagsMax, `must have at most ${tagsMax} tags`);

export const ruleSchema = z
  .array(
    z.string().regex(new RegExp(`^${word}(=${word})?$`), {
      error: "It takes a node's name, or a tag as KEY=VALUE",
    }),
  )
  .max(everywhereMax);

export const isTag = (term: string): boolean => term.includes('=');

/** The nodes that the rule names, and that are none of `members`. */
export const absentNodesOf = (rule: Rule | undefined, members: readonly string[]): string[] =>
  (rule ?? []).filter((term) => !isTag(term) && !members.includes(term));

export const termsOf = (tags: Tags): string[] =>
  Object.entries(tags).map(([key, value]) => `${key}=${value}`);

/** How well a node suits a rule. A copy never moves to a node that suits it less. */
export const fits = { outside: 0, matching: 1, named: 2 } as const;
export type Fit = (typeof fits)[keyof typeof fits];

export function fitOf(rule: Rule | undefined, { name, tags }: Tagged): Fit {
  if (rule === undefined || rule.length === 0) return fits.matching;
  const wanted = rule.filter(isTag);
  // A name ranks above a tag. Among names alone there is nothing to rank.
  if (rule.includes(name)) return wanted.length > 0 ? fits.named : fits.matching;
  const hasKeyOf = (term: string): boolean => {
    const key = term.slice(0, term.indexOf('='));
    return Object.hasOwn(tags, key) && wanted.includes(`${key}=${tags[key]}`);
  };
  return wanted.length > 0 && wanted.every(hasKeyOf) ? fits.matching : fits.outside;
}

export const matches = (rule: Rule | undefined, node: Tagged): boolean =>
  fitOf(rule, node) !== fits.outside;

export const isSameRule = (one: Rule = [], other: Rule = []): boolean =>
  one.every((term) => other.includes(term)) && other.every((term) => one.includes(term));
